---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: inspectionpolicies.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: InspectionPolicy
    listKind: InspectionPolicyList
    plural: inspectionpolicies
    singular: inspectionpolicy
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.intervalSeconds
      name: Interval
      type: integer
    - jsonPath: .status.inspectedAt
      name: Inspected
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          InspectionPolicy enables scheduled network probes in every cluster, and limits what Applications may probe. Without
          it, nothing is probed.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: Spec sets the schedule, the thresholds and the allowed destinations.
            properties:
              allow:
                description: Allow lists the destinations that Applications may probe.
                  Every other destination is denied.
                items:
                  description: InspectionRule allows the probes that match all of
                    its fields.
                  properties:
                    namespaces:
                      description: Namespaces limits the rule to the Applications
                        in these namespaces.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    networks:
                      description: |-
                        Networks are CIDR ranges. They are compared with the address of each connection, after DNS resolution and after
                        each redirect. A loopback or link-local address matches only a range that contains no other kind of address.
                      items:
                        format: cidr
                        maxLength: 43
                        type: string
                      maxItems: 32
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    ports:
                      description: Ports limits the rule to these TCP ports.
                      items:
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: set
                  required:
                  - networks
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              dependencies:
                description: Dependencies makes the hub observe what each Application
                  calls.
                properties:
                  prometheus:
                    description: Prometheus lists the servers that have telemetry
                      about calls. Each must hold only the data of its own cluster.
                    items:
                      description: DependencySource is the Service of a Prometheus
                        server.
                      properties:
                        clusters:
                          description: Clusters lists the clusters that have the Service.
                            By default, all do.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 256
                          type: array
                          x-kubernetes-list-type: set
                        format:
                          description: Format is OpenTelemetry, Istio or Hubble.
                          enum:
                          - OpenTelemetry
                          - Istio
                          - Hubble
                          type: string
                        namespace:
                          description: Namespace is the Service's namespace.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        port:
                          default: 9090
                          description: Port is the Service's HTTP port.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        service:
                          description: Service is the Service's name.
                          maxLength: 63
                          pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - format
                      - namespace
                      - service
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              intervalSeconds:
                default: 15
                description: IntervalSeconds is the pause between two rounds of probes.
                format: int32
                maximum: 86400
                minimum: 5
                type: integer
              thresholds:
                default: {}
                description: Thresholds say when a successful probe is a warning.
                properties:
                  certificateDays:
                    default: 30
                    description: |-
                      CertificateDays is how long before a certificate's expiry the warning begins. It never begins before the last
                      quarter of the certificate's lifetime.
                    format: int32
                    maximum: 3650
                    minimum: 1
                    type: integer
                  clockSkewMillis:
                    default: 500
                    description: ClockSkewMillis is the largest acceptable difference
                      between the clocks of a node and the hub's leader.
                    format: int32
                    minimum: 1
                    type: integer
                  latencyMillis:
                    default: 250
                    description: LatencyMillis is the longest acceptable time for
                      a TCP handshake or a DNS lookup.
                    format: int32
                    minimum: 1
                    type: integer
                  lossPercent:
                    default: 20
                    description: LossPercent is the share of lost TCP handshakes at
                      which the warning begins.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                type: object
            type: object
          status:
            description: Status has the results of the probes that run on the clusters'
              nodes.
            properties:
              expiresAt:
                description: ExpiresAt is when the results become stale. Stale results
                  count as Unknown.
                format: date-time
                type: string
              inspectedAt:
                description: InspectedAt is when the round ended.
                format: date-time
                type: string
              results:
                description: Results has an entry for each probe in each cluster.
                items:
                  description: InspectionResult is the result of one probe in one
                    cluster. For a probe that runs on every node, it is the worst
                    one.
                  properties:
                    certificateExpiresAt:
                      description: CertificateExpiresAt is when the server's certificate
                        expires.
                      format: date-time
                      type: string
                    clockSkewMillis:
                      description: ClockSkewMillis is the least amount by which the
                        node's clock is ahead of the hub leader's, or behind if negative.
                      format: int64
                      type: integer
                    cluster:
                      description: Cluster is where the probe ran.
                      type: string
                    latencyMicros:
                      description: LatencyMicros is the median duration of the TCP
                        handshakes, or the duration of the DNS lookup.
                      format: int64
                      type: integer
                    lossPercent:
                      description: LossPercent is the share of TCP handshakes that
                        were lost. Only Pod, Service and Link measure it.
                      format: int32
                      type: integer
                    message:
                      description: Message says what is wrong and how to fix it.
                      type: string
                    name:
                      description: Name distinguishes the probes of one type.
                      type: string
                    probe:
                      description: Probe is Prober, Pod, Service, DNS, APIServer,
                        Clock, Link, Nodes, Gateway, Replication, Dependency, Egress
                        or SignIn.
                      type: string
                    reason:
                      description: Reason is a CamelCase identifier that explains
                        a state other than Passed.
                      type: string
                    sourceAddress:
                      description: SourceAddress is the IP address that the echo service
                        saw.
                      type: string
                    state:
                      description: State is Passed, Warning, Failed, or Unknown if
                        the probe could not run.
                      type: string
                  required:
                  - cluster
                  - probe
                  - state
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              specDigest:
                description: SpecDigest identifies the settings with which the probes
                  ran.
                type: string
            required:
            - expiresAt
            - inspectedAt
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'a hub has one InspectionPolicy: name it default'
          rule: self.metadata.name == 'default'
    served: true
    storage: true
    subresources:
      status: {}

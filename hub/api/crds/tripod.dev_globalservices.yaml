---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: globalservices.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: GlobalService
    listKind: GlobalServiceList
    plural: globalservices
    shortNames:
    - gsvc
    singular: globalservice
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.host
      name: Host
      type: string
    - jsonPath: .spec.mode
      name: Mode
      type: string
    - jsonPath: .status.answers
      name: Answers
      type: string
    - jsonPath: .status.epoch
      name: Epoch
      type: integer
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: GlobalService is a DNS name that routes clients to the clusters
          that serve an application.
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
            description: Spec is the desired state of the GlobalService.
            properties:
              drivers:
                default:
                - DNS
                description: Drivers are the traffic drivers that apply the route.
                  The DNS driver is built in.
                items:
                  type: string
                maxItems: 8
                type: array
              endpoints:
                description: Endpoints are the addresses that the name can resolve
                  to.
                items:
                  description: ServiceEndpoint is one address that a GlobalService
                    can resolve to.
                  properties:
                    address:
                      description: Address is an IPv4 or IPv6 address.
                      maxLength: 45
                      minLength: 2
                      type: string
                    cluster:
                      description: Cluster is the cluster that serves this address.
                      maxLength: 63
                      minLength: 1
                      type: string
                    port:
                      description: Port is returned in SRV records.
                      format: int32
                      maximum: 65535
                      minimum: 0
                      type: integer
                    state:
                      description: |-
                        State is Serving or Drained. A Drained endpoint is omitted from DNS answers as long as a Serving endpoint
                        responds.
                      enum:
                      - Serving
                      - Drained
                      type: string
                    weight:
                      default: 1
                      description: |-
                        Weight sets how often this address comes first in DNS answers, relative to the others. It is also the weight in
                        SRV records.
                      format: int32
                      minimum: 0
                      type: integer
                  required:
                  - address
                  - cluster
                  type: object
                maxItems: 64
                minItems: 1
                type: array
              host:
                description: Host is a fully qualified DNS name without the trailing
                  dot.
                maxLength: 253
                minLength: 1
                type: string
              maxAddresses:
                description: |-
                  MaxAddresses limits the number of addresses in a DNS answer. They are chosen by weight. By default an answer
                  contains all addresses. Set it to 1 if weights must also work behind resolvers that reorder answers.
                format: int32
                maximum: 64
                minimum: 1
                type: integer
              mode:
                default: ActiveOnly
                description: Mode is ActiveOnly to route to the active cluster, or
                  AllHealthy to route to every cluster that is not lost.
                enum:
                - ActiveOnly
                - AllHealthy
                type: string
              probe:
                description: |-
                  Probe is TCP (the default) or None. With TCP the hub connects to the endpoints that its configuration allows, and
                  omits those that do not respond from DNS answers. Use None for UDP services.
                enum:
                - TCP
                - None
                type: string
              ttlSeconds:
                default: 1
                description: TTLSeconds is how long resolvers may cache a DNS answer.
                format: int32
                maximum: 86400
                minimum: 0
                type: integer
            required:
            - endpoints
            - host
            type: object
          status:
            description: Status is the observed state of the GlobalService.
            properties:
              active:
                description: Active lists the clusters that the name routes to.
                items:
                  type: string
                type: array
              answers:
                description: |-
                  Answers are the addresses in those clusters. Drained and unresponsive endpoints are omitted unless there are no
                  others.
                items:
                  type: string
                type: array
              conditions:
                description: Conditions are Ready (the name has an address, and every
                  driver is up to date), Switched and Answering.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              epoch:
                description: Epoch is the version of the route. A route with an older
                  epoch is rejected.
                format: int64
                type: integer
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              silent:
                description: Silent lists the endpoints that do not respond to the
                  hub's probes, as ADDRESS:PORT.
                items:
                  maxLength: 53
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

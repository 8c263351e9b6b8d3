---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: applications.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: Application
    listKind: ApplicationList
    plural: applications
    shortNames:
    - tapp
    singular: application
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.active
      name: Active
      type: string
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      type: string
    - jsonPath: .status.conditions[?(@.type=="Protected")].status
      name: Protected
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.lastRun.rtoSeconds
      name: Last-RTO
      type: string
    - jsonPath: .status.conditions[?(@.type=="ObjectivesMet")].status
      name: Objectives-Met
      type: string
    - jsonPath: .status.health.state
      name: Health
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Application is the unit of recovery. It groups the Placements, Datasets and GlobalServices of one namespace that fail
          over together.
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
            description: Spec is the desired state of the Application.
            properties:
              applicationDrill:
                description: |-
                  ApplicationDrill makes drills start the application in an isolated namespace, and run its probe. Without it, a drill
                  tests only the data.
                properties:
                  databaseAddresses:
                    description: |-
                      DatabaseAddresses are the host names and ports with which the Deployments connect to the database. In a drill, they
                      lead to the copy.
                    items:
                      description: DrillAddress is a TCP address.
                      properties:
                        host:
                          description: Host is a DNS name. A partner may have an IP
                            address instead.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9.:]*[a-z0-9])?$
                          type: string
                        port:
                          description: Port is the TCP port.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                      required:
                      - host
                      - port
                      type: object
                    maxItems: 8
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  deployments:
                    description: |-
                      Deployments names the Deployments to start, with one pod each. They must exist in the drill's cluster. Nothing else is
                      started, and never a CronJob.
                    items:
                      maxLength: 200
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  partners:
                    description: |-
                      Partners are external systems, such as a payment gateway. Every pod must fail to connect to each of them before the
                      application starts. The NetworkPolicy also blocks the systems that are not listed.
                    items:
                      description: DrillAddress is a TCP address.
                      properties:
                        host:
                          description: Host is a DNS name. A partner may have an IP
                            address instead.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9.:]*[a-z0-9])?$
                          type: string
                        port:
                          description: Port is the TCP port.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                      required:
                      - host
                      - port
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  port:
                    description: Port is a port of that Service. The default is its
                      first port.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  protocol:
                    description: 'Protocol is the protocol of that port: HTTP, which
                      is the default, or HTTPS. The drill does not verify the certificate.'
                    enum:
                    - TCP
                    - HTTP
                    - HTTPS
                    type: string
                    x-kubernetes-validations:
                    - message: 'a TCP connection does not show that the application
                        serves: use HTTP or HTTPS'
                      rule: self != 'TCP'
                  service:
                    description: Service names the Kubernetes Service that receives
                      the probe's request. It must select one of the Deployments.
                    maxLength: 63
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - databaseAddresses
                - deployments
                - service
                type: object
              datasets:
                description: Datasets names the Datasets whose primaries move together.
                items:
                  type: string
                maxItems: 64
                type: array
              dependsOn:
                description: DependsOn names the applications that are moved and verified
                  before this one.
                items:
                  description: ApplicationReference names another application.
                  properties:
                    name:
                      description: Name is the application's name.
                      type: string
                    namespace:
                      description: Namespace is the application's namespace.
                      type: string
                  required:
                  - name
                  - namespace
                  type: object
                maxItems: 64
                type: array
              drills:
                description: Drills schedules drills.
                properties:
                  cluster:
                    description: Cluster is the cluster whose replica is drilled.
                      The default is the first replica that is streaming.
                    maxLength: 63
                    type: string
                  graceSeconds:
                    default: 86400
                    description: GraceSeconds is how long after its scheduled time
                      a drill must have succeeded.
                    format: int32
                    minimum: 1
                    type: integer
                  schedule:
                    description: |-
                      Schedule is a five-field cron expression, or @hourly, @daily, @weekly or @monthly. Times are in UTC, and must be
                      at least one hour apart.
                    maxLength: 128
                    minLength: 1
                    type: string
                required:
                - schedule
                type: object
              failover:
                default:
                  acrossRegions: Approval
                  withinRegion: Automatic
                description: Failover sets when the application fails over and fails
                  back automatically.
                properties:
                  acrossRegions:
                    default: Approval
                    description: AcrossRegions applies to a failover to another region.
                      It accepts the same values as withinRegion.
                    enum:
                    - Automatic
                    - Approval
                    - Manual
                    type: string
                  failback:
                    default: Manual
                    description: |-
                      Failback says how the primaries return to their home cluster, which is the first entry of each Dataset's
                      spec.members. With Manual an operator runs `tripodctl failback`. With Automatic the hub fails back as soon as the
                      home replica has caught up and holdSeconds have passed.
                    enum:
                    - Manual
                    - Automatic
                    type: string
                  holdSeconds:
                    default: 600
                    description: |-
                      HoldSeconds prevents flapping. A cluster that was lost, or whose primary was failed over, must stay connected for
                      this long before it can be the target of an automatic failover or of a failback.
                    format: int32
                    minimum: 0
                    type: integer
                  primaryFailure:
                    description: PrimaryFailure sets the thresholds at which a primary
                      in a healthy cluster is considered failed.
                    properties:
                      crashLimit:
                        description: CrashLimit is the number of crashes within one
                          minute at which a primary is considered failed. The default
                          is 3.
                        format: int32
                        minimum: 1
                        type: integer
                      errorSeconds:
                        description: ErrorSeconds is how long a primary may fail to
                          start, or have a full or failing volume. The default is
                          2.
                        format: int32
                        minimum: 1
                        type: integer
                      recoverySeconds:
                        description: |-
                          RecoverySeconds is how long the primary's crash recovery may take while a standby could take over sooner without
                          data loss. The default is 30.
                        format: int32
                        minimum: 1
                        type: integer
                      restartSeconds:
                        description: RestartSeconds is how long the primary's pod
                          may take to restart after it has terminated. The default
                          is 20.
                        format: int32
                        minimum: 1
                        type: integer
                      standbysDisconnectedSeconds:
                        description: |-
                          StandbysDisconnectedSeconds is how long all standbys may be unable to replicate from a running primary. The
                          default is 10.
                        format: int32
                        minimum: 1
                        type: integer
                      storageTimeoutSeconds:
                        description: |-
                          StorageTimeoutSeconds is how long small writes to the primary's volume may hang, or each take more than a second.
                          It also limits commits that hang inside the database. The default is 30.
                        format: int32
                        minimum: 1
                        type: integer
                      unreachableSeconds:
                        description: UnreachableSeconds is how long the primary's
                          pod may be unreachable. The default is the lease duration.
                        format: int32
                        minimum: 1
                        type: integer
                      unresponsiveSeconds:
                        description: UnresponsiveSeconds is how long a primary may
                          make no progress and accept no connection. The default is
                          5.
                        format: int32
                        minimum: 1
                        type: integer
                    type: object
                  switchover:
                    description: Switchover sets when the hub moves a working primary
                      that serves its clients badly. By default it never does.
                    properties:
                      clientsCutOffSeconds:
                        description: |-
                          ClientsCutOffSeconds is how long the client probers of hub.yaml may be unable to reach all endpoints of one of the
                          application's GlobalServices in the primary's cluster.
                        format: int32
                        minimum: 1
                        type: integer
                      diskLatencyMilliseconds:
                        description: |-
                          DiskLatencyMilliseconds limits the time that a commit waits for the primary's disk. The guard measures it as the
                          median of its last 30 durable test writes.
                        format: int32
                        minimum: 10
                        type: integer
                    type: object
                  whenNotServing:
                    description: |-
                      WhenNotServing set to Return moves the application back, once and as a new switchover, if it does not serve after a
                      switchover or failback. The default is Stay.
                    enum:
                    - Stay
                    - Return
                    type: string
                  withinRegion:
                    default: Automatic
                    description: |-
                      WithinRegion applies to a failover within the primary's region. With Automatic the hub fails over without an
                      approval, with Approval it creates a run that waits for one, and with Manual an operator must start the run.
                    enum:
                    - Automatic
                    - Approval
                    - Manual
                    type: string
                type: object
              inspection:
                description: |-
                  Inspection probes DNS, replication ports, gateways and external dependencies from each of the application's
                  clusters. It requires an InspectionPolicy.
                properties:
                  dependencies:
                    description: Dependencies are the external services that the application
                      needs.
                    items:
                      description: ExternalDependency is a service that an application
                        must reach from every cluster.
                      properties:
                        caBundle:
                          description: |-
                            CABundle holds the PEM certificates that must verify the server. Without it, only the host name and the validity
                            period of the server's certificate are checked.
                          maxLength: 8192
                          type: string
                        egress:
                          description: Egress checks the source address that the dependency's
                            firewall sees.
                          properties:
                            echoURL:
                              description: |-
                                EchoURL is an http or https URL that returns the client's IP address as plain text. It must be reached by the same
                                route as the dependency.
                              maxLength: 256
                              type: string
                            expected:
                              description: Expected lists the CIDR ranges that the
                                dependency's firewall accepts. Without it, the address
                                is only reported.
                              items:
                                format: cidr
                                maxLength: 43
                                type: string
                              maxItems: 32
                              type: array
                              x-kubernetes-list-type: set
                          required:
                          - echoURL
                          type: object
                        name:
                          description: Name identifies the dependency in results and
                            metrics.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        url:
                          description: URL is tcp://HOST:PORT, tls://HOST:PORT, or
                            an http or https URL whose GET must return a status below
                            400.
                          maxLength: 256
                          type: string
                      required:
                      - name
                      - url
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  nodes:
                    description: |-
                      Nodes is All to probe from every schedulable node, because egress rules and routes can differ between nodes.
                      With One, the default, a single prober runs in each cluster.
                    enum:
                    - One
                    - All
                    type: string
                  podLabels:
                    additionalProperties:
                      type: string
                    description: |-
                      PodLabels are added to the prober pod, so that the application's NetworkPolicies and egress gateway apply to it.
                      A pod with such labels never becomes ready, which keeps it out of the application's Services.
                    maxProperties: 16
                    type: object
                  serviceAccountName:
                    description: |-
                      ServiceAccountName is the prober pod's service account, which provides its image pull secrets. Its token is not
                      mounted.
                    maxLength: 253
                    type: string
                  signIns:
                    description: SignIns are database accounts of the application.
                      The prober in each cluster signs in to every replica with them.
                    items:
                      description: DatabaseSignIn is an account with which an application
                        signs in to PostgreSQL, MySQL or MariaDB.
                      properties:
                        database:
                          description: Database is the name of the database on that
                            server.
                          maxLength: 64
                          minLength: 1
                          type: string
                        dataset:
                          description: Dataset is one of spec.datasets.
                          maxLength: 253
                          type: string
                        name:
                          description: Name identifies the sign-in in results and
                            metrics.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        passwordKey:
                          description: PasswordKey is the key of the password in that
                            Secret.
                          maxLength: 253
                          pattern: ^[-._a-zA-Z0-9]+$
                          type: string
                        passwordSecret:
                          description: PasswordSecret names the Secret that the application's
                            pods use. Each cluster's prober mounts that cluster's
                            copy.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        user:
                          description: User is the name of the account.
                          maxLength: 128
                          minLength: 1
                          type: string
                      required:
                      - database
                      - dataset
                      - name
                      - passwordKey
                      - passwordSecret
                      - user
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              isolation:
                description: Isolation takes faulty pods out of service and keeps
                  them for diagnosis.
                properties:
                  atMostPercent:
                    default: 25
                    description: AtMostPercent limits the share of a ReplicaSet's
                      pods that are isolated within windowSeconds. One pod is always
                      allowed.
                    format: int32
                    maximum: 50
                    minimum: 1
                    type: integer
                  clusters:
                    description: Clusters names the clusters in which the policy applies.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  keep:
                    default: {}
                    description: Keep says when isolated pods are deleted.
                    properties:
                      hours:
                        default: 24
                        description: Hours is how long an isolated pod is kept.
                        format: int32
                        maximum: 720
                        minimum: 1
                        type: integer
                      pods:
                        default: 2
                        description: Pods is the number of isolated pods to keep.
                          The oldest is deleted first.
                        format: int32
                        maximum: 20
                        minimum: 1
                        type: integer
                    type: object
                  selector:
                    description: Selector selects pods in the application's namespace.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                  when:
                    description: When lists the fault signatures. A pod that matches
                      any of them is faulty.
                    items:
                      description: FaultSignature is one way to recognize a faulty
                        pod.
                      properties:
                        log:
                          description: Log matches a pod that logs a pattern.
                          properties:
                            container:
                              description: Container is the container's name. The
                                default is the pod's first container.
                              maxLength: 63
                              type: string
                            count:
                              default: 3
                              description: Count is the number of occurrences that
                                make a pod faulty.
                              format: int32
                              maximum: 1000
                              minimum: 1
                              type: integer
                            pattern:
                              description: Pattern is a regular expression in RE2
                                syntax.
                              maxLength: 256
                              minLength: 1
                              type: string
                            withinSeconds:
                              default: 300
                              description: WithinSeconds is the length of the window.
                              format: int32
                              maximum: 3600
                              minimum: 10
                              type: integer
                          required:
                          - pattern
                          type: object
                        nodeCondition:
                          description: NodeCondition matches a pod on a node that
                            has this condition with the status True.
                          maxLength: 128
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                          - message: 'Ready is True on healthy nodes: name a condition
                              that reports a problem'
                            rule: self != 'Ready'
                        probe:
                          description: Probe matches a pod that fails consecutive
                            HTTP requests.
                          properties:
                            everyMillis:
                              default: 500
                              description: EveryMillis is the interval between requests.
                              format: int32
                              maximum: 10000
                              minimum: 200
                              type: integer
                            failures:
                              default: 3
                              description: Failures is the number of consecutive failures
                                that make a pod faulty.
                              format: int32
                              maximum: 100
                              minimum: 2
                              type: integer
                            path:
                              description: Path is the request's path, with an optional
                                query.
                              maxLength: 256
                              pattern: ^/[!-~]*$
                              type: string
                            port:
                              description: Port is the pod's port.
                              format: int32
                              maximum: 65535
                              minimum: 1
                              type: integer
                            timeoutMillis:
                              default: 1000
                              description: TimeoutMillis is the timeout of one request.
                              format: int32
                              maximum: 10000
                              minimum: 100
                              type: integer
                          required:
                          - path
                          - port
                          type: object
                        restarts:
                          description: Restarts matches a pod whose containers restart.
                          properties:
                            count:
                              default: 3
                              description: Count is the number of occurrences that
                                make a pod faulty.
                              format: int32
                              maximum: 1000
                              minimum: 1
                              type: integer
                            withinSeconds:
                              default: 300
                              description: WithinSeconds is the length of the window.
                              format: int32
                              maximum: 3600
                              minimum: 10
                              type: integer
                          type: object
                      type: object
                      x-kubernetes-validations:
                      - message: set exactly one of probe, log, restarts and nodeCondition
                        rule: '(has(self.probe) ? 1 : 0) + (has(self.log) ? 1 : 0)
                          + (has(self.restarts) ? 1 : 0) + (has(self.nodeCondition)
                          ? 1 : 0) == 1'
                    maxItems: 8
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  windowSeconds:
                    default: 600
                    description: WindowSeconds is how long an isolation counts toward
                      atMostPercent.
                    format: int32
                    maximum: 3600
                    minimum: 1
                    type: integer
                required:
                - clusters
                - selector
                - when
                type: object
              objectives:
                description: |-
                  Objectives are the application's RTO and RPO. The ObjectivesMet condition compares them with the replicas and the
                  last recovery run.
                properties:
                  rpoSeconds:
                    description: |-
                      RPOSeconds is the maximum data loss, in seconds of acknowledged writes. A value of 0 requires a synchronous
                      standby.
                    format: int32
                    minimum: 0
                    type: integer
                  rtoSeconds:
                    description: |-
                      RTOSeconds is the longest write outage that a failover or switchover may cause. It also limits the
                      outages that the application's probe measures.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              placements:
                description: |-
                  Placements names the Placements that run the application. They count toward its health, and the preflight checks
                  that every target cluster meets their requirements.
                items:
                  type: string
                maxItems: 64
                type: array
              probe:
                description: Probe tests whether clients can reach the application,
                  and optionally whether it serves them.
                properties:
                  caBundle:
                    description: CABundle holds the PEM certificates that HTTPS trusts
                      instead of the system's.
                    maxLength: 65536
                    type: string
                  path:
                    description: Path is the path and query of the request. The default
                      is /.
                    maxLength: 1024
                    pattern: ^/[!-~]*$
                    type: string
                  port:
                    description: Port replaces the port of the service's endpoints.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  protocol:
                    default: TCP
                    description: Protocol TCP only opens a connection. HTTP and HTTPS
                      send a GET and expect a status from 200 to 399.
                    enum:
                    - TCP
                    - HTTP
                    - HTTPS
                    type: string
                  recoveryTimeoutSeconds:
                    description: |-
                      RecoveryTimeoutSeconds is how long a run waits after the move for a probe that verifies the application. The
                      default is 90.
                    format: int32
                    maximum: 600
                    minimum: 5
                    type: integer
                  service:
                    description: Service is a GlobalService of spec.services. The
                      leader probes each address that it resolves to.
                    maxLength: 253
                    minLength: 1
                    type: string
                  verifies:
                    description: |-
                      Verifies set to Application declares that the request succeeds only if the application can use its database. The
                      probe then requires a status from 200 to 299, runs wait for it, and reports measure it. With Endpoint, the default,
                      the probe affects only the application's health.
                    enum:
                    - Endpoint
                    - Application
                    type: string
                required:
                - service
                type: object
                x-kubernetes-validations:
                - message: 'path is only allowed for HTTP and HTTPS: remove it, or
                    set protocol'
                  rule: self.protocol != 'TCP' || !has(self.path)
                - message: 'caBundle is only allowed for HTTPS: remove it, or set
                    protocol'
                  rule: self.protocol == 'HTTPS' || !has(self.caBundle)
                - message: 'a TCP connection does not reach the database: set protocol
                    to HTTP or HTTPS, or remove verifies'
                  rule: '!has(self.verifies) || self.verifies != ''Application'' ||
                    self.protocol != ''TCP'''
              services:
                description: Services names the GlobalServices whose traffic is routed
                  to the application's active cluster.
                items:
                  type: string
                maxItems: 64
                type: array
              standby:
                description: |-
                  Standby selects objects that Helm, Argo CD or kubectl deployed directly to a cluster. The hub keeps stopped
                  copies of them in the other clusters.
                properties:
                  clusters:
                    description: |-
                      Clusters lists the clusters that have the objects. The application runs where its Datasets have their primary.
                      Without Datasets, it runs in the first of these clusters until it is moved.
                    items:
                      description: |-
                        StandbyCluster is one cluster of a standby application, with its registries and host names. When an object is copied,
                        each value is replaced by the target cluster's value for the same key.
                      properties:
                        hosts:
                          additionalProperties:
                            description: StandbyName is a host, or a registry with
                              its port and path.
                            maxLength: 253
                            pattern: ^[a-z0-9]([-a-z0-9._:/]*[a-z0-9])?$
                            type: string
                          description: |-
                            Hosts maps keys to this cluster's DNS names, such as {web: north.example.test}. Each entry also covers its
                            subdomains.
                          maxProperties: 16
                          type: object
                        name:
                          description: Name is the name of the cluster.
                          maxLength: 63
                          minLength: 1
                          type: string
                        registries:
                          additionalProperties:
                            description: StandbyName is a host, or a registry with
                              its port and path.
                            maxLength: 253
                            pattern: ^[a-z0-9]([-a-z0-9._:/]*[a-z0-9])?$
                            type: string
                          description: 'Registries maps keys to this cluster''s image
                            prefixes, such as {apps: registry.north.example/pay}.'
                          maxProperties: 16
                          type: object
                      required:
                      - name
                      type: object
                    maxItems: 16
                    minItems: 2
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  cronJobs:
                    description: |-
                      CronJobs says who starts scheduled Jobs. With AtMostOnce the hub starts each schedule in at most one cluster,
                      and Jobs wait while the hub is unreachable. With PerCluster a cluster starts Jobs independently, so a schedule can
                      run twice after a failover. The hub sets AtMostOnce when spec.standby is added. An older Application without
                      this field behaves like PerCluster, and gets a warning.
                    enum:
                    - AtMostOnce
                    - PerCluster
                    type: string
                  exclude:
                    description: Exclude removes resources, such as secrets, from
                      the default set.
                    items:
                      enum:
                      - configmaps
                      - secrets
                      - serviceaccounts
                      - persistentvolumeclaims
                      - services
                      - deployments
                      - statefulsets
                      - daemonsets
                      - cronjobs
                      - horizontalpodautoscalers
                      - poddisruptionbudgets
                      - ingresses
                      - networkpolicies
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  include:
                    description: |-
                      Include adds resources to the default set: ConfigMaps, Secrets, ServiceAccounts, PersistentVolumeClaims,
                      Services, Deployments, StatefulSets, DaemonSets, CronJobs, HorizontalPodAutoscalers, PodDisruptionBudgets,
                      Ingresses and NetworkPolicies.
                    items:
                      description: StandbyResource names a namespaced resource.
                      properties:
                        apiVersion:
                          description: APIVersion is the resource's group and version,
                            such as monitoring.coreos.com/v1.
                          maxLength: 253
                          pattern: ^([a-z0-9][-a-z0-9.]*/)?[a-z0-9]+$
                          type: string
                        resource:
                          description: Resource is the lower-case plural name, such
                            as servicemonitors.
                          maxLength: 63
                          pattern: ^[a-z][-a-z0-9]*$
                          type: string
                      required:
                      - apiVersion
                      - resource
                      type: object
                      x-kubernetes-validations:
                      - message: 'pods, Jobs and events cannot be copied, because
                          they would run or occur again in the other cluster: remove
                          this entry'
                        rule: '!(self.apiVersion in [''v1'', ''batch/v1''] && self.resource
                          in [''pods'', ''jobs'', ''events''])'
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  selector:
                    description: Selector selects the objects by their labels. An
                      empty selector ({}) selects the whole namespace.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                required:
                - clusters
                - selector
                type: object
            type: object
          status:
            description: Status is the observed state of the Application.
            properties:
              active:
                description: |-
                  Active lists the clusters that run the application's primaries. Without Datasets, it lists the clusters that its
                  GlobalServices route to.
                items:
                  type: string
                type: array
              conditions:
                description: Conditions are Available, Protected, Ready, UpToDate,
                  ObjectivesMet, Reachable and DrillOnSchedule.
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
              dependencies:
                description: Dependencies is set while the InspectionPolicy has spec.dependencies.
                properties:
                  calls:
                    description: Calls lists what the application has called within
                      the last 35 days, which include the jobs at the end of a month.
                    items:
                      description: ObservedCall is one dependency.
                      properties:
                        centers:
                          description: Centers lists the data centers in which an
                            unmanaged callee exists.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: set
                        kind:
                          description: Kind is Application, Unmanaged for a Service
                            or workload that belongs to no Application, or External.
                          type: string
                        lastSeen:
                          description: LastSeen is the start of the day, in UTC, on
                            which the call was last observed.
                          format: date-time
                          type: string
                        name:
                          description: Name is NAMESPACE/NAME, or the host name or
                            IP address of an external service.
                          type: string
                      required:
                      - kind
                      - lastSeen
                      - name
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  unknown:
                    description: Unknown says where the application may make calls
                      that the hub cannot see.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              drills:
                description: Drills is set for an application with spec.drills.
                properties:
                  dueSince:
                    description: DueSince is the earliest scheduled time after which
                      no drill has succeeded.
                    format: date-time
                    type: string
                  nextTime:
                    description: NextTime is when the next drill is to start.
                    format: date-time
                    type: string
                  schedule:
                    description: Schedule is the schedule from which NextTime was
                      computed.
                    type: string
                required:
                - nextTime
                - schedule
                type: object
              health:
                description: Health is the hub's overall assessment.
                properties:
                  problems:
                    description: Problems are the ten worst problems, the worst first.
                    items:
                      description: HealthProblem is one reason why an application
                        is not healthy.
                      properties:
                        kind:
                          description: Kind is the kind of the object that has the
                            problem.
                          type: string
                        message:
                          description: Message is a human-readable description of
                            the problem.
                          type: string
                        name:
                          description: Name is the name of that object.
                          type: string
                        reason:
                          description: Reason is a stable identifier in CamelCase.
                          type: string
                        state:
                          description: State is the state that this problem alone
                            would cause.
                          type: string
                      required:
                      - kind
                      - name
                      - reason
                      - state
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  recovery:
                    description: |-
                      Recovery says how the application would be recovered if its center were lost: Automatic, Approval, Manual or
                      Blocked.
                    type: string
                  since:
                    description: Since is when State last changed.
                    format: date-time
                    type: string
                  state:
                    description: |-
                      State is the worst state of Problems, or Healthy. The others are Unavailable, Degraded,
                      Unknown, Progressing and Noncompliant. While the condition Available is Unknown, Unknown ranks before Degraded.
                    type: string
                required:
                - since
                - state
                type: object
              inspection:
                description: Inspection is set for an application with spec.inspection.
                properties:
                  expiresAt:
                    description: ExpiresAt is when the results become stale. Stale
                      results count as Unknown.
                    format: date-time
                    type: string
                  inspectedAt:
                    description: InspectedAt is when the round ended.
                    format: date-time
                    type: string
                  results:
                    description: Results has an entry for each probe in each cluster.
                    items:
                      description: InspectionResult is the result of one probe in
                        one cluster. For a probe that runs on every node, it is the
                        worst one.
                      properties:
                        certificateExpiresAt:
                          description: CertificateExpiresAt is when the server's certificate
                            expires.
                          format: date-time
                          type: string
                        clockSkewMillis:
                          description: ClockSkewMillis is the least amount by which
                            the node's clock is ahead of the hub leader's, or behind
                            if negative.
                          format: int64
                          type: integer
                        cluster:
                          description: Cluster is where the probe ran.
                          type: string
                        latencyMicros:
                          description: LatencyMicros is the median duration of the
                            TCP handshakes, or the duration of the DNS lookup.
                          format: int64
                          type: integer
                        lossPercent:
                          description: LossPercent is the share of TCP handshakes
                            that were lost. Only Pod, Service and Link measure it.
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
                            Clock, Link, Nodes, Gateway, Replication, Dependency,
                            Egress or SignIn.
                          type: string
                        reason:
                          description: Reason is a CamelCase identifier that explains
                            a state other than Passed.
                          type: string
                        sourceAddress:
                          description: SourceAddress is the IP address that the echo
                            service saw.
                          type: string
                        state:
                          description: State is Passed, Warning, Failed, or Unknown
                            if the probe could not run.
                          type: string
                      required:
                      - cluster
                      - probe
                      - state
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  specDigest:
                    description: SpecDigest identifies the settings with which the
                      probes ran.
                    type: string
                required:
                - expiresAt
                - inspectedAt
                type: object
              lastDrill:
                description: LastDrill summarizes the latest drill.
                properties:
                  application:
                    description: Application is the result for the application. If
                      it is absent, the drill has not started the application.
                    properties:
                      message:
                        description: Message describes the result, and what to do
                          about it.
                        type: string
                      reason:
                        description: Reason is a CamelCase identifier that explains
                          the result.
                        type: string
                      result:
                        description: |-
                          Result is Serving if the application passed its probe, and NotServing if it did not, which fails the drill. It is
                          NotMeasured if only the database was drilled.
                        type: string
                      startupSeconds:
                        description: StartupSeconds is the time from the creation
                          of the application's pods until the probe passed, in whole
                          seconds.
                        format: int32
                        type: integer
                    required:
                    - reason
                    - result
                    type: object
                  cluster:
                    description: Cluster is the cluster whose standby was drilled.
                    type: string
                  estimatedRTOSeconds:
                    description: EstimatedRTOSeconds is the RTO that the drill predicts
                      for the loss of the primary's center.
                    type: string
                  finishedAt:
                    description: FinishedAt is when the drill ended.
                    format: date-time
                    type: string
                  name:
                    description: Name is the drill's RecoveryRun.
                    type: string
                  phase:
                    description: Phase is the phase of that run.
                    type: string
                  reason:
                    description: Reason is a CamelCase identifier that explains the
                      phase.
                    type: string
                  result:
                    description: Result is the drill's result for each replica, or
                      the reason why there is none.
                    type: string
                required:
                - name
                type: object
              lastRun:
                description: LastRun summarizes the latest recovery run.
                properties:
                  applicationRTOSeconds:
                    description: ApplicationRTOSeconds is the measured time until
                      the application's probe passed.
                    type: string
                  name:
                    description: Name is the name of the RecoveryRun.
                    type: string
                  phase:
                    description: Phase is the phase of that run.
                    type: string
                  rpo:
                    description: RPO describes the maximum data loss of the run.
                    type: string
                  rtoSeconds:
                    description: RTOSeconds is the measured time until the service
                      was restored.
                    type: string
                  serving:
                    description: Serving says whether the application served after
                      the move. If it is absent, that was not measured.
                    type: string
                required:
                - name
                type: object
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              outages:
                description: Outages lists the last eight outages, the oldest first.
                  The ApplicationHistory of the same name has the earlier ones.
                items:
                  description: Outage is a period in which an application did not
                    serve its clients.
                  properties:
                    endedAt:
                      description: EndedAt is when it served again. It is absent while
                        the outage lasts.
                      format: date-time
                      type: string
                    source:
                      description: |-
                        Source is Probe if the application's probe measured the outage. Without such a probe, it is Dataset if a primary was
                        unavailable and no move ended the outage.
                      type: string
                    startedAt:
                      description: StartedAt is when the application was last known
                        to serve.
                      format: date-time
                      type: string
                  required:
                  - source
                  - startedAt
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              preflight:
                description: Preflight lists the checks of whether each target cluster
                  is ready to take over.
                items:
                  description: PreflightCheck is the result of one readiness check
                    for one target.
                  properties:
                    check:
                      description: Check is the name of the check, such as SyncSet
                        or Capacity.
                      type: string
                    message:
                      description: Message says what is wrong and how to fix it.
                      type: string
                    result:
                      description: Result is Passed, Warning or Failed.
                      type: string
                    target:
                      description: Target is the cluster, or the part of a plan, that
                        was checked.
                      type: string
                  required:
                  - check
                  - result
                  type: object
                type: array
              standby:
                description: Standby is set for an application with spec.standby.
                properties:
                  active:
                    description: Active is the cluster whose objects are copied, and
                      whose workloads run.
                    type: string
                  checkpoints:
                    additionalProperties:
                      type: string
                    description: |-
                      Checkpoints maps each resource to the resource version up to which deletions in the active cluster have been
                      recorded as tombstones.
                    type: object
                  clusters:
                    description: Clusters shows the state of the copy in each cluster.
                    items:
                      description: StandbyClusterStatus is one cluster of a standby
                        application.
                      properties:
                        checks:
                          description: Checks report what the cluster is missing to
                            run the objects. They are part of the application's preflight.
                          items:
                            description: PreflightCheck is the result of one readiness
                              check for one target.
                            properties:
                              check:
                                description: Check is the name of the check, such
                                  as SyncSet or Capacity.
                                type: string
                              message:
                                description: Message says what is wrong and how to
                                  fix it.
                                type: string
                              result:
                                description: Result is Passed, Warning or Failed.
                                type: string
                              target:
                                description: Target is the cluster, or the part of
                                  a plan, that was checked.
                                type: string
                            required:
                            - check
                            - result
                            type: object
                          type: array
                        name:
                          description: Name is the name of the cluster.
                          type: string
                        objects:
                          description: Objects counts the application's objects in
                            the cluster.
                          format: int32
                          type: integer
                      required:
                      - name
                      - objects
                      type: object
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  epoch:
                    description: |-
                      Epoch increases whenever the active cluster changes. An object is never overwritten with data from an earlier
                      epoch.
                    format: int64
                    type: integer
                  former:
                    description: Former are the clusters that were active before.
                    items:
                      type: string
                    type: array
                  tombstones:
                    description: Tombstones lists the deletions that some clusters
                      have not applied yet.
                    items:
                      description: StandbyTombstone records that an object was seen
                        to be deleted in the active cluster.
                      properties:
                        clusters:
                          description: Clusters lists the clusters that have not applied
                            the deletion yet.
                          items:
                            type: string
                          type: array
                        name:
                          description: Name is the name of the deleted object.
                          type: string
                        resource:
                          description: Resource is the object's resource, such as
                            deployments.apps.
                          type: string
                        uid:
                          description: UID is the UID of the deleted object.
                          type: string
                      required:
                      - clusters
                      - name
                      - resource
                      - uid
                      type: object
                    maxItems: 1000
                    type: array
                  workloadOwners:
                    description: |-
                      WorkloadOwners lists the objects for which operators run workloads of the application. After a move, the
                      condition Running is False until each of them has a workload in the active cluster.
                    items:
                      description: StandbyWorkloadOwner is an object, usually a custom
                        resource, that controls workloads of a standby application.
                      properties:
                        cluster:
                          description: Cluster is the last active cluster in which
                            the object had a workload.
                          maxLength: 63
                          type: string
                        name:
                          description: Name identifies the object as KIND.GROUP/NAME.
                          maxLength: 571
                          type: string
                      required:
                      - cluster
                      - name
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

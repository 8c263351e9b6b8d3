---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
        description: |-
          GlobalService routes the clients of a host name to the clusters that serve an application, through DNS, Kubernetes
          Services, Gateway API or Istio.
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
              changeFeed:
                description: |-
                  ChangeFeed makes the clusterServices the address of a database's change data capture. It requires the driver Service
                  and a proxy. Do not list such a GlobalService in an Application.
                properties:
                  dataset:
                    description: Dataset is the name of the database's Dataset, in
                      the same namespace.
                    maxLength: 253
                    minLength: 1
                    type: string
                  resumeAtEpoch:
                    description: |-
                      ResumeAtEpoch confirms that the consumers have dealt with the data loss of that epoch, and of all earlier ones.
                      After a loss, the feed refuses connections until this field is raised.
                    format: int64
                    minimum: 1
                    type: integer
                required:
                - dataset
                type: object
              clientClusters:
                description: ClientClusters have no endpoint, but also receive the
                  Services or routes, for the clients that run there.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              clusterServices:
                description: ClusterServices are the Kubernetes Services that the
                  driver Service maintains in each cluster.
                items:
                  description: ClusterService is a Kubernetes Service whose endpoints
                    follow the application across clusters.
                  properties:
                    hostname:
                      description: Hostname makes the Service headless, and adds the
                        DNS name HOSTNAME.NAME, as a StatefulSet's pod has.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    name:
                      description: |-
                        Name is the Service's name in the GlobalService's namespace. The agent creates the Service if it is missing. An
                        existing Service needs the label tripod.dev/global-service.
                      maxLength: 63
                      pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    port:
                      description: |-
                        Port is the Service's TCP port that follows the application. The other ports of an existing Service keep
                        connecting to its local pods.
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    role:
                      default: Primary
                      description: |-
                        Role is Primary to connect to the active cluster, or Read to connect to the nearest replica within maxLagSeconds.
                        The primary counts as a replica without lag.
                      enum:
                      - Primary
                      - Read
                      type: string
                  required:
                  - name
                  - port
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              drivers:
                default:
                - DNS
                description: 'Drivers are the traffic drivers that apply the route:
                  DNS, and at most one of Service, Gateway and Istio.'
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
                        SRV records. Gateways divide requests by the sum of each cluster's weights.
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
              http:
                description: HTTP configures the drivers Gateway and Istio.
                properties:
                  backend:
                    description: Backend is the Service that handles the requests,
                      in the GlobalService's own namespace.
                    properties:
                      name:
                        description: Name is the Service's name.
                        maxLength: 63
                        pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      port:
                        description: Port is the Service's port number.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - name
                    - port
                    type: object
                  circuitBreaker:
                    description: CircuitBreaker makes the gateways refuse requests
                      while the backend fails.
                    properties:
                      errorPercent:
                        default: 50
                        description: |-
                          ErrorPercent is the share of responses with a 5xx status in 10 seconds above which Traefik opens the breaker.
                          Istio has a breaker for each pod, which opens after five consecutive errors.
                        format: int32
                        maximum: 99
                        minimum: 1
                        type: integer
                      openSeconds:
                        default: 5
                        description: OpenSeconds is how long the breaker stays open.
                        format: int32
                        maximum: 300
                        minimum: 1
                        type: integer
                    type: object
                  gateway:
                    description: Gateway accepts the requests. It has the same namespace
                      and name in every cluster.
                    properties:
                      listener:
                        description: Listener restricts the route to one listener.
                          By default, it uses every listener for clients that accepts
                          the host.
                        maxLength: 253
                        type: string
                      name:
                        description: Name is the Gateway's name.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                        type: string
                      namespace:
                        description: Namespace is the Gateway's namespace.
                        maxLength: 63
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                    required:
                    - name
                    - namespace
                    type: object
                  limits:
                    description: Limits make the gateways refuse the requests that
                      exceed the capacity of the backend's ready pods.
                    minProperties: 1
                    properties:
                      concurrentRequestsPerPod:
                        description: ConcurrentRequestsPerPod is the number of requests
                          that one pod may be processing. An open stream counts as
                          one.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                      requestsPerSecondPerPod:
                        description: RequestsPerSecondPerPod is the average rate of
                          requests for one pod. The driver Istio does not support
                          it.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                    type: object
                  protocol:
                    default: HTTP
                    description: Protocol is HTTP, which includes HTTP/2 and WebSocket,
                      or GRPC.
                    enum:
                    - HTTP
                    - GRPC
                    type: string
                  rules:
                    description: |-
                      Rules send matching requests to specific clusters. The first matching rule applies. If none of a rule's clusters
                      may serve, its requests follow spec.mode.
                    items:
                      description: RoutingRule selects requests by one header or cookie.
                      properties:
                        clusters:
                          description: |-
                            Clusters lists destinations in order of preference. The first one that may serve receives the requests, even if
                            its weight is 0.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        cookie:
                          description: Cookie is the name of a cookie.
                          maxLength: 128
                          pattern: ^[-A-Za-z0-9_.]+$
                          type: string
                        header:
                          description: Header is the name of a request header, in
                            any letter case.
                          maxLength: 128
                          pattern: ^[-A-Za-z0-9_.]+$
                          type: string
                        value:
                          description: Value is the exact value of the header or cookie.
                            It may contain letters, digits and the characters -_.:/@+=.
                          maxLength: 256
                          pattern: ^[-A-Za-z0-9_.:/@+=]+$
                          type: string
                      required:
                      - clusters
                      - value
                      type: object
                      x-kubernetes-validations:
                      - message: set either header or cookie
                        rule: has(self.header) != has(self.cookie)
                    maxItems: 12
                    type: array
                    x-kubernetes-list-type: atomic
                  shedWhenCenterLost:
                    description: ShedWhenCenterLost lists the paths that the gateways
                      refuse while a center with endpoints is lost.
                    items:
                      description: ShedPath selects requests that gateways refuse
                        while a center is lost.
                      properties:
                        pathPrefix:
                          description: 'PathPrefix matches whole path segments: /statements
                            matches /statements/2026, but not /statements-archive.'
                          maxLength: 128
                          pattern: ^(/[-A-Za-z0-9_~][-A-Za-z0-9_.~]*)+/?$
                          type: string
                      required:
                      - pathPrefix
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - backend
                - gateway
                type: object
              maxAddresses:
                description: |-
                  MaxAddresses limits the number of addresses in a DNS answer. They are chosen by weight. By default an answer
                  contains all addresses. Set it to 1 if weights must also work behind resolvers that reorder answers.
                format: int32
                maximum: 64
                minimum: 1
                type: integer
              maxLagSeconds:
                description: |-
                  MaxLagSeconds is the highest replication lag at which a replica receives new connections from a Service with the
                  role Read. The default is 10.
                format: int32
                maximum: 86400
                minimum: 1
                type: integer
              mode:
                default: ActiveOnly
                description: |-
                  Mode is ActiveOnly to route to the active cluster, AllHealthy to divide traffic by weight among the clusters that
                  are not lost, or Nearest to prefer the client's own cluster, then its center, then its region. DNS treats Nearest
                  like AllHealthy.
                enum:
                - ActiveOnly
                - AllHealthy
                - Nearest
                type: string
              probe:
                description: |-
                  Probe is TCP (the default) or None. With TCP the hub connects to the endpoints that its configuration allows, and
                  omits those that do not respond from DNS answers. Use None for UDP services.
                enum:
                - TCP
                - None
                type: string
              proxy:
                description: |-
                  Proxy puts a TCP proxy behind the clusterServices, so that connections to a former primary end at once. The
                  database then sees the proxy's address instead of the client's.
                properties:
                  image:
                    default: docker.io/library/haproxy:3.0
                    description: Image has HAProxy 2.6 or later with Lua. Changing
                      it replaces the pods, which closes their connections.
                    maxLength: 512
                    minLength: 1
                    type: string
                  imagePullSecrets:
                    description: ImagePullSecrets names Secrets in the GlobalService's
                      namespace in each cluster.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  mode:
                    default: Shared
                    description: |-
                      Mode is Shared for two pods in each cluster, or PerNode for one pod on each node. With PerNode and Kubernetes 1.34 or
                      later, clients use their own node's pod, so the loss of another node does not affect their connections.
                    enum:
                    - Shared
                    - PerNode
                    type: string
                  pooler:
                    description: |-
                      Pooler puts a PgBouncer in front of the primary of a PostgreSQL. Planned moves then delay transactions instead of
                      failing them. Adding, changing or removing it replaces the pods, which closes their connections.
                    properties:
                      drainSeconds:
                        default: 3
                        description: |-
                          DrainSeconds is how long a planned move waits until all poolers have paused and their open transactions have ended.
                          That time counts towards the move's pause limit.
                        format: int32
                        maximum: 30
                        minimum: 1
                        type: integer
                      image:
                        default: ghcr.io/cloudnative-pg/pgbouncer:1.24.1
                        description: Image has pgbouncer 1.21 or later on its PATH.
                        maxLength: 512
                        minLength: 1
                        type: string
                      onDrainTimeout:
                        default: Abort
                        description: OnDrainTimeout is Abort to cancel the move after
                          drainSeconds, or Continue to let the remaining transactions
                          fail.
                        enum:
                        - Abort
                        - Continue
                        type: string
                      poolSize:
                        default: 20
                        description: PoolSize limits each pod's connections to the
                          primary, for each pair of user and database.
                        format: int32
                        maximum: 1000
                        minimum: 1
                        type: integer
                      secretName:
                        description: |-
                          SecretName names a Secret in the GlobalService's namespace in each cluster. Its key userlist.txt is PgBouncer's auth_file,
                          tls.crt and tls.key are the certificate that clients see, and database-ca.crt is the CA of the database.
                        maxLength: 253
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                        type: string
                      serverTLS:
                        default: VerifyCA
                        description: ServerTLS is VerifyCA, or Require to encrypt
                          without checking the database's certificate. Require needs
                          no database-ca.crt.
                        enum:
                        - VerifyCA
                        - Require
                        type: string
                    required:
                    - secretName
                    type: object
                  port:
                    default: 5432
                    description: |-
                      Port is where the pods accept connections to the primary. Use the port of the database's container. The pods also
                      use the next two ports, for reads and for health checks.
                    format: int32
                    maximum: 65533
                    minimum: 1024
                    type: integer
                  portName:
                    description: PortName is the name of that port in the database's
                      container, if it has one.
                    maxLength: 15
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: a pooler also uses the third port after port, so port must
                    be at most 65532
                  rule: '!has(self.pooler) || self.port <= 65532'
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
              clusters:
                description: Clusters holds the last report of each cluster that receives
                  Services or routes.
                items:
                  description: ClusterRoute is an agent's report on a route.
                  properties:
                    addresses:
                      description: Addresses are the IP:PORT pairs at which other
                        clusters reach this cluster's backend.
                      items:
                        type: string
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    backendReady:
                      description: BackendReady is true if the cluster's backend has
                        a ready pod.
                      type: boolean
                    cluster:
                      description: Cluster is the reporting cluster.
                      type: string
                    epoch:
                      description: Epoch is the status.epoch that this report is about.
                      format: int64
                      type: integer
                    gatewayPods:
                      description: GatewayPods is the number of gateway pods that
                        receive requests.
                      format: int32
                      type: integer
                    keysVersion:
                      description: KeysVersion is the status.keys.version that this
                        report is about.
                      format: int64
                      type: integer
                    limits:
                      description: Limits shows what spec.http.limits amounts to in
                        this cluster. An agent that does not support limits omits
                        it.
                      properties:
                        concurrentRequests:
                          description: ConcurrentRequests is the limit of each gateway
                            pod.
                          format: int64
                          type: integer
                        readyPods:
                          description: ReadyPods is the number of backend pods from
                            which the limits were computed.
                          format: int32
                          type: integer
                        requestsPerSecond:
                          description: RequestsPerSecond is the limit of each gateway
                            pod.
                          format: int64
                          type: integer
                      required:
                      - readyPods
                      type: object
                    message:
                      description: Message says what is wrong and how to fix it.
                      type: string
                    observedGeneration:
                      description: ObservedGeneration is the metadata.generation that
                        this report is about.
                      format: int64
                      type: integer
                    provenPods:
                      description: ProvenPods is the number of those pods that were
                        seen to serve the route.
                      format: int32
                      type: integer
                    proxy:
                      description: Proxy is the state of spec.proxy. An agent that
                        does not support proxies omits it.
                      properties:
                        message:
                          description: Message says what is wrong with the proxy,
                            and is empty if nothing is.
                          type: string
                        pods:
                          description: Pods is the number of the proxy's pods.
                          format: int32
                          type: integer
                        pooler:
                          description: Pooler is the state of spec.proxy.pooler. An
                            agent that does not support poolers omits it.
                          properties:
                            message:
                              description: Message says why a pod has not paused yet.
                              type: string
                            pausedFor:
                              description: PausedFor repeats status.poolerPause once
                                every ready pod has paused, and has no open transaction.
                              type: string
                          type: object
                        readyPods:
                          description: ReadyPods is the number of pods that receive
                            connections. While it is 0, the Services connect directly
                            to the database.
                          format: int32
                          type: integer
                      required:
                      - pods
                      - readyPods
                      type: object
                    reason:
                      description: Reason is a CamelCase identifier that explains
                        a state other than Proven.
                      type: string
                    state:
                      description: |-
                        State is Proven when every gateway pod was seen to serve the route, or the Services have their endpoints. It is
                        Failed if the cluster lacks something that the route needs, and Pending otherwise.
                      type: string
                    suspended:
                      description: Suspended is the status.suspended that this report
                        is about.
                      type: boolean
                    targets:
                      description: Targets says where the traffic that enters this
                        cluster goes now.
                      items:
                        description: RouteTarget says where one class of traffic goes,
                          and why.
                        properties:
                          destinations:
                            description: Destinations share the traffic. If there
                              are none, clients are refused.
                            items:
                              description: RouteDestination is a cluster that receives
                                traffic.
                              properties:
                                cluster:
                                  description: Cluster is the cluster's name.
                                  type: string
                                weight:
                                  description: Weight is the cluster's share, relative
                                    to the other destinations.
                                  format: int32
                                  type: integer
                              required:
                              - cluster
                              - weight
                              type: object
                            maxItems: 64
                            type: array
                            x-kubernetes-list-type: atomic
                          match:
                            description: 'Match describes the traffic: "default",
                              "read", or a rule such as "header x-beta=true".'
                            type: string
                          reason:
                            description: Reason is Active, Weighted, Nearest, Rule,
                              WithinLag, LagUnknown, Suspended, Shed or NoDestination.
                            type: string
                        required:
                        - match
                        - reason
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - cluster
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-map-keys:
                - cluster
                x-kubernetes-list-type: map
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
              cutOff:
                description: |-
                  CutOff lists the endpoints that accept connections from the hub, but not from the client probers of hub.yaml.
                  Those of active clusters are also listed in silent.
                items:
                  description: CutOffEndpoint is a working endpoint that clients cannot
                    reach.
                  properties:
                    endpoint:
                      description: Endpoint is its ADDRESS:PORT.
                      maxLength: 53
                      type: string
                    since:
                      description: Since is when the first of the failed probes began.
                      format: date-time
                      type: string
                  required:
                  - endpoint
                  - since
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              epoch:
                description: Epoch is the version of the route. A route with an older
                  epoch is rejected.
                format: int64
                type: integer
              formerSources:
                description: |-
                  FormerSources is set from a change of a binlog feed's source until the new source has all that the consumers have
                  read. A failover in that time stops the feed, unless it keeps what those replicas have.
                properties:
                  clusters:
                    description: Clusters are the clusters of those replicas.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  disconnectedAt:
                    description: |-
                      DisconnectedAt is the time by which every proxy has closed its connections to them. It is not set while a cluster has
                      not confirmed the route.
                    format: date-time
                    type: string
                required:
                - clusters
                type: object
              keys:
                description: Keys is set for the GlobalService of a cell. It selects
                  the requests that the cell receives from its KeySpace's host.
                properties:
                  cell:
                    description: Cell is the cell's name. A request with this name
                      in its Tripod-Cell header goes to the cell, whatever its key.
                    type: string
                  cookie:
                    description: Cookie is the name of the cookie that contains the
                      key.
                    maxLength: 128
                    pattern: ^[-A-Za-z0-9_.]+$
                    type: string
                  excludedKeys:
                    description: ExcludedKeys are the pinned keys that would fall
                      into the cell's slots, but belong to another cell.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  header:
                    description: Header is the name of the request header that contains
                      the key.
                    maxLength: 128
                    pattern: ^[-A-Za-z0-9_.]+$
                    type: string
                  host:
                    description: Host is the host that all cells share.
                    type: string
                  keySpace:
                    description: KeySpace is the name of the KeySpace.
                    type: string
                  modulus:
                    description: Modulus is the number of slots. It is 0 if gateways
                      cannot compute a key's slot.
                    format: int32
                    type: integer
                  pathPrefix:
                    description: PathPrefix, such as /accounts/, precedes the path
                      segment that contains the key.
                    maxLength: 128
                    pattern: ^/([-A-Za-z0-9_.]+/)*$
                    type: string
                  pinnedKeys:
                    description: PinnedKeys are the pinned keys that the cell owns.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  slots:
                    description: Slots are the cell's slots, without those of pinned
                      keys.
                    type: string
                  version:
                    description: Version increases whenever another of these fields
                      changes.
                    format: int64
                    type: integer
                required:
                - cell
                - host
                - keySpace
                type: object
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              poolerPause:
                description: PoolerPause is the UID of the planned move for which
                  the poolers hold new transactions, or is empty.
                maxLength: 64
                type: string
              silent:
                description: Silent lists the endpoints that do not respond to the
                  hub's probes, as ADDRESS:PORT.
                items:
                  maxLength: 53
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              sites:
                description: Sites holds the hub's assessment of each cluster that
                  receives Services or routes.
                items:
                  description: RouteSite is the hub's assessment of one cluster of
                    a route.
                  properties:
                    center:
                      description: Center is the cluster's data center.
                      type: string
                    cluster:
                      description: Cluster is the cluster's name.
                      type: string
                    lost:
                      description: Lost is true if the hub considers the cluster lost.
                        Nothing waits for a lost cluster to apply a route.
                      type: boolean
                    readable:
                      description: Readable is true if the cluster has the primary,
                        or a replica within maxLagSeconds.
                      type: boolean
                    region:
                      description: Region is the cluster's region.
                      type: string
                  required:
                  - cluster
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-map-keys:
                - cluster
                x-kubernetes-list-type: map
              suspended:
                description: |-
                  Suspended is true from the moment that the active cluster loses the primary role until the route points to the new
                  primary. Services and gateways refuse new clients meanwhile, so that none stays connected to a standby.
                type: boolean
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: clusters.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: Cluster
    listKind: ClusterList
    plural: clusters
    shortNames:
    - tcl
    singular: cluster
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.region
      name: Region
      type: string
    - jsonPath: .spec.center
      name: Center
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Leased")].status
      name: Leased
      type: string
    - jsonPath: .spec.hold.reason
      name: Hold
      priority: 1
      type: string
    - jsonPath: .status.kubernetes.version
      name: Version
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Cluster is a Kubernetes cluster that is registered with the hub.
          It belongs to one center (data center).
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
            description: Spec is the desired state of the Cluster.
            properties:
              access:
                default:
                  mode: Tunnel
                description: Access says how the gateway reaches the cluster's API
                  server.
                properties:
                  caBundle:
                    description: CABundle holds the PEM certificates that verify the
                      API server, for mode Direct.
                    format: byte
                    type: string
                  mode:
                    default: Tunnel
                    description: Mode is Tunnel to go through the agent's connection,
                      or Direct for the hub to connect to the API server itself.
                    enum:
                    - Tunnel
                    - Direct
                    type: string
                  server:
                    description: Server is the API server's URL, for mode Direct.
                    maxLength: 512
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'mode Direct requires server: https://HOST:PORT'
                  rule: self.mode == 'Tunnel' || (has(self.server) && self.server.startsWith('https://'))
              admission:
                default: Pending
                description: |-
                  Admission is Pending until an operator accepts the cluster. A join token issued for this cluster name accepts it
                  automatically.
                enum:
                - Pending
                - Accepted
                type: string
              agentAddress:
                description: |-
                  AgentAddress is the HOST:PORT at which the agents of other clusters reach this cluster's agent. Failsafe mode
                  uses these connections to keep primaries running while the hub is unreachable. The default is the discovered
                  addresses in status.agent.addresses.
                maxLength: 260
                pattern: ^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]+):[0-9]{1,5}$
                type: string
              center:
                description: 'Center is the cluster''s data center: a failure domain
                  with its own power and network.'
                maxLength: 63
                minLength: 1
                type: string
              hold:
                description: |-
                  Hold prevents the cluster from taking over primaries until the hold is removed or expires. The cluster is not a
                  target of automatic failovers or of failbacks, and any other move to it requires an approval.
                properties:
                  reason:
                    description: Reason explains the hold to other operators.
                    maxLength: 1024
                    type: string
                  until:
                    description: Until is when the hold expires. Without it, the hold
                      lasts until it is removed.
                    format: date-time
                    type: string
                type: object
              nodeIsolation:
                description: NodeIsolation lets the agent cordon faulty nodes and
                  replace their stateless pods, in all namespaces.
                properties:
                  atMostPercent:
                    default: 25
                    description: AtMostPercent limits the share of nodes that are
                      isolated at the same time. One node is always allowed.
                    format: int32
                    maximum: 50
                    minimum: 1
                    type: integer
                  conditions:
                    default:
                    - KernelDeadlock
                    - ReadonlyFilesystem
                    description: Conditions lists the node conditions that make a
                      node faulty. An unreachable node is always faulty.
                    items:
                      description: NodeProblem is the type of a node condition that
                        is True while the node has a problem, such as KernelDeadlock.
                      maxLength: 128
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: 'Ready is True on healthy nodes: name a condition
                          that reports a problem'
                        rule: self != 'Ready'
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  unreachableSeconds:
                    default: 4
                    description: UnreachableSeconds is how long a node must fail the
                      agent's probes. Its Lease must be overdue as well.
                    format: int32
                    maximum: 600
                    minimum: 2
                    type: integer
                type: object
              region:
                description: Region is the region that contains the center.
                maxLength: 63
                minLength: 1
                type: string
              storageClasses:
                description: |-
                  StorageClasses maps fleet-wide storage class names to this cluster's storage classes, for placements, standby
                  applications and restores. A class that is not mapped keeps its name.
                items:
                  description: StorageClassMapping maps a fleet-wide storage class
                    name to a StorageClass in one cluster.
                  properties:
                    local:
                      description: Local is the StorageClass in this cluster.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    name:
                      description: |-
                        Name is the fleet-wide name that templates use, such as fast. Each cluster maps it to its own equivalent
                        StorageClass.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                  required:
                  - local
                  - name
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              taints:
                description: Taints exclude the cluster from placements.
                items:
                  description: ClusterTaint excludes a cluster from placements.
                  properties:
                    effect:
                      description: |-
                        Effect is NoPlacement to exclude the cluster from new placements, or Evacuate to also delete the objects already
                        placed there.
                      enum:
                      - NoPlacement
                      - Evacuate
                      type: string
                    key:
                      description: Key identifies the taint in the status messages
                        of Placements.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - effect
                  - key
                  type: object
                maxItems: 32
                type: array
            required:
            - center
            - region
            type: object
          status:
            description: Status is the observed state of the Cluster.
            properties:
              agent:
                description: |-
                  Agent describes the network between this cluster's agent and the agents of
                  other clusters. It is absent while the agent is too old to report it.
                properties:
                  addresses:
                    description: |-
                      Addresses are the HOST:PORT candidates that the agent found for itself, from its
                      Service and the cluster's nodes. spec.agentAddress overrides them.
                    items:
                      maxLength: 260
                      type: string
                    maxItems: 8
                    type: array
                    x-kubernetes-list-type: atomic
                  features:
                    description: Features lists the optional capabilities of the agent's
                      version, such as PodUpdates.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  peers:
                    description: Peers are the results of this agent's probes of the
                      clusters that share a Dataset with it.
                    items:
                      description: AgentPeer is the result of a mutually authenticated
                        probe of another cluster's agent.
                      properties:
                        cluster:
                          description: Cluster is the cluster whose agent was probed.
                          maxLength: 63
                          type: string
                        error:
                          description: Error says why the probe fails. It is empty
                            while the probe succeeds.
                          maxLength: 256
                          type: string
                      required:
                      - cluster
                      type: object
                    maxItems: 1024
                    type: array
                    x-kubernetes-list-map-keys:
                    - cluster
                    x-kubernetes-list-type: map
                type: object
              buriedRevision:
                description: |-
                  BuriedRevision is the revision of the latest tombstone that the cluster has applied. The hub never sends the
                  cluster a desired state that is older.
                format: int64
                type: integer
              capacity:
                description: Capacity says whether the pods that an outage elsewhere
                  would bring fit on the nodes. It is absent if no outage would bring
                  any.
                properties:
                  applications:
                    description: Applications has each affected Application's worst
                      result, worst first.
                    items:
                      description: ApplicationCapacity is the result for an Application's
                        pods, which compete with all other pods of the same outage.
                      properties:
                        loss:
                          description: Loss names the outage as cluster/NAME, center/NAME
                            or region/NAME.
                          maxLength: 261
                          type: string
                        message:
                          description: Message names a workload that may not start,
                            and the cause.
                          maxLength: 1024
                          type: string
                        name:
                          description: Name is the Application's NAMESPACE/NAME.
                          maxLength: 317
                          type: string
                        verdict:
                          description: Verdict is Fits, Unproven, Unknown or DoesNotFit.
                          enum:
                          - Fits
                          - Unproven
                          - Unknown
                          - DoesNotFit
                          type: string
                      required:
                      - loss
                      - name
                      - verdict
                      type: object
                    maxItems: 2048
                    type: array
                    x-kubernetes-list-type: atomic
                  losses:
                    description: Losses has one result for each outage that would
                      bring pods to the cluster, worst first.
                    items:
                      description: LossCapacity is the result for all pods that one
                        outage would bring.
                      properties:
                        freed:
                          description: Freed is what the Placements with spec.whileCenterLost
                            would stop. The cluster needs that much less spare capacity.
                          properties:
                            pods:
                              description: Pods counts them.
                              format: int32
                              type: integer
                            requests:
                              description: Requests is the sum of their CPU and memory
                                requests.
                              properties:
                                cpu:
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  description: CPU is a number of processors, such
                                    as 500m.
                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                  x-kubernetes-int-or-string: true
                                memory:
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  description: Memory is a number of bytes, such as
                                    2Gi.
                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                  x-kubernetes-int-or-string: true
                              type: object
                          required:
                          - pods
                          - requests
                          type: object
                        loss:
                          description: Loss names the outage as cluster/NAME, center/NAME
                            or region/NAME.
                          maxLength: 261
                          type: string
                        message:
                          description: Message names a workload that may not start,
                            and the cause.
                          maxLength: 1024
                          type: string
                        pods:
                          description: Pods counts the additional pods.
                          format: int32
                          type: integer
                        verdict:
                          description: Verdict is Fits, Unproven, Unknown or DoesNotFit.
                          enum:
                          - Fits
                          - Unproven
                          - Unknown
                          - DoesNotFit
                          type: string
                      required:
                      - loss
                      - pods
                      - verdict
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              conditions:
                description: Conditions are Ready, Leased, Observable, Connected,
                  Maintenance, RegionEvacuated and SurvivesRegionLoss.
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
              kubernetes:
                description: Kubernetes summarizes the cluster's version, nodes and
                  capacity.
                properties:
                  allocatable:
                    description: Allocatable is the total CPU and memory that the
                      nodes offer to pods.
                    properties:
                      cpu:
                        anyOf:
                        - type: integer
                        - type: string
                        description: CPU is a number of processors, such as 500m.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                      memory:
                        anyOf:
                        - type: integer
                        - type: string
                        description: Memory is a number of bytes, such as 2Gi.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    type: object
                  crowded:
                    description: Crowded lists the namespaces with pods that cannot
                      be scheduled for lack of capacity.
                    items:
                      type: string
                    type: array
                  customKinds:
                    description: CustomKinds lists the custom resource kinds that
                      the cluster serves, as KIND.GROUP.
                    items:
                      type: string
                    type: array
                  missingImages:
                    description: MissingImages lists the images that pods fail to
                      pull.
                    items:
                      type: string
                    type: array
                  nodes:
                    description: Nodes counts the cluster's nodes.
                    format: int32
                    type: integer
                  readyNodes:
                    description: ReadyNodes counts the nodes that are Ready.
                    format: int32
                    type: integer
                  requested:
                    description: Requested is the total CPU and memory that pods request.
                    properties:
                      cpu:
                        anyOf:
                        - type: integer
                        - type: string
                        description: CPU is a number of processors, such as 500m.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                      memory:
                        anyOf:
                        - type: integer
                        - type: string
                        description: Memory is a number of bytes, such as 2Gi.
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    type: object
                  storageClasses:
                    description: StorageClasses lists the cluster's storage classes.
                    items:
                      type: string
                    type: array
                  version:
                    description: Version is the Kubernetes version of the cluster's
                      API server.
                    type: string
                required:
                - nodes
                - readyNodes
                type: object
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              regionRisks:
                description: RegionRisks lists up to 50 reasons why the condition
                  SurvivesRegionLoss is False.
                items:
                  description: RegionRisk is something that would not survive the
                    loss of a region, or would delay the recovery.
                  properties:
                    check:
                      description: Check is OperatorKeys, HubMember, Replica, Lag,
                        OnlyInRegion, Hook, or the name of a preflight check such
                        as Capacity.
                      type: string
                    command:
                      description: Command resolves the finding, or shows more about
                        it.
                      type: string
                    message:
                      description: Message describes the object's state.
                      type: string
                    object:
                      description: Object is the kind and the name, such as "Dataset
                        pay/ledger-db".
                      type: string
                  required:
                  - check
                  - message
                  - object
                  type: object
                type: array
              vantages:
                description: Vantages shows each hub member's connection to the cluster.
                items:
                  description: Vantage is one hub member's view of a cluster's liveness.
                  properties:
                    center:
                      description: Center is where the hub member runs.
                      type: string
                    connected:
                      description: Connected is true while the hub member receives
                        heartbeats from the cluster's agent.
                      type: boolean
                    lastHeard:
                      description: LastHeard is the time of the last heartbeat. It
                        is informational, because the hub decides by monotonic time.
                      format: date-time
                      type: string
                    member:
                      description: Member is the hub member's name.
                      type: string
                  required:
                  - center
                  - member
                  type: object
                type: array
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'a cluster name must be a DNS label: at most 63 lower-case letters,
            digits and ''-'''
          rule: self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$') && size(self.metadata.name)
            <= 63
        - message: '''hub'' and ''fleet'' are reserved for gateway routes: choose
            another cluster name'
          rule: '!(self.metadata.name in [''hub'',''fleet''])'
    served: true
    storage: true
    subresources:
      status: {}

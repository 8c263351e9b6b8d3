---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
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
        description: Cluster is one Kubernetes cluster in one center.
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
            description: ClusterSpec says where a cluster is and how it is reached.
            properties:
              access:
                default:
                  mode: Tunnel
                description: Access says how the gateway reaches the cluster's API
                  server.
                properties:
                  caBundle:
                    description: CABundle is PEM, for mode Direct.
                    format: byte
                    type: string
                  mode:
                    default: Tunnel
                    description: Mode Tunnel goes through the agent's session; with
                      Direct the hub dials the server.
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
                - message: 'mode Direct needs server: https://HOST:PORT'
                  rule: self.mode == 'Tunnel' || (has(self.server) && self.server.startsWith('https://'))
              admission:
                default: Pending
                description: |-
                  Admission is Pending until someone accepts the cluster. A join token
                  made for the cluster's name is such an acceptance.
                enum:
                - Pending
                - Accepted
                type: string
              agentAddress:
                description: |-
                  AgentAddress is HOST:PORT where the agents of other clusters reach this
                  cluster's agent, for the pledges that keep a primary while the hub is gone.
                  If it is empty, they use the discovered addresses in status.agent.addresses.
                maxLength: 260
                pattern: ^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]+):[0-9]{1,5}$
                type: string
              center:
                description: Center is the failure domain with its own power and network.
                maxLength: 63
                minLength: 1
                type: string
              hold:
                description: |-
                  Hold keeps the primary role away from the cluster until a person clears
                  it or its time has passed: the cluster is no automatic target and no
                  target of a failback, and another move to it needs an approval.
                properties:
                  reason:
                    description: Reason is for the people who ask why.
                    maxLength: 1024
                    type: string
                  until:
                    description: Until is when the hold ends by itself; never, if
                      it is absent.
                    format: date-time
                    type: string
                type: object
              region:
                description: Region holds the center.
                maxLength: 63
                minLength: 1
                type: string
              storageClasses:
                description: |-
                  StorageClasses says which of the cluster's storage classes serve the classes of the fleet,
                  for placements, standby applications and restores. A class that is not mapped keeps its name.
                items:
                  description: StorageClassMapping says which of a cluster's storage
                    classes serves a class of the fleet.
                  properties:
                    local:
                      description: Local is the StorageClass in this cluster.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                      type: string
                    name:
                      description: |-
                        Name is the class of the fleet, such as fast. Templates name it, and clusters that
                        map the same name serve the same purpose with their classes.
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
                description: Taints keep placements away.
                items:
                  description: ClusterTaint keeps placements away from a cluster.
                  properties:
                    effect:
                      description: Effect NoPlacement keeps new placements away; Evacuate
                        also removes what was placed.
                      enum:
                      - NoPlacement
                      - Evacuate
                      type: string
                    key:
                      description: Key names the taint in the placements' messages.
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
            description: ClusterStatus is what the hub knows of a cluster.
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
                  BuriedRevision is the revision of the latest tombstone carried out there.
                  What the cluster is told to run is never of an older state.
                format: int64
                type: integer
              conditions:
                description: Conditions are Ready, Leased, Observable and Connected.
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
                description: KubernetesStatus sums up a cluster's nodes. Quantities
                  are cpu and memory.
                properties:
                  allocatable:
                    description: Allocatable is what the nodes offer to pods.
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
                    description: Crowded are the namespaces with pods for which there
                      is no room.
                    items:
                      type: string
                    type: array
                  customKinds:
                    description: |-
                      CustomKinds are the kinds served that are not Kubernetes' own, as
                      KIND.GROUP.
                    items:
                      type: string
                    type: array
                  missingImages:
                    description: MissingImages are those that pods wait for in vain.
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
                    description: Requested is what pods request of the nodes.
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
                    description: StorageClasses are those that claims can name.
                    items:
                      type: string
                    type: array
                  version:
                    description: Version is that of the cluster's API server.
                    type: string
                required:
                - nodes
                - readyNodes
                type: object
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status answers.
                format: int64
                type: integer
              vantages:
                description: Vantages are the hub members that hear the cluster.
                items:
                  description: Vantage is one hub member's view of a cluster's liveness.
                  properties:
                    center:
                      description: Center is where the hub member runs.
                      type: string
                    connected:
                      description: Connected is true while the hub member hears the
                        cluster's agent.
                      type: boolean
                    lastHeard:
                      description: LastHeard is for people; decisions use monotonic
                        time.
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
        - message: 'a cluster''s name is a DNS label: lower-case letters, digits and
            ''-'', 63 characters at most'
          rule: self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$') && size(self.metadata.name)
            <= 63
        - message: '''hub'' and ''fleet'' name routes of the gateway: choose another
            cluster name'
          rule: '!(self.metadata.name in [''hub'',''fleet''])'
    served: true
    storage: true
    subresources:
      status: {}

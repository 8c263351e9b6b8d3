---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: placements.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: Placement
    listKind: PlacementList
    plural: placements
    shortNames:
    - pl
    singular: placement
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.replicas.strategy
      name: Strategy
      type: string
    - jsonPath: .status.conditions[?(@.type=="Scheduled")].status
      name: Scheduled
      type: string
    - jsonPath: .status.conditions[?(@.type=="Applied")].status
      name: Applied
      type: string
    - jsonPath: .status.conditions[?(@.type=="Healthy")].status
      name: Healthy
      type: string
    - jsonPath: .status.clusterNames
      name: Clusters
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Placement says which templates of its namespace run in which
          clusters.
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
            description: Spec selects templates and clusters.
            properties:
              clusters:
                description: |-
                  Clusters select the candidates; empty selects every accepted cluster that the
                  placement's author may use.
                properties:
                  centers:
                    description: Centers selects the clusters in any of these centers.
                    items:
                      type: string
                    maxItems: 64
                    type: array
                  labelSelector:
                    description: LabelSelector selects clusters by their labels.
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
                  names:
                    description: Names selects these clusters.
                    items:
                      type: string
                    maxItems: 256
                    type: array
                  regions:
                    description: Regions selects the clusters in any of these regions.
                    items:
                      type: string
                    maxItems: 64
                    type: array
                type: object
              overrides:
                description: Overrides change what some clusters get, in their order.
                items:
                  description: Override changes what some clusters get.
                  properties:
                    clusters:
                      description: Clusters selects the clusters that get the patched
                        objects.
                      properties:
                        centers:
                          description: Centers selects the clusters in any of these
                            centers.
                          items:
                            type: string
                          maxItems: 64
                          type: array
                        labelSelector:
                          description: LabelSelector selects clusters by their labels.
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
                        names:
                          description: Names selects these clusters.
                          items:
                            type: string
                          maxItems: 256
                          type: array
                        regions:
                          description: Regions selects the clusters in any of these
                            regions.
                          items:
                            type: string
                          maxItems: 64
                          type: array
                      type: object
                    patches:
                      description: Patches are applied in their order.
                      items:
                        description: OverridePatch is an RFC 6902 patch of one selected
                          template.
                        properties:
                          jsonPatch:
                            description: JSONPatch is a patch by RFC 6902.
                            items:
                              description: JSONPatchOperation is one operation of
                                RFC 6902.
                              properties:
                                from:
                                  description: From is the source of a move or a copy.
                                  maxLength: 1024
                                  type: string
                                op:
                                  description: Op is the operation.
                                  enum:
                                  - add
                                  - remove
                                  - replace
                                  - move
                                  - copy
                                  - test
                                  type: string
                                path:
                                  description: Path is a JSON pointer to the field.
                                  maxLength: 1024
                                  type: string
                                value:
                                  description: Value is for add, replace and test.
                                  x-kubernetes-preserve-unknown-fields: true
                              required:
                              - op
                              - path
                              type: object
                            maxItems: 64
                            minItems: 1
                            type: array
                          kind:
                            description: Kind is that of the templates to patch.
                            maxLength: 63
                            type: string
                          name:
                            description: Name is empty for every selected template
                              of the kind.
                            maxLength: 253
                            type: string
                        required:
                        - jsonPatch
                        - kind
                        type: object
                      maxItems: 64
                      minItems: 1
                      type: array
                  required:
                  - clusters
                  - patches
                  type: object
                maxItems: 64
                type: array
              replicas:
                description: Replicas says how many replicas run in each cluster.
                properties:
                  by:
                    default: Weight
                    description: By is for Divide.
                    enum:
                    - Weight
                    - FreeCapacity
                    type: string
                  strategy:
                    default: Duplicate
                    description: Strategy Duplicate runs the template's replicas in
                      every cluster, Divide shares them out.
                    enum:
                    - Duplicate
                    - Divide
                    type: string
                  survive:
                    description: |-
                      Survive asks that the declared replicas still run after the loss of
                      any that many centers.
                    format: int32
                    maximum: 2
                    minimum: 0
                    type: integer
                  weights:
                    additionalProperties:
                      format: int32
                      type: integer
                    description: 'Weights by cluster name, for By: Weight; a cluster
                      not named weighs 1.'
                    maxProperties: 256
                    type: object
                type: object
              resources:
                description: |-
                  Resources select the templates, in the placement's namespace or in none. Objects without a
                  namespace take the verb place.
                items:
                  description: ResourceSelector selects templates by name or by label.
                  properties:
                    apiVersion:
                      description: APIVersion is that of the templates, such as apps/v1.
                      maxLength: 253
                      minLength: 1
                      type: string
                    kind:
                      description: Kind is that of the templates.
                      maxLength: 63
                      minLength: 1
                      type: string
                    labelSelector:
                      description: LabelSelector selects templates by their labels;
                        {} selects all of the kind.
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
                    name:
                      description: Name selects one template.
                      maxLength: 253
                      type: string
                  required:
                  - apiVersion
                  - kind
                  type: object
                  x-kubernetes-validations:
                  - message: give either name or labelSelector
                    rule: has(self.name) != has(self.labelSelector)
                maxItems: 512
                minItems: 1
                type: array
              spread:
                description: Spread bounds how many regions, centers and clusters
                  are used.
                items:
                  description: SpreadConstraint bounds the number of domains used.
                  properties:
                    max:
                      description: Max is how many domains are used at most.
                      format: int32
                      minimum: 1
                      type: integer
                    min:
                      description: Min is how many domains are used at least.
                      format: int32
                      minimum: 1
                      type: integer
                    over:
                      description: Over is the kind of failure domain.
                      enum:
                      - Region
                      - Center
                      - Cluster
                      type: string
                  required:
                  - over
                  type: object
                  x-kubernetes-validations:
                  - message: min must not exceed max
                    rule: '!has(self.max) || !has(self.min) || self.min <= self.max'
                maxItems: 4
                type: array
              whenLost:
                default: Keep
                description: |-
                  WhenLost says what happens to a lost cluster's share. Nothing is ever
                  deleted on the lost side.
                enum:
                - Keep
                - Move
                type: string
              whenRemoved:
                default: KeepData
                description: |-
                  WhenRemoved says what becomes of the objects in a cluster when this placement
                  no longer places them there: it or a template was deleted, or the cluster is no
                  longer selected. Another placement that selects the template goes on with them.

                  KeepData, the default, deletes them, but for claims, volumes and CRDs, for what was
                  in the cluster before and was adopted, and for what is marked to be kept by the
                  annotation tripod.dev/when-removed=Keep, helm.sh/resource-policy=keep or their
                  like. KeepAll leaves everything as it runs. DeleteAll deletes data, too, and spares
                  only what is marked to be kept. What stays is listed in status.leftBehind, and a
                  placement that selects its template again goes on with it.
                enum:
                - KeepData
                - KeepAll
                - DeleteAll
                type: string
            required:
            - resources
            type: object
          status:
            description: Status is what was decided, and what became of it.
            properties:
              basis:
                description: Basis is absent in a decision of a hub that knows no
                  PlacementSlices.
                properties:
                  generation:
                    description: Generation is that of the spec which was decided.
                    format: int64
                    type: integer
                  policy:
                    description: Policy is a digest of its overrides and whenRemoved.
                    type: string
                  since:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: |-
                      Since has, for each cluster with a share, the revision at which the cluster got it or
                      Policy changed.
                    type: object
                required:
                - generation
                - policy
                type: object
              clusterNames:
                description: ClusterNames are those of Decisions in one line, for
                  tables.
                type: string
              clusters:
                description: Clusters counts what each cluster has reported.
                items:
                  description: PlacementClusterStatus counts objects in one cluster.
                  properties:
                    adopted:
                      description: Adopted counts the applied objects that were in
                        the cluster before.
                      format: int32
                      type: integer
                    applied:
                      description: Applied counts the objects that are as their templates
                        say now.
                      format: int32
                      type: integer
                    cluster:
                      description: Cluster has reported.
                      type: string
                    failures:
                      description: Failures name the first objects that are not applied
                        or not healthy.
                      items:
                        type: string
                      type: array
                    healthy:
                      description: Healthy counts the objects that do what they are
                        for.
                      format: int32
                      type: integer
                    readyPods:
                      description: ReadyPods counts the ready pods of the workloads,
                        including those that an autoscaler has added.
                      format: int32
                      type: integer
                    stuck:
                      description: Stuck counts the objects that are not applied or
                        not healthy for a cause that waiting will not remove.
                      format: int32
                      type: integer
                    updatedAt:
                      description: UpdatedAt is when these figures last changed.
                      format: date-time
                      type: string
                  required:
                  - applied
                  - cluster
                  - healthy
                  type: object
                type: array
              conditions:
                description: Conditions are Scheduled, Applied, Healthy and Available,
                  and while they hold Conflict, NamesTaken, Notice and LeftBehind.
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
              decisions:
                description: Decisions are the clusters that have a share.
                items:
                  description: |-
                    PlacementDecision gives a cluster its share. Replicas is nil where the
                    strategy leaves the template's own number.
                  properties:
                    cluster:
                      description: Cluster has the share.
                      type: string
                    replicas:
                      description: Replicas is the cluster's share of the only template
                        with replicas.
                      format: int32
                      type: integer
                    templates:
                      additionalProperties:
                        format: int32
                        type: integer
                      description: |-
                        Templates holds the shares of single templates by Kind/name, where a
                        placement selects several with replicas.
                      type: object
                  required:
                  - cluster
                  type: object
                type: array
              digest:
                description: Digest covers the versions of the templates at Revision.
                type: string
              left:
                description: |-
                  Left are clusters whose share moved away while they were lost. What
                  they hold is not deleted; taint such a cluster with effect Evacuate to have
                  it deleted.
                items:
                  type: string
                type: array
              leftBehind:
                description: |-
                  LeftBehind are objects that this placement has placed and no longer does, and
                  that were left in a cluster. One that is placed again, or deleted there, leaves the
                  list. It names 100 at most; `tripodctl left-behind` finds all.
                items:
                  description: LeftObject is an object that stayed in a cluster.
                  properties:
                    cluster:
                      description: Cluster that has the object.
                      type: string
                    object:
                      description: Object that stayed.
                      properties:
                        apiVersion:
                          description: APIVersion is the object's group and version.
                          type: string
                        kind:
                          description: Kind is the object's kind.
                          type: string
                        name:
                          description: Name is the object's name.
                          type: string
                        namespace:
                          description: Namespace is empty for an object of the whole
                            cluster.
                          type: string
                      required:
                      - apiVersion
                      - kind
                      - name
                      type: object
                    reason:
                      description: Reason is for people.
                      type: string
                  required:
                  - cluster
                  - object
                  - reason
                  type: object
                maxItems: 100
                type: array
              needs:
                description: Needs is what the templates ask of a cluster.
                properties:
                  customKinds:
                    description: CustomKinds as KIND.GROUP.
                    items:
                      type: string
                    type: array
                  images:
                    description: Images are those that pods name.
                    items:
                      type: string
                    type: array
                  shares:
                    description: Shares are the requests of each cluster's share,
                      without overrides.
                    items:
                      description: ShareRequests are what the pods of one cluster's
                        share request.
                      properties:
                        cluster:
                          description: Cluster has the share.
                          type: string
                        requests:
                          description: Requests are those of all its pods together.
                          properties:
                            cpu:
                              anyOf:
                              - type: integer
                              - type: string
                              description: CPU is a number of processors, such as
                                500m.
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
                      required:
                      - cluster
                      type: object
                    type: array
                  storageClasses:
                    description: StorageClasses that claims name.
                    items:
                      type: string
                    type: array
                type: object
              observedGeneration:
                description: ObservedGeneration is that of the spec which this status
                  speaks of.
                format: int64
                type: integer
              placed:
                description: |-
                  Placed lists templates that the decisions cover, so that the next decision knows what
                  to bury when one leaves: up to 100. More are in PlacementSlices.
                items:
                  description: |-
                    PlacedTemplate is a template that a placement covers. Its content is not decided: it goes to
                    the clusters as it changes.
                  properties:
                    apiVersion:
                      description: APIVersion is the object's group and version.
                      type: string
                    kind:
                      description: Kind is the object's kind.
                      type: string
                    name:
                      description: Name is the object's name.
                      type: string
                    namespace:
                      description: Namespace is empty for an object of the whole cluster.
                      type: string
                    replaces:
                      description: |-
                        Replaces orders the deletion of an object that an earlier template of this name has made,
                        as a tombstone would.
                      type: boolean
                    replicas:
                      description: Replicas is the template's number that the shares
                        were made from, where they are divided.
                      format: int32
                      type: integer
                    since:
                      description: |-
                        Since is the revision of the decision that took the template in, or changed its share of
                        replicas. The entry counts once status.revision has reached it.
                      format: int64
                      type: integer
                    uid:
                      description: UID is the template's.
                      type: string
                    whenRemoved:
                      description: WhenRemoved is what the template says by an annotation.
                      enum:
                      - Keep
                      - Delete
                      type: string
                  required:
                  - apiVersion
                  - kind
                  - name
                  type: object
                type: array
              rejected:
                description: Rejected says why each other cluster has none.
                items:
                  description: RejectedCluster says why a cluster gets nothing.
                  properties:
                    cluster:
                      description: Cluster has no share.
                      type: string
                    reasons:
                      description: Reasons are all that keep the cluster out.
                      items:
                        type: string
                      type: array
                  required:
                  - cluster
                  - reasons
                  type: object
                type: array
              revision:
                description: |-
                  Revision orders the decisions, in revisions of the hub's store. It grows with each change
                  of a template, too. A tombstone that came before the decision is older.
                format: int64
                type: integer
              templates:
                description: Templates counts them all.
                format: int32
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
    - jsonPath: .status.conditions[?(@.type=="Released")].reason
      name: Release
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Placement deploys templates to clusters. A template is an ordinary Kubernetes object, such as a Deployment, that is
          stored in the hub.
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
                  Clusters selects the candidate clusters. If it is empty, all accepted clusters that the Placement's author may
                  use are candidates.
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
                description: Overrides patch the objects for particular clusters.
                  They are applied in order.
                items:
                  description: Override patches the objects for particular clusters.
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
                      description: Patches are applied in order.
                      items:
                        description: OverridePatch is an RFC 6902 patch of one selected
                          template.
                        properties:
                          jsonPatch:
                            description: JSONPatch lists RFC 6902 operations.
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
                                  description: Value is the operand of add, replace
                                    and test.
                                  x-kubernetes-preserve-unknown-fields: true
                              required:
                              - op
                              - path
                              type: object
                            maxItems: 64
                            minItems: 1
                            type: array
                          kind:
                            description: Kind is the kind of the templates to patch.
                            maxLength: 63
                            type: string
                          name:
                            description: Name is the template to patch. If it is empty,
                              all selected templates of the kind are patched.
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
              release:
                description: |-
                  Release makes the Placement staged: changes of its templates and overrides reach one data center at a time, and
                  are rolled back if they are unhealthy. Without it, changes reach all clusters immediately.
                properties:
                  centerOrder:
                    description: CenterOrder lists the data centers that are updated
                      first. The others follow in alphabetical order.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  debounceSeconds:
                    default: 5
                    description: |-
                      DebounceSeconds is how long the templates must stay unchanged before the hub stores them as a revision, so that
                      one revision contains all objects of a Helm upgrade.
                    format: int32
                    maximum: 3600
                    minimum: 1
                    type: integer
                  minHealthySeconds:
                    default: 15
                    description: MinHealthySeconds is how long the updated clusters
                      must stay healthy before the next stage starts.
                    format: int32
                    maximum: 604800
                    minimum: 1
                    type: integer
                  pods:
                    description: |-
                      Pods makes the agents update the pods of Deployments and StatefulSets, so that each pod is drained before it stops.
                      A change of a ConfigMap or Secret then also replaces the pods that use it. A ReleaseOrder requires this field.
                    properties:
                      drainSeconds:
                        default: 10
                        description: |-
                          DrainSeconds is how long a pod keeps running after it has left its Services and gateways. Set it above the duration
                          of the longest request.
                        format: int32
                        maximum: 3600
                        minimum: 1
                        type: integer
                      maxSurgePercent:
                        default: 25
                        description: MaxSurgePercent limits a Deployment's additional
                          pods while its pods are replaced, rounded up. It does not
                          limit canaries.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      method:
                        default: Replace
                        description: |-
                          Method is Replace to create new pods, or InPlace to change the images of the running pods, which keep their UIDs
                          and IP addresses. InPlace refuses a revision that changes anything else in a pod or in its configuration.
                        enum:
                        - Replace
                        - InPlace
                        type: string
                      minAvailablePercent:
                        description: |-
                          MinAvailablePercent is the share of each workload's replicas in a cluster that must keep serving, rounded up. The
                          default is all replicas. For StatefulSets and in-place updates it is all but one, and at least one.
                        format: int32
                        maximum: 100
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: an in-place update adds no pods, so minAvailablePercent
                        must be below 100
                      rule: self.method != 'InPlace' || !has(self.minAvailablePercent)
                        || self.minAvailablePercent < 100
                  progressDeadlineSeconds:
                    default: 240
                    description: |-
                      ProgressDeadlineSeconds is how long the updated clusters may be unhealthy in total during one stage, including
                      their rollout. After this time, the release fails and is rolled back.
                    format: int32
                    maximum: 86400
                    minimum: 1
                    type: integer
                  trigger:
                    default: Automatic
                    description: Trigger is Automatic to release every new revision,
                      or Manual to wait for `tripodctl release start`.
                    enum:
                    - Automatic
                    - Manual
                    type: string
                  workloads:
                    description: Workloads overrides pods.minAvailablePercent for
                      single workloads.
                    items:
                      description: WorkloadUpdatePolicy replaces a setting of PodUpdatePolicy
                        for one workload.
                      properties:
                        kind:
                          description: Kind is the workload's kind.
                          enum:
                          - Deployment
                          - StatefulSet
                          type: string
                        minAvailablePercent:
                          description: MinAvailablePercent is the share of the workload's
                            replicas in a cluster that must keep serving. Zero accepts
                            downtime.
                          format: int32
                          maximum: 100
                          minimum: 0
                          type: integer
                        name:
                          description: Name is the workload's name.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - kind
                      - minAvailablePercent
                      - name
                      type: object
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - kind
                    - name
                    x-kubernetes-list-type: map
                type: object
                x-kubernetes-validations:
                - message: workloads requires pods
                  rule: '!has(self.workloads) || has(self.pods)'
              replicas:
                description: Replicas says how many replicas run in each cluster.
                properties:
                  autoscalers:
                    description: |-
                      Autoscalers is Divide to treat the bounds of each selected HorizontalPodAutoscaler as totals for the fleet, and to
                      split them between the clusters. With Duplicate, the default, every cluster gets the bounds as they are written.
                      Divide requires strategy: Divide and by: Weight.
                    enum:
                    - Duplicate
                    - Divide
                    type: string
                  by:
                    default: Weight
                    description: By says whether Divide splits the replicas by Weight
                      or by FreeCapacity.
                    enum:
                    - Weight
                    - FreeCapacity
                    type: string
                  strategy:
                    default: Duplicate
                    description: |-
                      Strategy is Duplicate to run the template's replica count in every cluster, or Divide to split it between the
                      clusters.
                    enum:
                    - Duplicate
                    - Divide
                    type: string
                  survive:
                    description: Survive is the number of centers that can be lost
                      while the declared number of replicas keeps running.
                    format: int32
                    maximum: 2
                    minimum: 0
                    type: integer
                  weights:
                    additionalProperties:
                      format: int32
                      type: integer
                    description: 'Weights maps cluster names to weights, for by: Weight.
                      The default weight is 1.'
                    maxProperties: 256
                    type: object
                type: object
              resources:
                description: |-
                  Resources selects the templates, which are in the Placement's namespace or cluster-scoped. Selecting
                  cluster-scoped objects requires the RBAC verb place.
                items:
                  description: ResourceSelector selects templates by name or by label.
                  properties:
                    apiVersion:
                      description: APIVersion is the API version of the templates,
                        such as apps/v1.
                      maxLength: 253
                      minLength: 1
                      type: string
                    kind:
                      description: Kind is the kind of the templates.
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
                  - message: set exactly one of name and labelSelector
                    rule: has(self.name) != has(self.labelSelector)
                maxItems: 512
                minItems: 1
                type: array
              spread:
                description: Spread limits how many regions, centers and clusters
                  are used.
                items:
                  description: SpreadConstraint limits the number of failure domains
                    that are used.
                  properties:
                    max:
                      description: Max is the maximum number of failure domains to
                        use.
                      format: int32
                      minimum: 1
                      type: integer
                    min:
                      description: Min is the minimum number of failure domains to
                        use.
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
                  WhenLost says what happens to the replicas of a lost cluster: Keep leaves them assigned to it, and Move reassigns
                  them to other clusters. Nothing is deleted in the lost cluster.
                enum:
                - Keep
                - Move
                type: string
              whenRemoved:
                default: KeepData
                description: |-
                  WhenRemoved says what happens to objects in a cluster when they are no longer placed there, because the Placement
                  or a template was deleted or the cluster is no longer selected. If another Placement selects the template, it
                  takes the objects over.

                  KeepData, the default, deletes the objects except for PersistentVolumeClaims, PersistentVolumes, CRDs, adopted
                  objects, and objects with an annotation such as tripod.dev/when-removed=Keep or helm.sh/resource-policy=keep.
                  KeepAll leaves everything running. DeleteAll also deletes data, and keeps only objects with such an annotation.

                  Kept objects are listed in status.leftBehind. A Placement that selects their template again takes them over.
                enum:
                - KeepData
                - KeepAll
                - DeleteAll
                type: string
              whileCenterLost:
                description: WhileCenterLost shrinks or stops the workloads in all
                  clusters while a center is lost, and restores them afterwards.
                properties:
                  centers:
                    description: Centers lists the centers whose loss counts. By default,
                      all do.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  replicasPercent:
                    description: |-
                      ReplicasPercent is the part of each workload's replicas, and of each autoscaler's bounds, that stays in a cluster.
                      The result is rounded up, so only 0 stops a workload. Jobs and CronJobs are suspended at any value.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                required:
                - replicasPercent
                type: object
            required:
            - resources
            type: object
          status:
            description: Status shows the selected clusters and the state of the objects
              in them.
            properties:
              autoscalers:
                description: Autoscalers shows the pods of up to 100 workloads that
                  a selected HorizontalPodAutoscaler scales.
                items:
                  description: AutoscalerStatus shows an autoscaled workload across
                    all clusters. Its bounds are those of the template.
                  properties:
                    clusters:
                      description: Clusters shows each cluster's bounds, without overrides,
                        and its pods.
                      items:
                        description: AutoscalerClusterStatus shows an autoscaled workload
                          in one cluster.
                        properties:
                          cluster:
                            description: Cluster is the name of the cluster.
                            type: string
                          maxReplicas:
                            description: MaxReplicas is the upper bound.
                            format: int32
                            type: integer
                          minReplicas:
                            description: MinReplicas is the lower bound.
                            format: int32
                            type: integer
                          readyReplicas:
                            description: ReadyReplicas is the number of ready pods.
                            format: int32
                            type: integer
                          replicas:
                            description: Replicas is the number of pods that the cluster's
                              autoscaler requests.
                            format: int32
                            type: integer
                          report:
                            description: Report is Current while the cluster reports
                              the counts. With Stale or Lost, they are the last known
                              counts.
                            enum:
                            - Current
                            - Stale
                            - Lost
                            type: string
                        required:
                        - cluster
                        - maxReplicas
                        - minReplicas
                        - readyReplicas
                        - replicas
                        - report
                        type: object
                      type: array
                    maxReplicas:
                      description: MaxReplicas is the upper bound.
                      format: int32
                      type: integer
                    minReplicas:
                      description: MinReplicas is the lower bound.
                      format: int32
                      type: integer
                    name:
                      description: Name is the name of the HorizontalPodAutoscaler.
                      type: string
                    readyReplicas:
                      description: ReadyReplicas is the total number of ready pods
                        in those clusters.
                      format: int32
                      type: integer
                    replicas:
                      description: Replicas is the total number of pods that the autoscalers
                        request in the clusters that are not lost.
                      format: int32
                      type: integer
                    target:
                      description: Target is the scaled workload, as Kind/name.
                      type: string
                  required:
                  - maxReplicas
                  - minReplicas
                  - name
                  - readyReplicas
                  - replicas
                  - target
                  type: object
                type: array
              basis:
                description: |-
                  Basis identifies the version of the spec from which the objects are rendered. It is absent if the decision was
                  made by a hub version without PlacementSlices.
                properties:
                  generation:
                    description: Generation is the generation of the spec that was
                      scheduled.
                    format: int64
                    type: integer
                  policy:
                    description: Policy is a digest of spec.overrides and spec.whenRemoved.
                    type: string
                  since:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: Since maps each selected cluster to the revision
                      at which it was selected or the policy digest last changed.
                    type: object
                required:
                - generation
                - policy
                type: object
              blockedReleases:
                description: |-
                  BlockedReleases is set while the condition Released has the reason ReleaseBlocked. It is NewChanges if stored
                  revisions can still be released and rolled back, and otherwise All.
                type: string
              clusterNames:
                description: ClusterNames lists the selected clusters in one line,
                  for table output.
                type: string
              clusters:
                description: Clusters holds the object counts that each cluster has
                  reported.
                items:
                  description: PlacementClusterStatus counts objects in one cluster.
                  properties:
                    adopted:
                      description: Adopted counts the applied objects that already
                        existed in the cluster.
                      format: int32
                      type: integer
                    applied:
                      description: Applied counts the objects that match their current
                        templates.
                      format: int32
                      type: integer
                    cluster:
                      description: Cluster is the name of the cluster.
                      type: string
                    failures:
                      description: Failures lists the first objects that are not applied
                        or not healthy.
                      items:
                        type: string
                      type: array
                    healthy:
                      description: Healthy counts the objects that are healthy.
                      format: int32
                      type: integer
                    omitted:
                      description: Omitted counts the placed templates that the cluster's
                        revision does not contain, during a release.
                      format: int32
                      type: integer
                    readyPods:
                      description: ReadyPods counts the ready pods of the workloads,
                        including those that an autoscaler has added.
                      format: int32
                      type: integer
                    stuck:
                      description: Stuck counts the objects that are not applied or
                        not healthy, and will not recover without intervention.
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
                description: |-
                  Conditions are Scheduled, Applied, Healthy and Available. Conflict, NamesTaken, Notice and LeftBehind are present
                  only while they apply. A staged Placement also has Released, and Reconciling or Stalled while Released is False.
                  A Placement with spec.whileCenterLost has Reduced.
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
                description: Decisions lists the selected clusters with their shares
                  of the replicas.
                items:
                  description: PlacementDecision assigns a cluster its share of the
                    replicas.
                  properties:
                    autoscalers:
                      description: |-
                        Autoscalers holds the cluster's bounds of each divided HorizontalPodAutoscaler. The replica count of its workload
                        in this decision is the lower bound.
                      items:
                        description: |-
                          AutoscalerShare is one cluster's part of a HorizontalPodAutoscaler's bounds. Both bounds are 0 in a cluster that runs
                          no pod of the workload.
                        properties:
                          fleet:
                            description: Fleet holds the template's bounds, from which
                              the share was computed.
                            properties:
                              maxReplicas:
                                description: MaxReplicas is the upper bound.
                                format: int32
                                type: integer
                              minReplicas:
                                description: MinReplicas is the lower bound.
                                format: int32
                                type: integer
                            required:
                            - maxReplicas
                            - minReplicas
                            type: object
                          maxReplicas:
                            description: MaxReplicas is the upper bound.
                            format: int32
                            type: integer
                          minReplicas:
                            description: MinReplicas is the lower bound.
                            format: int32
                            type: integer
                          name:
                            description: Name is the name of the HorizontalPodAutoscaler.
                            type: string
                          target:
                            description: Target is the scaled workload, as Kind/name.
                            type: string
                        required:
                        - fleet
                        - maxReplicas
                        - minReplicas
                        - name
                        - target
                        type: object
                      type: array
                    cluster:
                      description: Cluster is the name of the selected cluster.
                      type: string
                    reducedToPercent:
                      description: ReducedToPercent is set while spec.whileCenterLost
                        applies. The cluster then runs this part of its share.
                      format: int32
                      type: integer
                    replicas:
                      description: |-
                        Replicas is the cluster's replica count, if only one template has replicas. It is absent if the template's own
                        count applies.
                      format: int32
                      type: integer
                    templates:
                      additionalProperties:
                        format: int32
                        type: integer
                      description: Templates maps Kind/name to the cluster's replica
                        count, if several templates have replicas.
                      type: object
                  required:
                  - cluster
                  type: object
                type: array
              digest:
                description: Digest is a hash of the templates' versions at that revision.
                type: string
              images:
                description: Images shows whether the images are available and trusted.
                  It is empty unless an ImagePolicy applies.
                items:
                  description: PlacementImage is the state of one of a Placement's
                    images.
                  properties:
                    approvedDigest:
                      description: |-
                        ApprovedDigest is the digest that clusters receive under mode Enforce. A current image keeps it, even if its tag
                        moves or a later verification fails.
                      type: string
                    blocked:
                      description: Blocked is true while a policy keeps the objects
                        with this image from being deployed.
                      type: boolean
                    digest:
                      description: Digest identifies the image's manifest or index.
                      type: string
                    image:
                      description: Image is the reference in the manifests, after
                        overrides.
                      type: string
                    message:
                      description: Message says why the image is not verified.
                      type: string
                    policyDigest:
                      description: PolicyDigest identifies the requirements against
                        which the image was verified.
                      type: string
                    scanExpiresAt:
                      description: ScanExpiresAt is when the verified scan becomes
                        too old.
                      format: date-time
                      type: string
                    targets:
                      description: Targets groups the clusters that could run the
                        image by their result.
                      items:
                        description: ImageTargets lists the clusters in which an image
                          has one state.
                        properties:
                          clusters:
                            description: Clusters are sorted by name.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: set
                          message:
                            description: Message explains the state in the first of
                              the clusters.
                            type: string
                          state:
                            description: State is Available, Pulled, Pulling, Differs,
                              Missing, AtRisk, Unknown or NotChecked.
                            type: string
                          unlocated:
                            description: Unlocated lists those of the clusters whose
                              pods need a registry without the field centers.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: set
                        required:
                        - clusters
                        - state
                        type: object
                      type: array
                      x-kubernetes-list-map-keys:
                      - state
                      x-kubernetes-list-type: map
                    trust:
                      description: Trust is Verified, Rejected or Unverified. It is
                        empty if no policy requires a verification.
                      type: string
                    usage:
                      description: Usage is Current, or Stored if only an unreleased
                        or an earlier revision contains the image.
                      type: string
                  required:
                  - image
                  - usage
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - image
                x-kubernetes-list-type: map
              left:
                description: |-
                  Left lists the clusters whose replicas were reassigned while they were lost. Their objects are not deleted. To
                  delete them, taint the cluster with the effect Evacuate.
                items:
                  type: string
                type: array
              leftBehind:
                description: |-
                  LeftBehind lists up to 100 objects that are no longer placed but were kept in a cluster. An object leaves the
                  list when it is placed again or deleted. `tripodctl left-behind` lists all of them.
                items:
                  description: LeftObject is an object that was kept in a cluster
                    after it was no longer placed there.
                  properties:
                    cluster:
                      description: Cluster that has the object.
                      type: string
                    object:
                      description: Object identifies the object.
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
                          description: Namespace is the object's namespace. It is
                            empty for a cluster-scoped object.
                          type: string
                      required:
                      - apiVersion
                      - kind
                      - name
                      type: object
                    reason:
                      description: Reason explains why the object was kept.
                      type: string
                  required:
                  - cluster
                  - object
                  - reason
                  type: object
                maxItems: 100
                type: array
              needs:
                description: Needs lists what the templates require of a cluster.
                properties:
                  customKinds:
                    description: CustomKinds lists the custom resource kinds that
                      are used, as KIND.GROUP.
                    items:
                      type: string
                    type: array
                  images:
                    description: Images lists the container images that the pods use.
                    items:
                      type: string
                    type: array
                  shares:
                    description: Shares are the resource requests of each cluster's
                      share, without overrides.
                    items:
                      description: ShareRequests are what the pods of one cluster's
                        share request.
                      properties:
                        cluster:
                          description: Cluster is the name of the cluster.
                          type: string
                        requests:
                          description: Requests is the total CPU and memory that the
                            pods request.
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
                    description: StorageClasses lists the storage classes that the
                      claims use.
                    items:
                      type: string
                    type: array
                type: object
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              placed:
                description: |-
                  Placed lists up to 100 of the placed templates, so that the hub knows what to delete when one is removed.
                  PlacementSlices list the rest.
                items:
                  description: |-
                    PlacedTemplate is a template that a Placement covers. Changes to its content reach the clusters without a new
                    scheduling decision.
                  properties:
                    apiVersion:
                      description: APIVersion is the object's group and version.
                      type: string
                    bounds:
                      description: Bounds replaces the bounds of an autoscaler in
                        the revisions, so that changing them needs no release.
                      properties:
                        maxReplicas:
                          description: MaxReplicas is the upper bound.
                          format: int32
                          type: integer
                        minReplicas:
                          description: MinReplicas is the lower bound.
                          format: int32
                          type: integer
                      required:
                      - maxReplicas
                      - minReplicas
                      type: object
                    kind:
                      description: Kind is the object's kind.
                      type: string
                    name:
                      description: Name is the object's name.
                      type: string
                    namespace:
                      description: Namespace is the object's namespace. It is empty
                        for a cluster-scoped object.
                      type: string
                    replaces:
                      description: |-
                        Replaces is true if the object created from an earlier template of the same name must be deleted, as a tombstone
                        would request.
                      type: boolean
                    replicas:
                      description: Replicas is the template's replica count from which
                        the shares were computed, if replicas are divided.
                      format: int32
                      type: integer
                    replicasDefaulted:
                      description: ReplicasDefaulted is true if a staged template
                        omits its replica count, so that an autoscaler can set it.
                      type: boolean
                    scaled:
                      description: Scaled is true if the field replicas replaces the
                        replica count in the revisions, so that scaling needs no release.
                      type: boolean
                    since:
                      description: |-
                        Since is the revision of the decision that added the template or changed its share of replicas. The entry takes
                        effect once status.revision has reached it.
                      format: int64
                      type: integer
                    stagedVersion:
                      description: |-
                        StagedVersion is set if clusters get the template from their revisions in status.release. Agents receive it as
                        the template's resource version, so that they do not reject a rollback as outdated.
                      format: int64
                      type: integer
                    uid:
                      description: UID is the template's UID.
                      type: string
                    whenRemoved:
                      description: WhenRemoved is the retention that the template's
                        annotations request.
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
                description: Rejected explains why each of the other clusters was
                  not selected.
                items:
                  description: RejectedCluster explains why a cluster was not selected.
                  properties:
                    cluster:
                      description: Cluster is the name of the cluster.
                      type: string
                    reasons:
                      description: Reasons lists all reasons why the cluster was not
                        selected.
                      items:
                        type: string
                      type: array
                  required:
                  - cluster
                  - reasons
                  type: object
                type: array
              release:
                description: Release shows the revisions of a staged Placement, and
                  the progress of its release.
                properties:
                  clusters:
                    description: Clusters lists the revision that each cluster is
                      assigned.
                    items:
                      description: ClusterRevision assigns a revision to a cluster.
                      properties:
                        candidate:
                          description: Candidate is set while a ReleaseOrder runs
                            another revision in some of the cluster's pods.
                          properties:
                            canary:
                              description: Canary describes the canary pods.
                              properties:
                                header:
                                  description: |-
                                    Header sends the matching requests that reach the cluster's gateway to the canary. Without trafficPercent, the
                                    canary receives no other requests.
                                  properties:
                                    name:
                                      description: Name is the header's name, in any
                                        letter case.
                                      maxLength: 128
                                      pattern: ^[-A-Za-z0-9_.]+$
                                      type: string
                                    value:
                                      description: Value is the header's exact value.
                                      maxLength: 256
                                      pattern: ^[-A-Za-z0-9_.:/@+=]+$
                                      type: string
                                  required:
                                  - name
                                  - value
                                  type: object
                                pods:
                                  default: 1
                                  description: Pods is the minimum number of canary
                                    pods. A canary never has more pods than the workload
                                    has replicas.
                                  format: int32
                                  maximum: 1000
                                  minimum: 1
                                  type: integer
                                podsPercent:
                                  description: PodsPercent raises the number of pods
                                    to this share of the replicas. Use 100 for a blue-green
                                    release.
                                  format: int32
                                  maximum: 100
                                  minimum: 1
                                  type: integer
                                trafficPercent:
                                  description: |-
                                    TrafficPercent is the canary's share of the requests that gateways send to the cluster. The canary gets at least
                                    the same share of pods. Values from 1 to 99 need a GlobalService with the driver Gateway or Istio. At 100 the
                                    workload's Services switch to the canary too.
                                  format: int32
                                  maximum: 100
                                  minimum: 0
                                  type: integer
                              type: object
                            groupPercent:
                              description: GroupPercent is the share of each workload's
                                pods that run the revision, from 1 to 99.
                              format: int32
                              type: integer
                            revision:
                              description: Revision is the number of the revision.
                              format: int64
                              type: integer
                          required:
                          - revision
                          type: object
                        cluster:
                          description: Cluster is the name of the cluster.
                          type: string
                        revision:
                          description: Revision is the number of the revision from
                            which the cluster's objects are rendered.
                          format: int64
                          type: integer
                      required:
                      - cluster
                      - revision
                      type: object
                    type: array
                  excluded:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: |-
                      Excluded lists the objects that have run unstaged or under another Placement, as KIND.GROUP/NAME with a revision
                      number. The revisions up to that number neither restore nor delete the object.
                    type: object
                  latestRevision:
                    description: LatestRevision is the revision that most recently
                      matched the templates in the hub.
                    format: int64
                    type: integer
                  message:
                    description: Message explains the phase.
                    type: string
                  minRevision:
                    description: MinRevision is the oldest revision that can run after
                      the last migration that was a point of no return.
                    format: int64
                    type: integer
                  observedRequest:
                    description: ObservedRequest is the ID of the last request in
                      the annotation tripod.dev/release-request that the hub has handled.
                    type: string
                  order:
                    description: Order is the ReleaseOrder that assigns the revisions,
                      until it has finished.
                    properties:
                      name:
                        description: Name is the order's name.
                        type: string
                      namespace:
                        description: Namespace is the order's namespace.
                        type: string
                      uid:
                        description: UID distinguishes the order from others of the
                          same name.
                        type: string
                    required:
                    - name
                    - namespace
                    - uid
                    type: object
                  pendingRollbacks:
                    description: PendingRollbacks lists the connected clusters that
                      have not been healthy since a stopped release was rolled back.
                    items:
                      description: PendingRollback is a cluster whose rollback has
                        not been verified.
                      properties:
                        cluster:
                          description: Cluster is the name of the cluster.
                          type: string
                        message:
                          description: Message says what is not healthy.
                          type: string
                        overdue:
                          description: Overdue is true after progressDeadlineSeconds.
                          type: boolean
                      required:
                      - cluster
                      type: object
                    type: array
                  phase:
                    description: |-
                      Phase is Progressing, Paused, Succeeded, Failed or Aborted. A failed or aborted release has been rolled back.
                      It is Halted if a ReleaseOrder ended without completing or rolling back, and another order must continue.
                    type: string
                  pods:
                    description: Pods is the version of spec.release.pods that the
                      clusters receive.
                    properties:
                      drainSeconds:
                        default: 10
                        description: |-
                          DrainSeconds is how long a pod keeps running after it has left its Services and gateways. Set it above the duration
                          of the longest request.
                        format: int32
                        maximum: 3600
                        minimum: 1
                        type: integer
                      maxSurgePercent:
                        default: 25
                        description: MaxSurgePercent limits a Deployment's additional
                          pods while its pods are replaced, rounded up. It does not
                          limit canaries.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      method:
                        default: Replace
                        description: |-
                          Method is Replace to create new pods, or InPlace to change the images of the running pods, which keep their UIDs
                          and IP addresses. InPlace refuses a revision that changes anything else in a pod or in its configuration.
                        enum:
                        - Replace
                        - InPlace
                        type: string
                      minAvailablePercent:
                        description: |-
                          MinAvailablePercent is the share of each workload's replicas in a cluster that must keep serving, rounded up. The
                          default is all replicas. For StatefulSets and in-place updates it is all but one, and at least one.
                        format: int32
                        maximum: 100
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: an in-place update adds no pods, so minAvailablePercent
                        must be below 100
                      rule: self.method != 'InPlace' || !has(self.minAvailablePercent)
                        || self.minAvailablePercent < 100
                  previousRevision:
                    description: PreviousRevision is the revision that was stable
                      before stableRevision.
                    format: int64
                    type: integer
                  restoredSecrets:
                    description: RestoredSecrets names the first Secrets that the
                      last rollback has returned to earlier values.
                    items:
                      type: string
                    type: array
                  retained:
                    description: Retained lists the former revisions of which clusters
                      still have objects, in the order in which they were replaced.
                    items:
                      description: RetainedRevision keeps objects in a cluster although
                        the cluster's new revision does not contain them.
                      properties:
                        cluster:
                          description: Cluster is the name of the cluster.
                          type: string
                        revision:
                          description: Revision is the number of the former revision.
                          format: int64
                          type: integer
                        state:
                          description: |-
                            State is Serving until the new revision's workloads are healthy, and then Draining. It is Canary if only some pods
                            ran the revision.
                          type: string
                      required:
                      - cluster
                      - revision
                      - state
                      type: object
                    type: array
                  revisions:
                    description: Revisions lists the stored revisions, oldest first.
                    items:
                      description: PlacementRevision describes an immutable copy of
                        a Placement's templates and overrides.
                      properties:
                        changes:
                          description: Changes names the first objects that differ
                            from the revision that was stable at createdAt.
                          type: string
                        createdAt:
                          description: CreatedAt is when the hub stored the revision.
                          format: date-time
                          type: string
                        digest:
                          description: Digest is the SHA-256 hash of the stored revision.
                            The content is salted, so the hash reveals nothing about
                            Secrets.
                          type: string
                        number:
                          description: Number identifies the revision within the Placement.
                          format: int64
                          type: integer
                        phase:
                          description: Phase is the phase of the revision's last release,
                            or Pending if it has had none.
                          type: string
                        rejectedBy:
                          description: |-
                            RejectedBy is the approver who rejected a ReleaseOrder for this revision, or for an earlier one with the same content.
                            Only an order with the override BreakGlass can release a rejected revision.
                          type: string
                        warning:
                          description: Warning describes a change that the health
                            checks of a release cannot verify.
                          type: string
                      required:
                      - createdAt
                      - digest
                      - number
                      - phase
                      type: object
                    type: array
                  skipUnavailable:
                    description: SkipUnavailable is true if the release does not wait
                      for clusters that are disconnected or under maintenance.
                    type: boolean
                  stableRevision:
                    description: StableRevision is the revision of the last successful
                      release. A failed release is rolled back to it.
                    format: int64
                    type: integer
                  stages:
                    description: Stages lists the stages of the current or last release,
                      in order.
                    items:
                      description: ReleaseStage is a group of clusters that are updated
                        together.
                      properties:
                        clusters:
                          description: Clusters lists the clusters of the stage.
                          items:
                            type: string
                          type: array
                        name:
                          description: Name identifies the stage. The stage of a data
                            center has the name of that center.
                          type: string
                        phase:
                          description: Phase is Pending, Progressing, Succeeded, Failed,
                            Aborted, or Skipped if no cluster was available for a
                            health check.
                          type: string
                        startedAt:
                          description: StartedAt is when the stage's clusters were
                            assigned the target revision.
                          format: date-time
                          type: string
                      required:
                      - name
                      - phase
                      type: object
                    type: array
                  targetRevision:
                    description: TargetRevision is the revision of the current or
                      last release.
                    format: int64
                    type: integer
                  workloads:
                    description: Workloads is the version of spec.release.workloads
                      that the clusters receive.
                    items:
                      description: WorkloadUpdatePolicy replaces a setting of PodUpdatePolicy
                        for one workload.
                      properties:
                        kind:
                          description: Kind is the workload's kind.
                          enum:
                          - Deployment
                          - StatefulSet
                          type: string
                        minAvailablePercent:
                          description: MinAvailablePercent is the share of the workload's
                            replicas in a cluster that must keep serving. Zero accepts
                            downtime.
                          format: int32
                          maximum: 100
                          minimum: 0
                          type: integer
                        name:
                          description: Name is the workload's name.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - kind
                      - minAvailablePercent
                      - name
                      type: object
                    type: array
                required:
                - latestRevision
                - phase
                - stableRevision
                - targetRevision
                type: object
              revision:
                description: |-
                  Revision is the hub store revision of the latest decision. It also increases when a template changes. A tombstone
                  created before the decision has a lower revision.
                format: int64
                type: integer
              templates:
                description: Templates is the total number of placed templates.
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

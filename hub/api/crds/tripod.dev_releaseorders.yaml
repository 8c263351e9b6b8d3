---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: releaseorders.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: ReleaseOrder
    listKind: ReleaseOrderList
    plural: releaseorders
    singular: releaseorder
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.currentStep
      name: Step
      type: string
    - jsonPath: .status.reason
      name: Reason
      type: string
    - jsonPath: .spec.requester
      name: Requester
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          ReleaseOrder releases revisions of staged Placements in stages, with canaries, checks and approvals. It runs once,
          and rolls back automatically if it fails.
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
            description: Spec says what is released, and how. Only spec.control can
              be changed.
            properties:
              applications:
                description: Applications lists what is released, with dependencies
                  first. Each stage updates them in this order.
                items:
                  description: ReleaseApplication names one revision of a Placement.
                    The Placement needs spec.release.pods and the trigger Manual.
                  properties:
                    digest:
                      description: Digest is the revision's digest. The hub sets it
                        if it is empty, and rejects a digest that does not match.
                      maxLength: 64
                      type: string
                    migrations:
                      description: Migrations are Jobs that run once, in this order.
                        A rollback does not undo them.
                      items:
                        description: ReleaseMigration is a Job that changes an application's
                          data or schema. If it fails, the release pauses.
                        properties:
                          beforeStage:
                            description: |-
                              BeforeStage names the stage before which the Job runs, after that stage's approval. The default is the
                              application's first stage.
                            maxLength: 63
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          cluster:
                            description: |-
                              Cluster is the cluster of the Placement that runs the Job. The default is the active cluster of the Application
                              that lists the Placement, or else the Placement's first available cluster.
                            maxLength: 63
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          compatibility:
                            default: BackwardCompatible
                            description: |-
                              Compatibility is PointOfNoReturn if older revisions cannot run after this migration. Once such a migration has
                              started, a failure pauses the whole order instead of rolling it back.
                            enum:
                            - BackwardCompatible
                            - PointOfNoReturn
                            type: string
                          job:
                            description: Job is the Job to run.
                            properties:
                              args:
                                description: Args are the command's arguments.
                                items:
                                  maxLength: 4096
                                  type: string
                                maxItems: 64
                                type: array
                                x-kubernetes-list-type: atomic
                              command:
                                description: Command replaces the image's entrypoint.
                                items:
                                  maxLength: 4096
                                  type: string
                                maxItems: 64
                                type: array
                                x-kubernetes-list-type: atomic
                              env:
                                additionalProperties:
                                  type: string
                                description: Env holds additional environment variables.
                                  Anyone who can read the order can see them.
                                maxProperties: 64
                                type: object
                              envFromSecret:
                                description: EnvFromSecret names a Secret in the cluster
                                  whose keys become environment variables.
                                maxLength: 253
                                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                                type: string
                              image:
                                description: Image is the container's image.
                                maxLength: 1024
                                minLength: 1
                                type: string
                              limits:
                                additionalProperties:
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                  x-kubernetes-int-or-string: true
                                description: Limits are the container's resource limits.
                                maxProperties: 8
                                type: object
                              requests:
                                additionalProperties:
                                  anyOf:
                                  - type: integer
                                  - type: string
                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                  x-kubernetes-int-or-string: true
                                description: Requests are the container's resource
                                  requests, which a ResourceQuota may require.
                                maxProperties: 8
                                type: object
                              serviceAccountName:
                                description: ServiceAccountName is the service account
                                  of the Job's pod.
                                maxLength: 253
                                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                                type: string
                              timeoutSeconds:
                                default: 600
                                description: TimeoutSeconds is the time after which
                                  the Job is stopped and has failed.
                                format: int32
                                maximum: 86400
                                minimum: 1
                                type: integer
                            required:
                            - image
                            type: object
                          name:
                            description: Name identifies the migration within its
                              application.
                            maxLength: 63
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                        required:
                        - job
                        - name
                        type: object
                      maxItems: 4
                      type: array
                      x-kubernetes-list-map-keys:
                      - name
                      x-kubernetes-list-type: map
                    name:
                      description: Name identifies the application within the order.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    namespace:
                      description: Namespace is the Placement's namespace. The default
                        is the order's namespace.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    placement:
                      description: Placement is the name of the Placement. The default
                        is the application's name.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                    revision:
                      description: Revision is the number of the revision, as `tripodctl
                        release history` shows it.
                      format: int64
                      minimum: 1
                      type: integer
                  required:
                  - name
                  - revision
                  type: object
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              checks:
                description: Checks measure the updated pods until the release ends,
                  also while it is paused.
                items:
                  description: |-
                    ReleaseCheck measures an application's updated pods in each cluster. A failed check rolls the release back, and a
                    check without data pauses it.
                  properties:
                    applications:
                      description: Applications limits the check to these entries
                        of spec.applications.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: set
                    failureThreshold:
                      default: 2
                      description: FailureThreshold is the number of failed measurements,
                        without a passed one between them, that fail the release.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                    http:
                      description: HTTP measures the share of failed requests, from
                        0 to 1. Without limits, no request may fail.
                      properties:
                        path:
                          default: /
                          description: Path is the request's path, without a query.
                          maxLength: 1024
                          pattern: ^/[-A-Za-z0-9_.~/]*$
                          type: string
                        port:
                          description: Port is the pods' HTTP port.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        requests:
                          default: 5
                          description: Requests is the number of requests in one measurement.
                            They are spread over the pods.
                          format: int32
                          maximum: 100
                          minimum: 1
                          type: integer
                        timeoutSeconds:
                          default: 2
                          description: TimeoutSeconds limits each request.
                          format: int32
                          maximum: 30
                          minimum: 1
                          type: integer
                      required:
                      - port
                      type: object
                    initialDelaySeconds:
                      description: InitialDelaySeconds is the time between the update
                        of the pods and their first measurement.
                      format: int32
                      maximum: 3600
                      minimum: 0
                      type: integer
                    job:
                      description: Job runs once for each step and cluster, and passes
                        if it completes. The thresholds do not apply to it.
                      properties:
                        args:
                          description: Args are the command's arguments.
                          items:
                            maxLength: 4096
                            type: string
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        command:
                          description: Command replaces the image's entrypoint.
                          items:
                            maxLength: 4096
                            type: string
                          maxItems: 64
                          type: array
                          x-kubernetes-list-type: atomic
                        env:
                          additionalProperties:
                            type: string
                          description: Env holds additional environment variables.
                            Anyone who can read the order can see them.
                          maxProperties: 64
                          type: object
                        envFromSecret:
                          description: EnvFromSecret names a Secret in the cluster
                            whose keys become environment variables.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        image:
                          description: Image is the container's image.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        limits:
                          additionalProperties:
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                            x-kubernetes-int-or-string: true
                          description: Limits are the container's resource limits.
                          maxProperties: 8
                          type: object
                        requests:
                          additionalProperties:
                            anyOf:
                            - type: integer
                            - type: string
                            pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                            x-kubernetes-int-or-string: true
                          description: Requests are the container's resource requests,
                            which a ResourceQuota may require.
                          maxProperties: 8
                          type: object
                        serviceAccountName:
                          description: ServiceAccountName is the service account of
                            the Job's pod.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        timeoutSeconds:
                          default: 600
                          description: TimeoutSeconds is the time after which the
                            Job is stopped and has failed.
                          format: int32
                          maximum: 86400
                          minimum: 1
                          type: integer
                      required:
                      - image
                      type: object
                    limits:
                      description: Limits say which values pass.
                      minProperties: 1
                      properties:
                        max:
                          description: Max is the highest value that passes.
                          maxLength: 32
                          pattern: ^-?[0-9]+(\.[0-9]+)?$
                          type: string
                        maxAboveStable:
                          description: MaxAboveStable is the amount by which the value
                            may exceed that of the stable pods.
                          maxLength: 32
                          pattern: ^-?[0-9]+(\.[0-9]+)?$
                          type: string
                        maxRatioToStable:
                          description: MaxRatioToStable is the highest multiple of
                            the stable pods' value that passes, such as "1.2".
                          maxLength: 32
                          pattern: ^-?[0-9]+(\.[0-9]+)?$
                          type: string
                        min:
                          description: Min is the lowest value that passes.
                          maxLength: 32
                          pattern: ^-?[0-9]+(\.[0-9]+)?$
                          type: string
                      type: object
                    name:
                      description: Name identifies the check.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    noDataSeconds:
                      description: |-
                        NoDataSeconds is how long a canary may receive ordinary requests while this check has no data. The order then
                        rolls back. The default is 300.
                      format: int32
                      maximum: 604800
                      minimum: 1
                      type: integer
                    periodSeconds:
                      default: 10
                      description: PeriodSeconds is the time between two measurements.
                      format: int32
                      maximum: 3600
                      minimum: 1
                      type: integer
                    prometheus:
                      description: Prometheus measures the value of a query.
                      properties:
                        namespace:
                          description: |-
                            Namespace is the Service's namespace. The default is the Placement's namespace. A Service in another namespace
                            must allow the query with the annotation tripod.dev/query-namespaces.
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
                        query:
                          description: |-
                            Query is PromQL that returns one number. The hub replaces $(namespace), $(cluster) and $(pods), which is a regular
                            expression for the names of the measured pods. An empty result or NaN counts as missing data.
                          maxLength: 4096
                          minLength: 1
                          type: string
                        service:
                          description: Service is the name of the server's Service.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - query
                      - service
                      type: object
                    stages:
                      description: Stages limits the check to the clusters that one
                        of these stages has updated last.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 33
                      type: array
                      x-kubernetes-list-type: set
                    successThreshold:
                      default: 3
                      description: SuccessThreshold is the number of consecutive measurements
                        that must pass before a step succeeds.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: a check must set exactly one of prometheus, http and
                      job
                    rule: '[has(self.prometheus), has(self.http), has(self.job)].filter(x,
                      x).size() == 1'
                  - message: a Prometheus check requires limits
                    rule: '!has(self.prometheus) || has(self.limits)'
                  - message: a Job check has no value, so remove its limits
                    rule: '!has(self.job) || !has(self.limits)'
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              control:
                description: Control pauses, resumes or aborts the release.
                properties:
                  comment:
                    description: Comment explains the latest change. It is recorded
                      in the order's report.
                    maxLength: 1024
                    type: string
                  resumeToken:
                    description: ResumeToken ends the pause that has the same status.resumeToken,
                      and no later pause.
                    maxLength: 63
                    type: string
                  state:
                    description: |-
                      State is Running (the default), Paused to start no further step, or Aborted to roll back. Aborted is final. After
                      a point of no return, it ends the order and leaves every cluster as it is.
                    enum:
                    - Running
                    - Paused
                    - Aborted
                    type: string
                  user:
                    description: User made the latest change. The hub sets it.
                    maxLength: 512
                    type: string
                  whenUnavailable:
                    description: |-
                      WhenUnavailable is Wait (the default) to pause while a cluster is disconnected or under maintenance. With Skip,
                      such a cluster gets its revision without checks.
                    enum:
                    - Wait
                    - Skip
                    type: string
                type: object
              impersonator:
                description: Impersonator is the user who impersonated the requester,
                  if any. The hub sets it.
                maxLength: 253
                type: string
              override:
                description: |-
                  Override is BreakGlass to ignore freeze windows and the approvals that a namespace requires, and to allow a rejected
                  revision or one from before a point of no return. It requires the RBAC verb break-glass on releaseorders.
                enum:
                - BreakGlass
                type: string
              reason:
                description: Reason describes the change for approvers and auditors,
                  for example with a ticket number.
                maxLength: 1024
                type: string
              requester:
                description: Requester is the user who created the order, and who
                  cannot approve it. The hub sets it.
                maxLength: 253
                type: string
              stages:
                description: Stages run in order. An implicit last stage, named remaining,
                  completes the release one data center at a time.
                items:
                  description: ReleaseOrderStage updates some applications in some
                    clusters. Without canary and groupPercents, it updates them fully.
                  properties:
                    applications:
                      description: Applications limits the stage to these entries
                        of spec.applications.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: set
                    approval:
                      description: Approval makes the stage wait for approvals before
                        it starts. A rejection aborts the order.
                      properties:
                        expireSeconds:
                          default: 900
                          description: |-
                            ExpireSeconds is how long an approval stays valid. All required approvals must be given within this time. It must
                            be at least 60 if more than one approval is required.
                          format: int32
                          minimum: 1
                          type: integer
                        groups:
                          description: |-
                            Groups limits approvers to members of these groups. If it is empty, any user with the RBAC permission to create
                            an Approval can approve.
                          items:
                            maxLength: 253
                            minLength: 1
                            type: string
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: set
                        required:
                          default: 1
                          description: Required is the number of different users who
                            must approve.
                          format: int32
                          maximum: 16
                          minimum: 1
                          type: integer
                        serviceAccounts:
                          description: |-
                            ServiceAccounts lists the hub service accounts, as NAMESPACE/NAME, whose approvals count like a user's. Anyone
                            who can obtain a token for such an account can give that approval.
                          items:
                            maxLength: 317
                            pattern: ^[a-z0-9-]+/[a-z0-9.-]+$
                            type: string
                          maxItems: 16
                          type: array
                          x-kubernetes-list-type: set
                      type: object
                      x-kubernetes-validations:
                      - message: expireSeconds must be at least 60 when more than
                          one approval is required
                        rule: '!has(self.required) || self.required < 2 || !has(self.expireSeconds)
                          || self.expireSeconds >= 60'
                    canary:
                      description: Canary runs pods of the new revision beside the
                        stable pods, until a later stage updates the cluster.
                      properties:
                        header:
                          description: |-
                            Header sends the matching requests that reach the cluster's gateway to the canary. Without trafficPercent, the
                            canary receives no other requests.
                          properties:
                            name:
                              description: Name is the header's name, in any letter
                                case.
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
                          description: Pods is the minimum number of canary pods.
                            A canary never has more pods than the workload has replicas.
                          format: int32
                          maximum: 1000
                          minimum: 1
                          type: integer
                        podsPercent:
                          description: PodsPercent raises the number of pods to this
                            share of the replicas. Use 100 for a blue-green release.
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
                    cells:
                      description: Cells limits the stage to the applications whose
                        Placements belong to these cells of a KeySpace.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: set
                    clusters:
                      description: Clusters limits the stage to some clusters of each
                        Placement.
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
                    groupPercents:
                      description: |-
                        GroupPercents updates each workload's pods in groups. The percentages are cumulative, such as [25, 50, 100], and
                        are rounded up to whole pods. At 100 the cluster also gets the revision's other objects.
                      items:
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      maxItems: 10
                      type: array
                      x-kubernetes-list-type: atomic
                    name:
                      description: Name identifies the stage.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    onSuccess:
                      default: Continue
                      description: OnSuccess is Pause to wait for `tripodctl release
                        resume` after the stage.
                      enum:
                      - Continue
                      - Pause
                      type: string
                    oneAtATime:
                      description: OneAtATime repeats the stage for each Cluster,
                        Center, Region or Cell. By default its clusters are updated
                        together.
                      enum:
                      - Cluster
                      - Center
                      - Region
                      - Cell
                      type: string
                    soakSeconds:
                      description: |-
                        SoakSeconds is how long each canary, group or full update must stay healthy. The default is the Placement's
                        spec.release.minHealthySeconds.
                      format: int32
                      maximum: 604800
                      minimum: 0
                      type: integer
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: put canary and groupPercents into separate stages
                    rule: '!has(self.canary) || !has(self.groupPercents)'
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
            required:
            - applications
            type: object
            x-kubernetes-validations:
            - message: an override requires spec.reason
              rule: '!has(self.override) || has(self.reason) && size(self.reason)
                > 0'
          status:
            description: Status shows the progress of the release.
            properties:
              applications:
                description: Applications shows what each cluster is assigned.
                items:
                  description: ReleaseApplicationStatus shows the state of one application
                    of a ReleaseOrder.
                  properties:
                    cell:
                      description: Cell is the cell to which the Placement belongs,
                        if any.
                      type: string
                    clusters:
                      description: Clusters lists the current assignments, which the
                        Placement follows.
                      items:
                        description: ReleaseClusterStatus is an application's assignment
                          in one cluster, with the cluster's progress.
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
                                        description: Name is the header's name, in
                                          any letter case.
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
                                      pods. A canary never has more pods than the
                                      workload has replicas.
                                    format: int32
                                    maximum: 1000
                                    minimum: 1
                                    type: integer
                                  podsPercent:
                                    description: PodsPercent raises the number of
                                      pods to this share of the replicas. Use 100
                                      for a blue-green release.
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
                          hosts:
                            description: Hosts is set if some of these pods represent
                              hosts.
                            properties:
                              names:
                                description: Names lists the hosts.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                              updated:
                                description: Updated lists the hosts that run the
                                  order's revision.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - names
                            type: object
                          message:
                            description: Message says what the cluster is waiting
                              for.
                            type: string
                          replicas:
                            description: Replicas is the desired number of pods of
                              the changed workloads.
                            format: int32
                            type: integer
                          revision:
                            description: Revision is the number of the revision from
                              which the cluster's objects are rendered.
                            format: int64
                            type: integer
                          state:
                            description: State is Ready if the cluster runs its assignment
                              and is healthy. Otherwise it is Updating or Unavailable.
                            type: string
                          updatedPods:
                            description: UpdatedPods counts their ready pods that
                              run the order's revision.
                            format: int32
                            type: integer
                        required:
                        - cluster
                        - revision
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    initial:
                      description: Initial lists the assignments at the start of the
                        order, which a rollback restores.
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
                                        description: Name is the header's name, in
                                          any letter case.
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
                                      pods. A canary never has more pods than the
                                      workload has replicas.
                                    format: int32
                                    maximum: 1000
                                    minimum: 1
                                    type: integer
                                  podsPercent:
                                    description: PodsPercent raises the number of
                                      pods to this share of the replicas. Use 100
                                      for a blue-green release.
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
                      x-kubernetes-list-type: atomic
                    initialMinRevision:
                      description: |-
                        InitialMinRevision is the Placement's minRevision at the start of the order. It applies again if the point of no
                        return is cancelled before its Job has started.
                      format: int64
                      type: integer
                    minRevision:
                      description: MinRevision is the order's revision once a migration
                        of this application has passed a point of no return.
                      format: int64
                      type: integer
                    name:
                      description: Name is the application's name in the spec.
                      type: string
                    stableRevision:
                      description: StableRevision is the Placement's stable revision
                        at the start of the order.
                      format: int64
                      type: integer
                  required:
                  - name
                  - stableRevision
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              checks:
                description: Checks holds the latest measurements.
                items:
                  description: ReleaseCheckStatus is the state of one check for one
                    application in one cluster.
                  properties:
                    application:
                      description: Application is the name of the measured application.
                      type: string
                    cluster:
                      description: Cluster is the measured cluster.
                      type: string
                    failures:
                      description: Failures counts the failed measurements since the
                        last passed one.
                      format: int32
                      type: integer
                    last:
                      description: Last is the latest recorded measurement.
                      properties:
                        at:
                          description: At is when the measurement ended.
                          format: date-time
                          type: string
                        message:
                          description: Message explains the result.
                          type: string
                        result:
                          description: Result is Passed, Failed or NoData.
                          type: string
                        stableValue:
                          description: StableValue is the number that was measured
                            for the stable pods, if the check compares them.
                          type: string
                        value:
                          description: Value is the number that was measured for the
                            updated pods.
                          type: string
                      required:
                      - at
                      - result
                      type: object
                    name:
                      description: Name is the check's name.
                      type: string
                    noDataSince:
                      description: NoDataSince is the time of the first of the consecutive
                        measurements without data.
                      format: date-time
                      type: string
                    step:
                      description: Step is the step whose result is measured. The
                        counts start again with each step.
                      type: string
                    successes:
                      description: Successes counts the consecutive passed measurements,
                        up to successThreshold.
                      format: int32
                      type: integer
                    waivedBy:
                      description: WaivedBy is the user who resumed the release although
                        this check had not passed.
                      type: string
                  required:
                  - application
                  - cluster
                  - name
                  - step
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              conditions:
                description: Conditions are Released, and Reconciling or Stalled while
                  Released is False.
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
              currentStep:
                description: CurrentStep names the step that is running, is waiting
                  to start, or is being rolled back.
                type: string
              digest:
                description: Digest is a hash of the spec, including the digests of
                  its revisions. An Approval must repeat it.
                type: string
              evidence:
                description: Evidence is the signed head of the order's report.
                properties:
                  head:
                    description: Head is the hash of the last record.
                    type: string
                  recent:
                    description: |-
                      Recent holds the latest records as JSON lines, which the ConfigMap evidence-RUN may not contain yet. They are
                      moved to that ConfigMap when the run has ended.
                    type: string
                  records:
                    description: Records is the length of the chain.
                    format: int32
                    type: integer
                  signature:
                    description: Signature is the base64-encoded signature of the
                      head, made with the hub's key.
                    type: string
                type: object
              finishedAt:
                description: FinishedAt is when the order reached its final phase.
                format: date-time
                type: string
              message:
                description: Message says what the release is doing or waiting for.
                type: string
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              phase:
                description: Phase is Pending, Progressing, Paused or RollingBack,
                  and finally Succeeded, Failed or Aborted.
                type: string
              pointOfNoReturn:
                description: PointOfNoReturn names the migration step since whose
                  start the order cannot be rolled back.
                type: string
              reason:
                description: Reason is a CamelCase identifier that explains a phase
                  other than Progressing and Succeeded.
                type: string
              rejectedBy:
                description: RejectedBy is the approver who rejected the order, and
                  with it the order's revisions.
                type: string
              resumeToken:
                description: ResumeToken is set during a pause that a user can end
                  by copying the token to spec.control.resumeToken.
                type: string
              rollbackStartedAt:
                description: RollbackStartedAt is when the hub decided to roll back.
                format: date-time
                type: string
              startedAt:
                description: StartedAt is when the order left the phase Pending.
                format: date-time
                type: string
              steps:
                description: Steps lists the steps of all stages in order. One step
                  runs at a time.
                items:
                  description: ReleaseStep is one action of a stage.
                  properties:
                    application:
                      description: Application is the application that the step updates
                        or migrates.
                      type: string
                    approvers:
                      description: Approvers lists the users whose approvals count.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    attempt:
                      description: Attempt counts the Jobs of a migration. Only a
                        user can start another one.
                      format: int32
                      type: integer
                    clusters:
                      description: Clusters lists the clusters of an update, or the
                        cluster of a migration.
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    domain:
                      description: Domain is the cluster, center, region or cell of
                        the step, if its stage has oneAtATime.
                      type: string
                    finishedAt:
                      description: FinishedAt is when the step left the phase Progressing.
                      format: date-time
                      type: string
                    groupPercent:
                      description: GroupPercent is the share of the pods that are
                        updated after this step. It is absent for a canary.
                      format: int32
                      type: integer
                    message:
                      description: Message explains a failure, or why an approval
                        does not count.
                      type: string
                    migration:
                      description: Migration is the name of the step's migration.
                      type: string
                    name:
                      description: Name is unique within the order. An approval step
                        has the name of its stage.
                      type: string
                    phase:
                      description: Phase is Pending, Progressing, Succeeded, Skipped,
                        Failed, Cancelling, Aborted, RollingBack or RolledBack.
                      type: string
                    readyAt:
                      description: ReadyAt is when the clusters of an update were
                        first Ready, or when a migration's Job was first seen running.
                      format: date-time
                      type: string
                    rolledBackAt:
                      description: RolledBackAt is when the step's rollback ended.
                      format: date-time
                      type: string
                    stage:
                      description: Stage is the name of the step's stage.
                      type: string
                    startedAt:
                      description: StartedAt is when the step started.
                      format: date-time
                      type: string
                    type:
                      description: Type is Approval, Migration, Update or Pause.
                      type: string
                  required:
                  - name
                  - phase
                  - stage
                  - type
                  type: object
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: recoveryplans.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: RecoveryPlan
    listKind: RecoveryPlanList
    plural: recoveryplans
    shortNames:
    - rplan
    singular: recoveryplan
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.use
      name: Use
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: RecoveryPlan is a runbook for recovering a group of applications.
          It defines their order, hooks and approvals.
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
            description: Spec is the desired state of the RecoveryPlan.
            properties:
              applications:
                description: Applications selects the applications that the plan recovers.
                  An empty selector selects all applications.
                properties:
                  labelSelector:
                    description: LabelSelector selects applications by their labels.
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
                    description: Names selects applications by namespace and name.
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
                    maxItems: 1024
                    type: array
                type: object
              approvals:
                description: Approvals says how many approvals each approval gate
                  requires, and who may give them.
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
                    description: Required is the number of different users who must
                      approve.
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
                - message: expireSeconds must be at least 60 when more than one approval
                    is required
                  rule: '!has(self.required) || self.required < 2 || !has(self.expireSeconds)
                    || self.expireSeconds >= 60'
              enforcement:
                description: |-
                  Enforcement set to Mandatory rejects every request to move the plan's applications without this plan. The default
                  is Optional.
                enum:
                - Optional
                - Mandatory
                type: string
              hooks:
                description: Hooks are actions at particular points of a run. Hooks
                  at the same point run sequentially.
                items:
                  description: |-
                    PlanHook is an action at one point of every run that uses the plan. It may be executed twice with the same
                    idempotency key, if the hub leader changes or an attempt gets no response.
                  properties:
                    applications:
                      description: Applications limits the hook to the runs of these
                        applications. The default is all applications of the plan.
                      properties:
                        labelSelector:
                          description: LabelSelector selects applications by their
                            labels.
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
                          description: Names selects applications by namespace and
                            name.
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
                          maxItems: 1024
                          type: array
                      type: object
                    ask:
                      description: Ask waits for an approval.
                      properties:
                        text:
                          description: Text is the question that approvers see.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        withinSeconds:
                          description: WithinSeconds fails the hook if it is not approved
                            in this time. By default there is no limit.
                          format: int32
                          minimum: 1
                          type: integer
                      required:
                      - text
                      type: object
                    at:
                      description: At is the point of the run at which the hook runs.
                      enum:
                      - BeforeRun
                      - BeforeClose
                      - AfterClose
                      - BeforeFence
                      - AfterFence
                      - BeforePromote
                      - AfterPromote
                      - BeforeRoute
                      - AfterRoute
                      - BeforeVerify
                      - AfterVerify
                      - AfterRun
                      - BeforePlan
                      - AfterPlan
                      - BeforeWave
                      - AfterWave
                      type: string
                    attempts:
                      default: 1
                      description: Attempts is the number of attempts after which
                        the hook has failed.
                      format: int32
                      maximum: 10
                      minimum: 1
                      type: integer
                    drills:
                      description: |-
                        Drills says whether the hook runs in drills: Never (the default), Also (in drills and real runs) or Only (in
                        drills only).
                      enum:
                      - Never
                      - Also
                      - Only
                      type: string
                    grpc:
                      description: GRPC calls a gRPC health check.
                      properties:
                        address:
                          description: Address is HOST:PORT.
                          maxLength: 320
                          minLength: 1
                          type: string
                        caBundle:
                          description: CABundle holds the PEM certificates that verify
                            the server, if it does not use a public CA.
                          maxLength: 65536
                          type: string
                        security:
                          default: TLS
                          description: Security is TLS or Plaintext.
                          enum:
                          - TLS
                          - Plaintext
                          type: string
                        service:
                          description: Service is the service name to check. By default
                            the whole server is checked.
                          maxLength: 253
                          type: string
                      required:
                      - address
                      type: object
                    http:
                      description: HTTP sends an HTTP request.
                      properties:
                        caBundle:
                          description: CABundle holds the PEM certificates that verify
                            the server, if it does not use a public CA.
                          maxLength: 65536
                          type: string
                        headerSecret:
                          description: HeaderSecret names a Secret in the tripod-system
                            namespace. Each of its keys is sent as a header.
                          maxLength: 253
                          type: string
                        headers:
                          additionalProperties:
                            type: string
                          description: Headers are added to the request. Anyone who
                            can read the plan can see them.
                          maxProperties: 16
                          type: object
                        method:
                          default: POST
                          description: Method of the request.
                          enum:
                          - GET
                          - POST
                          - PUT
                          type: string
                        url:
                          description: URL is the URL that the hub leader calls.
                          maxLength: 2048
                          pattern: ^https?://
                          type: string
                      required:
                      - url
                      type: object
                    job:
                      description: Job runs a Job in a cluster.
                      properties:
                        args:
                          description: Args are the command's arguments.
                          items:
                            type: string
                          maxItems: 64
                          type: array
                        cluster:
                          description: Cluster names the cluster if in is Named.
                          maxLength: 63
                          minLength: 1
                          type: string
                        command:
                          description: Command replaces the image's entrypoint.
                          items:
                            type: string
                          maxItems: 64
                          type: array
                        env:
                          additionalProperties:
                            type: string
                          description: Env holds additional environment variables.
                          maxProperties: 64
                          type: object
                        image:
                          description: Image of the Job's container.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        in:
                          description: |-
                            In selects the Job's cluster: Active (where the primary was when the run started), Target (where it moves) or
                            Named.
                          enum:
                          - Active
                          - Target
                          - Named
                          type: string
                        namespace:
                          description: Namespace is the Job's namespace. The default
                            is the application's namespace.
                          maxLength: 63
                          type: string
                        serviceAccountName:
                          description: ServiceAccountName is the service account of
                            the Job's pod in the cluster.
                          maxLength: 253
                          type: string
                      required:
                      - image
                      - in
                      type: object
                      x-kubernetes-validations:
                      - message: 'cluster is required for in: Named, and not allowed
                          otherwise'
                        rule: (self.__in__ == 'Named') == has(self.cluster)
                    message:
                      description: Message posts a CloudEvent and waits for the response.
                      properties:
                        caBundle:
                          description: CABundle holds the PEM certificates that verify
                            the server, if it does not use a public CA.
                          maxLength: 65536
                          type: string
                        headerSecret:
                          description: HeaderSecret names a Secret in the tripod-system
                            namespace. Each of its keys is sent as a header.
                          maxLength: 253
                          type: string
                        type:
                          default: dev.tripod.recovery
                          description: Type of the CloudEvent.
                          maxLength: 253
                          type: string
                        url:
                          description: URL to which the event is posted.
                          maxLength: 2048
                          pattern: ^https?://
                          type: string
                      required:
                      - url
                      type: object
                    name:
                      description: Name identifies the hook. It appears in a run as
                        the step hook.NAME.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    onFailure:
                      default: Pause
                      description: 'OnFailure is what happens after the last attempt
                        fails: Pause, Continue or Abort.'
                      enum:
                      - Pause
                      - Continue
                      - Abort
                      type: string
                    plan:
                      description: Plan runs another RecoveryPlan with the same request.
                      properties:
                        name:
                          description: Name of the RecoveryPlan.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - name
                      type: object
                    scale:
                      description: Scale sets a workload's replicas, and waits until
                        they are available.
                      properties:
                        cluster:
                          description: Cluster names the cluster if in is Named.
                          maxLength: 63
                          minLength: 1
                          type: string
                        in:
                          description: |-
                            In selects the workload's cluster: Active (where the primary was when the run started), Target (where it moves)
                            or Named.
                          enum:
                          - Active
                          - Target
                          - Named
                          type: string
                        kind:
                          default: Deployment
                          description: Kind of the workload.
                          enum:
                          - Deployment
                          - StatefulSet
                          type: string
                        name:
                          description: Name of the workload.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        namespace:
                          description: Namespace is the workload's namespace. The
                            default is the application's namespace.
                          maxLength: 63
                          type: string
                        replicas:
                          description: Replicas is the replica count to set. Without
                            it, the hook only waits for the workload to be available.
                          format: int32
                          minimum: 0
                          type: integer
                      required:
                      - in
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'cluster is required for in: Named, and not allowed
                          otherwise'
                        rule: (self.__in__ == 'Named') == has(self.cluster)
                    timeoutSeconds:
                      default: 60
                      description: TimeoutSeconds limits each attempt. It does not
                        apply to ask and plan hooks.
                      format: int32
                      maximum: 3600
                      minimum: 1
                      type: integer
                    wait:
                      description: Wait waits until a condition is true.
                      properties:
                        condition:
                          description: |-
                            Condition is a CEL expression. It can use the object run and the lists clusters, applications, datasets and
                            services, with the same fields as in the hub's API.
                          maxLength: 4096
                          minLength: 1
                          type: string
                      required:
                      - condition
                      type: object
                    wave:
                      description: |-
                        Wave limits a BeforeWave or AfterWave hook to one wave. By default the hook runs for every wave. Applications
                        that no wave selects are in the wave named rest.
                      maxLength: 63
                      type: string
                    weights:
                      description: Weights sets the weights of a GlobalService.
                      properties:
                        active:
                          description: Active is the weight of the cluster that had
                            the primary when the run started.
                          format: int32
                          minimum: 0
                          type: integer
                        clusters:
                          additionalProperties:
                            description: EndpointWeight is an endpoint's share of
                              the clients.
                            format: int32
                            minimum: 0
                            type: integer
                          description: Clusters maps cluster names to weights.
                          maxProperties: 64
                          type: object
                        intervalSeconds:
                          description: IntervalSeconds is the pause between two steps.
                          format: int32
                          maximum: 3600
                          minimum: 0
                          type: integer
                        namespace:
                          description: Namespace is the GlobalService's namespace.
                            The default is the application's namespace.
                          maxLength: 63
                          type: string
                        service:
                          description: Service is the name of the GlobalService.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        steps:
                          description: Steps divides the change into this many equal
                            steps. Each step waits until the gateways serve it. The
                            default is 1.
                          format: int32
                          maximum: 100
                          minimum: 1
                          type: integer
                        target:
                          description: Target is the weight of the cluster to which
                            the run moves the primary.
                          format: int32
                          minimum: 0
                          type: integer
                      required:
                      - service
                      type: object
                      x-kubernetes-validations:
                      - message: set a weight in active, target or clusters
                        rule: has(self.active) || has(self.target) || has(self.clusters)
                          && size(self.clusters) > 0
                  required:
                  - at
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: a hook must set exactly one of http, grpc, message, wait,
                      job, scale, weights, ask and plan
                    rule: '[has(self.http), has(self.grpc), has(self.message), has(self.wait),
                      has(self.job), has(self.scale), has(self.weights), has(self.ask),
                      has(self.plan)].filter(x, x).size() == 1'
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              safety:
                description: Safety sets the limits beyond which an automatic run
                  requires an approval.
                properties:
                  maxLostFraction:
                    description: |-
                      MaxLostFraction is the largest fraction of the fleet's clusters that may be lost. If more are lost, the failover
                      requires an approval.
                    maximum: 1
                    minimum: 0
                    type: number
                  minActiveCenters:
                    description: |-
                      MinActiveCenters is the minimum number of centers that must have a healthy cluster. With fewer, the failover
                      requires an approval.
                    format: int32
                    maximum: 64
                    minimum: 0
                    type: integer
                  minVantageCenters:
                    default: 2
                    description: |-
                      MinVantageCenters is the minimum number of centers whose hub members must confirm that a cluster is lost. With
                      fewer, the failover requires an approval.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              use:
                default: Ordered
                description: Use is Ordered if the plan runs only on request, or Automatic
                  if the hub also runs it when a center is lost.
                enum:
                - Ordered
                - Automatic
                type: string
              waves:
                description: |-
                  Waves define the order in which applications are recovered, in addition to each application's spec.dependsOn. The
                  two must not contradict each other. Applications that no wave selects are recovered last.
                items:
                  description: |-
                    PlanWave is a group of applications that are recovered together. A wave starts when every application of the earlier
                    waves is recovered or stuck. An application that depends on a stuck one waits for it, in any wave.
                  properties:
                    applications:
                      description: |-
                        Applications selects the plan's applications that belong to this wave. An application that several waves select
                        belongs to the first of them.
                      properties:
                        labelSelector:
                          description: LabelSelector selects applications by their
                            labels.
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
                          description: Names selects applications by namespace and
                            name.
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
                          maxItems: 1024
                          type: array
                      type: object
                    name:
                      description: Name identifies the wave. Hooks refer to it by
                        this name.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    parallelism:
                      description: |-
                        Parallelism limits how many applications of the wave are recovered at once. Stuck applications do not count. 0
                        means no limit.
                      format: int32
                      maximum: 10000
                      minimum: 0
                      type: integer
                  required:
                  - applications
                  - name
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
            required:
            - applications
            type: object
          status:
            description: Status is the observed state of the RecoveryPlan.
            properties:
              conditions:
                description: Conditions contains Ready, which says whether a run would
                  succeed now.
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
              observedGeneration:
                description: ObservedGeneration is the generation of the plan that
                  was assessed.
                format: int64
                type: integer
              preflight:
                description: Preflight lists the checks of the plan itself, and the
                  failed checks of its applications.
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

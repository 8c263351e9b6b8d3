---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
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
        description: RecoveryPlan is the runbook, written ahead.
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
            description: RecoveryPlanSpec selects applications and says how they are
              recovered.
            properties:
              applications:
                description: Applications that the plan recovers; all if empty.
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
                    description: Names selects applications one by one.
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
                description: Approvals says how many people must agree to a question,
                  and who they are.
                properties:
                  expireSeconds:
                    default: 900
                    description: |-
                      ExpireSeconds is how long an approval counts: all that are required must be made
                      within it, so where more than one is, people need a minute.
                    format: int32
                    minimum: 1
                    type: integer
                  groups:
                    description: |-
                      Groups of which an approver must be in one; empty means anyone whom
                      RBAC lets create an Approval.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  required:
                    default: 1
                    description: Required is how many different people must agree.
                    format: int32
                    maximum: 16
                    minimum: 1
                    type: integer
                  serviceAccounts:
                    description: |-
                      ServiceAccounts of the hub, as NAMESPACE/NAME, whose approval counts as a person's.
                      Everybody who can get a token of such an account can give that approval.
                    items:
                      maxLength: 317
                      pattern: ^[a-z0-9-]+/[a-z0-9.-]+$
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                type: object
                x-kubernetes-validations:
                - message: 'more than one person must agree within expireSeconds:
                    give them 60 or more'
                  rule: '!has(self.required) || self.required < 2 || !has(self.expireSeconds)
                    || self.expireSeconds >= 60'
              enforcement:
                description: |-
                  Enforcement Mandatory refuses every requested move of the plan's applications that does not
                  use the plan. The default is Optional.
                enum:
                - Optional
                - Mandatory
                type: string
              hooks:
                description: Hooks of one point run one after the other.
                items:
                  description: |-
                    PlanHook is done at one point of every run of an application that uses the
                    plan. It may be done twice, with the same idempotency key, when the leader of
                    the hub changes or an attempt had no answer.
                  properties:
                    applications:
                      description: Applications whose runs have the hook; all of the
                        plan if absent.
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
                          description: Names selects applications one by one.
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
                      description: Ask waits until people agree.
                      properties:
                        text:
                          description: Text is the question that people are shown.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        withinSeconds:
                          description: WithinSeconds fails the hook when people take
                            longer; no limit if absent.
                          format: int32
                          minimum: 1
                          type: integer
                      required:
                      - text
                      type: object
                    at:
                      description: At is the point of a run at which the hook is done.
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
                      description: Attempts before it has failed.
                      format: int32
                      maximum: 10
                      minimum: 1
                      type: integer
                    drills:
                      description: 'Drills says whether the hook is done in drills:
                        Never (if absent), Also, or Only there.'
                      enum:
                      - Never
                      - Also
                      - Only
                      type: string
                    grpc:
                      description: GRPC asks a service for its health.
                      properties:
                        address:
                          description: Address is HOST:PORT.
                          maxLength: 320
                          minLength: 1
                          type: string
                        caBundle:
                          description: CABundle in PEM, if the server's certificate
                            is of no public authority.
                          maxLength: 65536
                          type: string
                        security:
                          default: TLS
                          description: Security of the connection.
                          enum:
                          - TLS
                          - Plaintext
                          type: string
                        service:
                          description: Service whose health is asked for; the whole
                            server if absent.
                          maxLength: 253
                          type: string
                      required:
                      - address
                      type: object
                    http:
                      description: HTTP calls a server.
                      properties:
                        caBundle:
                          description: CABundle in PEM, if the server's certificate
                            is of no public authority.
                          maxLength: 65536
                          type: string
                        headerSecret:
                          description: HeaderSecret is a Secret of tripod-system;
                            each of its keys is a header.
                          maxLength: 253
                          type: string
                        headers:
                          additionalProperties:
                            type: string
                          description: Headers of the request, which every reader
                            of the plan sees.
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
                          description: URL that the hub's leader calls.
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
                          description: Args of the command.
                          items:
                            type: string
                          maxItems: 64
                          type: array
                        cluster:
                          description: 'Cluster is the name for in: Named.'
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
                          description: Env are further environment variables.
                          maxProperties: 64
                          type: object
                        image:
                          description: Image of the Job's container.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        in:
                          description: 'In is the Job''s cluster: Active, Target or
                            Named.'
                          enum:
                          - Active
                          - Target
                          - Named
                          type: string
                        namespace:
                          description: Namespace of the Job; the application's if
                            absent.
                          maxLength: 63
                          type: string
                        serviceAccountName:
                          description: ServiceAccountName is the account of the Job's
                            pod in the cluster.
                          maxLength: 253
                          type: string
                      required:
                      - image
                      - in
                      type: object
                      x-kubernetes-validations:
                      - message: 'cluster is given for in: Named, and for nothing
                          else'
                        rule: (self.__in__ == 'Named') == has(self.cluster)
                    message:
                      description: Message posts a CloudEvent, and waits for the answer.
                      properties:
                        caBundle:
                          description: CABundle in PEM, if the server's certificate
                            is of no public authority.
                          maxLength: 65536
                          type: string
                        headerSecret:
                          description: HeaderSecret and CABundle are as in an http
                            hook.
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
                      description: Name of the hook; its step in a run is hook.NAME.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    onFailure:
                      default: Pause
                      description: 'OnFailure says what follows the last attempt:
                        Pause, Continue or Abort.'
                      enum:
                      - Pause
                      - Continue
                      - Abort
                      type: string
                    plan:
                      description: Plan gives the run's order to another plan.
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
                          description: 'Cluster is the name for in: Named.'
                          maxLength: 63
                          minLength: 1
                          type: string
                        in:
                          description: 'In is the workload''s cluster: Active, Target
                            or Named.'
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
                          description: Namespace of the workload; the application's
                            if absent.
                          maxLength: 63
                          type: string
                        replicas:
                          description: Replicas to set. Without them the hook only
                            waits.
                          format: int32
                          minimum: 0
                          type: integer
                      required:
                      - in
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'cluster is given for in: Named, and for nothing
                          else'
                        rule: (self.__in__ == 'Named') == has(self.cluster)
                    timeoutSeconds:
                      default: 60
                      description: TimeoutSeconds bounds one attempt, except one of
                        ask or plan.
                      format: int32
                      maximum: 3600
                      minimum: 1
                      type: integer
                    wait:
                      description: Wait waits until a condition is true.
                      properties:
                        condition:
                          description: |-
                            Condition is a CEL expression over the lists clusters, applications, datasets
                            and services of the hub, and the object run, as the API shows them.
                          maxLength: 4096
                          minLength: 1
                          type: string
                      required:
                      - condition
                      type: object
                    wave:
                      description: |-
                        Wave whose hook it is, at BeforeWave and AfterWave; every wave's if absent. What
                        no wave selects is in the wave rest.
                      maxLength: 63
                      type: string
                    weights:
                      description: Weights sets the weights of a GlobalService.
                      properties:
                        active:
                          description: Active is the weight of the cluster in which
                            the run finds the primary.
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
                          description: Clusters are weights by the cluster's name.
                          maxProperties: 64
                          type: object
                        namespace:
                          description: Namespace of the service; the application's
                            if absent.
                          maxLength: 63
                          type: string
                        service:
                          description: Service is the name of the GlobalService.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                          type: string
                        target:
                          description: Target is the weight of the cluster to which
                            the run brings the primary.
                          format: int32
                          minimum: 0
                          type: integer
                      required:
                      - service
                      type: object
                      x-kubernetes-validations:
                      - message: give a weight in active, target or clusters
                        rule: has(self.active) || has(self.target) || has(self.clusters)
                          && size(self.clusters) > 0
                  required:
                  - at
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: a hook is exactly one of http, grpc, message, wait, job,
                      scale, weights, ask and plan
                    rule: '[has(self.http), has(self.grpc), has(self.message), has(self.wait),
                      has(self.job), has(self.scale), has(self.weights), has(self.ask),
                      has(self.plan)].filter(x, x).size() == 1'
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              safety:
                description: Safety bounds what an automatic run does without a person.
                properties:
                  maxLostFraction:
                    description: |-
                      MaxLostFraction of the fleet's clusters that may be lost; with more a person
                      decides.
                    maximum: 1
                    minimum: 0
                    type: number
                  minActiveCenters:
                    description: MinActiveCenters with a healthy cluster; with fewer
                      a person decides.
                    format: int32
                    maximum: 64
                    minimum: 0
                    type: integer
                  minVantageCenters:
                    default: 2
                    description: MinVantageCenters whose hub members confirm a loss;
                      with fewer a person decides.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              use:
                default: Ordered
                description: Use says whether the engine uses the plan by itself when
                  a center is lost.
                enum:
                - Ordered
                - Automatic
                type: string
              waves:
                description: |-
                  Waves order the applications beside spec.dependsOn of each, which may not
                  contradict them. What no wave selects comes last.
                items:
                  description: |-
                    PlanWave is a group of applications that are recovered together. A wave begins
                    when every application of the waves before it has been recovered or is stuck;
                    what depends on one that is stuck waits for it in any wave.
                  properties:
                    applications:
                      description: |-
                        Applications of the plan that are in this wave. One that several waves
                        select is in the first of them.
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
                          description: Names selects applications one by one.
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
                      description: Name of the wave, by which hooks refer to it.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    parallelism:
                      description: |-
                        Parallelism is how many applications of the wave are under way at once;
                        0 sets no limit. One that is stuck does not count.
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
            description: |-
              RecoveryPlanStatus says whether a run of the plan would succeed now. The condition
              Ready names what would stop it first.
            properties:
              conditions:
                description: 'Conditions has Ready: whether a run would succeed now.'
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
                description: Preflight are the checks of the whole plan, and of applications
                  those that fail.
                items:
                  description: PreflightCheck is one named question about one target.
                  properties:
                    check:
                      description: Check names the question, such as SyncSet or Capacity.
                      type: string
                    message:
                      description: Message says what is wrong, and the remedy.
                      type: string
                    result:
                      description: PreflightResult is Passed, Warning or Failed.
                      type: string
                    target:
                      description: Target is the cluster that was asked about, or
                        the part of a plan.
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

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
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
          Application is the unit of recovery: placements, datasets and services of
          its namespace that move together.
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
            description: ApplicationSpec names what moves together and how.
            properties:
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
                    description: Cluster has the replica to drill. The default is
                      the first replica that is streaming.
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
                      Schedule has the five fields of a crontab line, or is @hourly, @daily, @weekly or @monthly.
                      Times are in UTC, and at least one hour apart.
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
                description: FailoverPolicy says who decides, and how long a place
                  is held after a change.
                properties:
                  acrossRegions:
                    default: Approval
                    description: AcrossRegions says who decides a failover to another
                      region.
                    enum:
                    - Automatic
                    - Approval
                    - Manual
                    type: string
                  failback:
                    default: Manual
                    description: |-
                      Failback says who orders the way back to the datasets' home, the first
                      of their spec.members: a person (tripodctl failback), or the engine as
                      soon as the home is a caught-up copy and its hold time has passed.
                    enum:
                    - Manual
                    - Automatic
                    type: string
                  holdSeconds:
                    default: 600
                    description: |-
                      HoldSeconds is how long a cluster that was lost, or from which a failover
                      took the primary role, must be heard without a gap before it is an
                      automatic target, or the target of a failback, again.
                    format: int32
                    minimum: 0
                    type: integer
                  primaryFailure:
                    description: PrimaryFailure holds the thresholds at which a primary
                      in a healthy cluster has failed.
                    properties:
                      crashLimit:
                        description: CrashLimit is the number of crashes within one
                          minute at which a primary has failed. The default is 3.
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
                      restartSeconds:
                        description: RestartSeconds is how long the primary's pod
                          may take to come back after it has ended. The default is
                          20.
                        format: int32
                        minimum: 1
                        type: integer
                      storageTimeoutSeconds:
                        description: StorageTimeoutSeconds is how long one small write
                          to the primary's volume may take. The default is 30.
                        format: int32
                        minimum: 1
                        type: integer
                      unreachableSeconds:
                        description: UnreachableSeconds is how long the primary's
                          pod may be silent. The default is the duration of the lease.
                        format: int32
                        minimum: 1
                        type: integer
                      unresponsiveSeconds:
                        description: UnresponsiveSeconds is how long a primary may
                          do no work and answer no connection. The default is 5.
                        format: int32
                        minimum: 1
                        type: integer
                    type: object
                  withinRegion:
                    default: Automatic
                    description: WithinRegion says who decides a failover inside the
                      primary's region.
                    enum:
                    - Automatic
                    - Approval
                    - Manual
                    type: string
                type: object
              objectives:
                description: Objectives are compared with the copies and the last
                  move, in the condition ObjectivesMet.
                properties:
                  rpoSeconds:
                    description: RPOSeconds is the most that a move may lose, in seconds
                      of writes; 0 takes a synchronous copy.
                    format: int32
                    minimum: 0
                    type: integer
                  rtoSeconds:
                    description: RTOSeconds is the longest time without writes that
                      a move may take.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
              placements:
                description: |-
                  Placements names the Placements that run the application. They count for its health, and
                  the preflight checks their needs in every target.
                items:
                  type: string
                maxItems: 64
                type: array
              probe:
                description: Probe tests whether clients can reach the application.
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
                  service:
                    description: Service is a GlobalService of spec.services. The
                      leader probes each address that it resolves to.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - service
                type: object
                x-kubernetes-validations:
                - message: 'path is for HTTP and HTTPS: remove it, or set protocol'
                  rule: self.protocol != 'TCP' || !has(self.path)
                - message: 'caBundle is for HTTPS: remove it, or set protocol'
                  rule: self.protocol == 'HTTPS' || !has(self.caBundle)
              services:
                description: Services names the GlobalServices that follow the application.
                items:
                  type: string
                maxItems: 64
                type: array
              standby:
                description: Standby selects objects that Helm, Argo CD or kubectl
                  have deployed straight into a cluster.
                properties:
                  clusters:
                    description: |-
                      Clusters hold the objects. The application runs where its datasets have their primary.
                      Without datasets it runs in the first of these clusters until it is moved.
                    items:
                      description: |-
                        StandbyCluster is one cluster of a standby application, and what things are called there.
                        Clusters that use the same key in Registries or Hosts mean the same thing by its values.
                      properties:
                        hosts:
                          additionalProperties:
                            description: StandbyName is a host, or a registry with
                              its port and path.
                            maxLength: 253
                            pattern: ^[a-z0-9]([-a-z0-9._:/]*[a-z0-9])?$
                            type: string
                          description: 'Hosts are DNS names here, with all names below
                            them, such as {web: north.example.test}.'
                          maxProperties: 16
                          type: object
                        name:
                          description: Name is the cluster's.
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
                          description: 'Registries are the beginnings of images here,
                            such as {apps: registry.north.example/pay}.'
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
                  exclude:
                    description: Exclude names usual resources that are not selected,
                      such as secrets.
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
                      Include names resources to select beside the usual ones: ConfigMaps, Secrets, ServiceAccounts,
                      claims, Services, Deployments, StatefulSets, DaemonSets, CronJobs, autoscalers, disruption
                      budgets, Ingresses and NetworkPolicies.
                    items:
                      description: StandbyResource names a resource whose objects
                        are in namespaces.
                      properties:
                        apiVersion:
                          description: APIVersion is such as monitoring.coreos.com/v1.
                          maxLength: 253
                          pattern: ^([a-z0-9][-a-z0-9.]*/)?[a-z0-9]+$
                          type: string
                        resource:
                          description: Resource is the plural in lower case, such
                            as servicemonitors.
                          maxLength: 63
                          pattern: ^[a-z][-a-z0-9]*$
                          type: string
                      required:
                      - apiVersion
                      - resource
                      type: object
                      x-kubernetes-validations:
                      - message: 'pods, Jobs and events belong to one cluster, and
                          a copy would run or happen again: take it out'
                        rule: '!(self.apiVersion in [''v1'', ''batch/v1''] && self.resource
                          in [''pods'', ''jobs'', ''events''])'
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  selector:
                    description: Selector selects the objects by their labels; {}
                      selects all of the namespace.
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
            description: ApplicationStatus is where an application runs and whether
              it could move.
            properties:
              active:
                description: Active are the clusters with its primaries or, without
                  datasets, those that its names lead to.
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
                          description: Message describes the problem to people.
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
                    description: Recovery is Automatic, Approval, Manual or Blocked.
                    type: string
                  since:
                    description: Since is when State last changed.
                    format: date-time
                    type: string
                  state:
                    description: |-
                      State is the worst state of Problems, or Healthy. The others are Unavailable, Degraded,
                      Unknown, Progressing and Noncompliant.
                    type: string
                required:
                - since
                - state
                type: object
              lastDrill:
                description: LastDrill sums up the latest drill.
                properties:
                  cluster:
                    description: Cluster has the standby that was drilled.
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
                    description: Reason says in one word why the run is in its phase.
                    type: string
                  result:
                    description: Result is what each copy answered, or why there is
                      none.
                    type: string
                required:
                - name
                type: object
              lastRun:
                description: LastRun sums up the latest recovery run.
                properties:
                  name:
                    description: Name is the move's RecoveryRun.
                    type: string
                  phase:
                    description: Phase is the phase of that run.
                    type: string
                  rpo:
                    description: RPO says what the move has lost at most.
                    type: string
                  rtoSeconds:
                    description: RTOSeconds is the measured time until the service
                      was restored.
                    type: string
                required:
                - name
                type: object
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status answers.
                format: int64
                type: integer
              preflight:
                description: Preflight lists what a recovery would need, and whether
                  each target has it.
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
                      Checkpoints say, by resource, up to which resource version the deletions in Active have
                      become tombstones.
                    type: object
                  clusters:
                    description: Clusters say what each cluster holds and lacks.
                    items:
                      description: StandbyClusterStatus is one cluster of a standby
                        application.
                      properties:
                        checks:
                          description: Checks say what the cluster lacks to run them.
                            They are part of the application's preflight.
                          items:
                            description: PreflightCheck is one named question about
                              one target.
                            properties:
                              check:
                                description: Check names the question, such as SyncSet
                                  or Capacity.
                                type: string
                              message:
                                description: Message says what is wrong, and the remedy.
                                type: string
                              result:
                                description: PreflightResult is Passed, Warning or
                                  Failed.
                                type: string
                              target:
                                description: Target is the cluster that was asked
                                  about, or the part of a plan.
                                type: string
                            required:
                            - check
                            - result
                            type: object
                          type: array
                        name:
                          description: Name is the cluster's.
                          type: string
                        objects:
                          description: Objects counts the application's objects there.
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
                    description: Epoch grows with each change of Active. No object
                      is overwritten from a lower one.
                    format: int64
                    type: integer
                  former:
                    description: Former are the clusters that were active before.
                    items:
                      type: string
                    type: array
                  tombstones:
                    description: Tombstones are the deletions that some clusters have
                      not followed yet.
                    items:
                      description: StandbyTombstone records that an object was seen
                        to be deleted in the active cluster.
                      properties:
                        clusters:
                          description: Clusters have not followed yet.
                          items:
                            type: string
                          type: array
                        name:
                          description: Name is the object's.
                          type: string
                        resource:
                          description: Resource is such as deployments.apps.
                          type: string
                        uid:
                          description: UID is that of the deleted object.
                          type: string
                      required:
                      - clusters
                      - name
                      - resource
                      - uid
                      type: object
                    maxItems: 1000
                    type: array
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

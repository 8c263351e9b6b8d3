---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: cronjobhistories.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: CronJobHistory
    listKind: CronJobHistoryList
    plural: cronjobhistories
    singular: cronjobhistory
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="OnSchedule")].status
      name: On-Schedule
      type: string
    - jsonPath: .status.conditions[?(@.type=="OnSchedule")].reason
      name: Reason
      type: string
    - jsonPath: .status.jobs[0].name
      name: Last-Job
      type: string
    - jsonPath: .status.jobs[0].cluster
      name: Cluster
      type: string
    - jsonPath: .status.jobs[0].state
      name: State
      type: string
    - jsonPath: .status.missedCount
      name: Missed
      type: integer
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          CronJobHistory records which schedules of a CronJob have started in which cluster, and which were missed. The hub
          creates one for each CronJob that starts at most once in the fleet.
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
            description: Spec identifies the CronJob.
            properties:
              application:
                description: Application names the standby application that selects
                  the CronJob. It is empty for a placed CronJob.
                maxLength: 253
                type: string
              cronJob:
                description: CronJob is the CronJob's name.
                maxLength: 253
                type: string
            required:
            - cronJob
            type: object
          status:
            description: Status lists the started and the missed schedules.
            properties:
              clusters:
                description: Clusters lists the clusters that had the CronJob when
                  the hub last reached them.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              conditions:
                description: Conditions holds OnSchedule.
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
              decidedThrough:
                description: |-
                  DecidedThrough is the time up to which every schedule has been started or skipped. The hub starts only Jobs
                  that are scheduled later.
                format: date-time
                type: string
              incarnation:
                description: Incarnation identifies the hub that wrote this status.
                  A restored or recovered hub has another incarnation.
                format: int64
                type: integer
              jobs:
                description: Jobs lists the unfinished Jobs and the last 10 finished
                  ones, newest first.
                items:
                  description: ScheduledJob is the Job to which one schedule is assigned.
                  properties:
                    cluster:
                      description: Cluster is the Job's cluster.
                      type: string
                    name:
                      description: Name is the Job's name.
                      type: string
                    scheduledTime:
                      description: ScheduledTime is the time for which the Job was
                        scheduled.
                      format: date-time
                      type: string
                    since:
                      description: Since is when the Job entered its state.
                      format: date-time
                      type: string
                    started:
                      description: Started is true once the hub has seen the Job resumed.
                      type: boolean
                    state:
                      description: State is Starting, Running, Unknown, Abandoned,
                        Succeeded, Failed or Deleted.
                      enum:
                      - Starting
                      - Running
                      - Unknown
                      - Abandoned
                      - Succeeded
                      - Failed
                      - Deleted
                      type: string
                    uid:
                      description: |-
                        UID is the Job's UID. It is empty in an entry that stands for any Job that the cluster may have started while
                        the hub had no record.
                      type: string
                  required:
                  - cluster
                  - name
                  - scheduledTime
                  - since
                  - state
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              lastMissReportTime:
                description: |-
                  LastMissReportTime is when the hub last reported a missed schedule, other than one that the CronJob's
                  concurrency policy skipped for a running Job.
                format: date-time
                type: string
              missed:
                description: Missed lists the latest ranges of schedules that the
                  hub has not started, newest first.
                items:
                  description: MissedSchedules is a range of consecutive schedules
                    that were missed for one reason.
                  properties:
                    count:
                      description: Count is the number of schedules.
                      format: int64
                      type: integer
                    first:
                      description: First is the time of the first schedule.
                      format: date-time
                      type: string
                    last:
                      description: Last is the time of the last schedule.
                      format: date-time
                      type: string
                    reason:
                      description: |-
                        Reason is NotStarted, PreviousJobRunning, PreviousJobUnknown, StartUnconfirmed or NoRecord. With the last two,
                        the Job may have run.
                      type: string
                  required:
                  - count
                  - first
                  - last
                  - reason
                  type: object
                maxItems: 20
                type: array
                x-kubernetes-list-type: atomic
              missedCount:
                description: MissedCount is the number of all missed schedules.
                format: int64
                type: integer
              placement:
                description: Placement names the Placement that deploys the CronJob,
                  if any.
                type: string
              schedule:
                description: Schedule is the CronJob's last observed schedule, with
                  its time zone.
                type: string
              suspended:
                description: Suspended is true if a user has suspended or deleted
                  the CronJob, so that no Job is expected.
                type: boolean
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: backuppolicies.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: BackupPolicy
    listKind: BackupPolicyList
    plural: backuppolicies
    shortNames:
    - bpol
    singular: backuppolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.application
      name: Application
      type: string
    - jsonPath: .spec.stores
      name: Stores
      type: string
    - jsonPath: .status.lastGood
      name: Last-Good
      type: date
    - jsonPath: .status.conditions[?(@.type=="Fresh")].status
      name: Fresh
      type: string
    - jsonPath: .status.conditions[?(@.type=="Stored")].status
      name: Stored
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          BackupPolicy has Velero back up an application's namespace in the cluster where the
          application is active, and proves each backup by a restore in another cluster.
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
            description: BackupPolicySpec says when backups are taken, where they
              are kept, and how they are checked.
            properties:
              application:
                description: Application is the name of an Application in this namespace.
                maxLength: 253
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'the backups of a policy are those of one application:
                    make another policy'
                  rule: self == oldSelf
              check:
                description: Check decides whether a restored backup is good.
                properties:
                  clusters:
                    description: |-
                      Clusters may run the check. The first is taken that can read the store and has not
                      taken the backup.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  command:
                    description: Command is run without a shell.
                    items:
                      maxLength: 4096
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  image:
                    description: Image has the program.
                    maxLength: 512
                    minLength: 1
                    type: string
                  runAsUser:
                    description: RunAsUser is the user who can read the volumes; the
                      image's if absent.
                    format: int64
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  secret:
                    description: Secret names a Secret in the backup whose keys are
                      the program's environment.
                    maxLength: 253
                    type: string
                required:
                - clusters
                - command
                - image
                type: object
              hooks:
                description: Hooks make what pods have written consistent for the
                  moment of the snapshots.
                items:
                  description: |-
                    BackupHook runs commands in pods around the snapshots of their volumes. A command that
                    fails, or finds no pod, fails the backup.
                  properties:
                    after:
                      description: After runs when the snapshots are made, while their
                        data is still being uploaded.
                      items:
                        maxLength: 4096
                        type: string
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    before:
                      description: Before runs before the snapshots, without a shell.
                      items:
                        maxLength: 4096
                        type: string
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    container:
                      description: Container runs the commands; the pod's first if
                        absent.
                      maxLength: 63
                      type: string
                    name:
                      description: Name tells the hook from the others.
                      maxLength: 63
                      minLength: 1
                      type: string
                    pods:
                      additionalProperties:
                        type: string
                      description: Pods are selected by these labels.
                      maxProperties: 16
                      minProperties: 1
                      type: object
                    timeoutSeconds:
                      default: 30
                      description: TimeoutSeconds bounds each command.
                      format: int32
                      maximum: 3600
                      minimum: 1
                      type: integer
                  required:
                  - name
                  - pods
                  type: object
                  x-kubernetes-validations:
                  - message: 'a hook needs a command: give before, after or both'
                    rule: has(self.before) || has(self.after)
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              maxAgeSeconds:
                description: |-
                  MaxAgeSeconds is how old the newest good backup outside the application's center may
                  be before Fresh is False.
                format: int32
                minimum: 1
                type: integer
              schedules:
                description: |-
                  Schedules say when a backup is taken. A backup that several of them ask for is taken
                  once, and kept for the longest of their times.
                items:
                  description: BackupSchedule is one rhythm of backups.
                  properties:
                    cron:
                      description: Cron has the five fields of a crontab line, or
                        is @hourly, @daily, @weekly or @monthly; in UTC.
                      maxLength: 128
                      minLength: 1
                      type: string
                    keepHours:
                      description: |-
                        KeepHours is how long such a backup is kept. The newest good backup of each store, and
                        one that a run has chosen, are kept for longer.
                      format: int32
                      maximum: 262800
                      minimum: 1
                      type: integer
                  required:
                  - cron
                  - keepHours
                  type: object
                maxItems: 8
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              stores:
                description: |-
                  Stores name Velero's BackupStorageLocations, which have the same names in every
                  cluster and the label tripod.dev/center. Each store gets backups of its own.
                items:
                  maxLength: 63
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                  type: string
                maxItems: 4
                minItems: 2
                type: array
                x-kubernetes-list-type: set
              timeoutSeconds:
                default: 14400
                description: TimeoutSeconds bounds the taking of one backup, and its
                  restore and check.
                format: int32
                maximum: 604800
                minimum: 10
                type: integer
            required:
            - application
            - check
            - maxAgeSeconds
            - schedules
            - stores
            type: object
          status:
            description: 'BackupPolicyStatus is the journal of a policy: the next
              leader goes on from it.'
            properties:
              backups:
                description: Backups are those that have not expired or are retained,
                  and the last that have failed, oldest first.
                items:
                  description: Backup is one backup in one store.
                  properties:
                    changedAt:
                      description: ChangedAt is when the backup entered its phase.
                      format: date-time
                      type: string
                    checkedIn:
                      description: CheckedIn is the cluster that restores and checks
                        the backup.
                      type: string
                    cluster:
                      description: Cluster has taken the backup.
                      type: string
                    epoch:
                      description: Epoch is the sum of the epochs of the application's
                        datasets at that time.
                      format: int64
                      type: integer
                    expiresAt:
                      description: ExpiresAt is when the backup is deleted, unless
                        it is retained.
                      format: date-time
                      type: string
                    message:
                      description: Message says what the backup waits for, why it
                        has failed, or why it is retained after ExpiresAt.
                      type: string
                    name:
                      description: Name is that of Velero's Backup, too.
                      type: string
                    phase:
                      description: Phase is Taking, Taken, Checking, Good or Failed.
                        Only a good backup is restored by a run.
                      type: string
                    startedAt:
                      description: 'StartedAt is an instant before the backup: it
                        holds what was written until then.'
                      format: date-time
                      type: string
                    store:
                      description: Store holds the backup.
                      type: string
                  required:
                  - changedAt
                  - cluster
                  - expiresAt
                  - name
                  - phase
                  - startedAt
                  - store
                  type: object
                type: array
              conditions:
                description: Conditions are Fresh and Stored.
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
              lastGood:
                description: |-
                  LastGood is when the newest good backup was begun that the loss of the application's
                  center would leave.
                format: date-time
                type: string
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status answers.
                format: int64
                type: integer
              stores:
                description: Stores are those of the spec, as the clusters see them.
                items:
                  description: BackupStore is what is known of one store.
                  properties:
                    availableIn:
                      description: AvailableIn are the clusters whose Velero reaches
                        the store.
                      items:
                        type: string
                      type: array
                    center:
                      description: Center is where the store keeps its data.
                      type: string
                    failures:
                      description: Failures counts the backups that have failed since
                        the last good one.
                      format: int32
                      type: integer
                    lastStartedAt:
                      description: LastStartedAt is when the last backup to this store
                        was begun.
                      format: date-time
                      type: string
                    lockedDays:
                      description: LockedDays is for how long nobody can delete what
                        is written to the store.
                      format: int32
                      type: integer
                    message:
                      description: Message says why the store gets no backup now.
                      type: string
                    name:
                      description: Name is that of the BackupStorageLocation.
                      type: string
                    request:
                      description: Request is the value of the annotation tripod.dev/backup-request
                        at that time.
                      type: string
                  required:
                  - name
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

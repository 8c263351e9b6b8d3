---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
    - jsonPath: .status.conditions[?(@.type=="Restorable")].status
      name: Restorable
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          BackupPolicy schedules Velero backups of an application's namespace in its active cluster. Each backup is verified by
          a restore in another cluster. With spec.continuous, it archives the application's databases continuously instead.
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
            description: Spec is the desired state of the BackupPolicy.
            properties:
              application:
                description: Application is the name of an Application in this namespace.
                maxLength: 253
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'application is immutable: create another BackupPolicy'
                  rule: self == oldSelf
              check:
                description: Check verifies each backup after a test restore. It is
                  optional with continuous.
                properties:
                  clusters:
                    description: |-
                      Clusters lists the clusters that may run the check. The hub uses the first one that can read the store and did
                      not take the backup.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  command:
                    description: Command is the command to run. It is not run in a
                      shell.
                    items:
                      maxLength: 4096
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  image:
                    description: Image is the container image that provides the command.
                    maxLength: 512
                    minLength: 1
                    type: string
                  imagePullSecrets:
                    description: |-
                      ImagePullSecrets names Secrets in the backup with which the image is pulled. The default is all pull Secrets of
                      the namespace's pods and ServiceAccounts.
                    items:
                      maxLength: 253
                      pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  runAsUser:
                    description: RunAsUser is the UID of a user that can read the
                      volumes. The default is the image's user.
                    format: int64
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  secret:
                    description: Secret names a Secret in the backup. Its keys become
                      the command's environment variables.
                    maxLength: 253
                    type: string
                required:
                - clusters
                - command
                - image
                type: object
              continuous:
                description: |-
                  Continuous archives the WAL or binlogs of the application's PostgreSQL, MySQL and MariaDB Datasets, without
                  Velero. The schedules then take base backups. It cannot be added or removed.
                properties:
                  checkCron:
                    description: |-
                      CheckCron says when the hub restores a random point in time and runs spec.check against it. It has the format of a
                      schedule's cron, and the default is @daily. The stores take turns. It has no effect without spec.check.
                    maxLength: 128
                    type: string
                  egressCIDRs:
                    description: |-
                      EgressCIDRs are the networks of the stores. If NetworkPolicies restrict the egress of a database's pod, Tripod adds
                      one that allows the stores' ports in these networks.
                    items:
                      maxLength: 64
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  keySecret:
                    description: KeySecret names a Secret in this namespace. Its key
                      "key" holds the age identity that encrypts the archive.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                    type: string
                  logBudget:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      LogBudget is how much WAL or binlog a replica retains for a store that lags. Beyond it, that store's interval
                      ends. The default is a quarter of the replica's volume.
                    pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                    x-kubernetes-int-or-string: true
                  maxLagSeconds:
                    default: 30
                    description: MaxLagSeconds is the longest time for which a commit
                      may be missing from a store. After that, the Fresh condition
                      is False.
                    format: int32
                    maximum: 86400
                    minimum: 10
                    type: integer
                  sidecar:
                    description: Sidecar overrides the defaults of the container that
                      archives.
                    properties:
                      image:
                        description: |-
                          Image is the container's image. For PostgreSQL, the default is the image "archiver" in the registry of the pod's
                          tripod-guard image, with the same tag. For MySQL and MariaDB, it is the database's image.
                        maxLength: 512
                        pattern: ^[a-zA-Z0-9][-a-zA-Z0-9._:/@]*$
                        type: string
                      limits:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: Limits are the container's resource limits. Setting
                          requests or limits turns both defaults off.
                        maxProperties: 8
                        type: object
                      requests:
                        additionalProperties:
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                          x-kubernetes-int-or-string: true
                        description: |-
                          Requests are the container's resource requests. By default, it has small requests and limits for the resources for
                          which the database's container has them.
                        maxProperties: 8
                        type: object
                    type: object
                  windowHours:
                    default: 336
                    description: WindowHours is how far back every point in time must
                      be restorable.
                    format: int32
                    maximum: 262800
                    minimum: 1
                    type: integer
                required:
                - keySecret
                type: object
              hooks:
                description: Hooks run commands in pods so that their data is consistent
                  when the snapshots are taken.
                items:
                  description: |-
                    BackupHook runs commands in pods before and after their volumes are snapshotted. The backup fails if a command fails
                    or no pod matches. The volumes of other pods are copied at a different time.
                  properties:
                    after:
                      description: |-
                        After is the command to run once the snapshots exist, while their data is still being uploaded. For a volume
                        without snapshots, it runs after the upload.
                      items:
                        maxLength: 4096
                        type: string
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    before:
                      description: Before is the command to run before the snapshots.
                        It is not run in a shell.
                      items:
                        maxLength: 4096
                        type: string
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    container:
                      description: Container is the container in which the commands
                        run. The default is the pod's first container.
                      maxLength: 63
                      type: string
                    name:
                      description: Name identifies the hook within the policy.
                      maxLength: 63
                      minLength: 1
                      type: string
                    pods:
                      additionalProperties:
                        type: string
                      description: Pods selects the pods by their labels.
                      maxProperties: 16
                      minProperties: 1
                      type: object
                    timeoutSeconds:
                      default: 30
                      description: TimeoutSeconds limits how long each command may
                        run.
                      format: int32
                      maximum: 3600
                      minimum: 1
                      type: integer
                  required:
                  - name
                  - pods
                  type: object
                  x-kubernetes-validations:
                  - message: 'a hook requires a command: set before, after or both'
                    rule: has(self.before) || has(self.after)
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              maxAgeSeconds:
                description: |-
                  MaxAgeSeconds is the maximum age of the newest verified backup outside the application's center. After that, the
                  Fresh condition is False. With continuous, it is optional, and limits the age of each store's newest base backup.
                format: int32
                minimum: 1
                type: integer
              schedules:
                description: |-
                  Schedules say when backups are taken. If several schedules are due at once, one backup is taken and kept for the
                  longest of their retention periods.
                items:
                  description: BackupSchedule is one backup schedule with its retention
                    period.
                  properties:
                    cron:
                      description: Cron is a five-field cron expression, or @hourly,
                        @daily, @weekly or @monthly. Times are in UTC.
                      maxLength: 128
                      minLength: 1
                      type: string
                    keepHours:
                      description: |-
                        KeepHours is the retention period. The newest verified backup of each store, and any backup that a run has
                        selected, are kept longer.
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
                  Stores names Velero BackupStorageLocations. Each must have the same name in every cluster and the label
                  tripod.dev/center. A separate backup is taken for each store. With continuous, each name is that of a Secret in
                  this namespace that describes an S3 bucket.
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
                description: |-
                  TimeoutSeconds limits how long a backup may take. The same limit applies to its test restore and check, and to
                  the download of its volumes in any other restore.
                format: int32
                maximum: 604800
                minimum: 10
                type: integer
            required:
            - application
            - schedules
            - stores
            type: object
            x-kubernetes-validations:
            - message: 'continuous cannot be added or removed: create another BackupPolicy'
              rule: has(self.continuous) == has(oldSelf.continuous)
            - message: check is required, unless continuous is set
              rule: has(self.continuous) || has(self.check)
            - message: maxAgeSeconds is required, unless continuous is set
              rule: has(self.continuous) || has(self.maxAgeSeconds)
            - message: 'hooks apply only to Velero backups: remove them from a policy
                with continuous'
              rule: '!has(self.continuous) || !has(self.hooks) || size(self.hooks)
                == 0'
          status:
            description: Status is the observed state of the BackupPolicy.
            properties:
              archives:
                description: Archives has an entry for each Dataset and store of a
                  policy with spec.continuous.
                items:
                  description: Archive is the state of one Dataset's archive in one
                    store. Its times are updated about once a minute.
                  properties:
                    archivedThrough:
                      description: ArchivedThrough is a time up to which the store
                        has every commit.
                      format: date-time
                      type: string
                    dataset:
                      description: Dataset is the name of the archived Dataset.
                      type: string
                    intervals:
                      description: Intervals lists the latest eight restorable periods,
                        oldest first. They are computed from the store's contents.
                      items:
                        description: ArchiveInterval is a period to any moment of
                          which a database can be restored. Its ends are rounded inwards
                          to seconds.
                        properties:
                          from:
                            description: From is the earliest restorable time.
                            format: date-time
                            type: string
                          gap:
                            description: Gap says why the interval has ended. It is
                              empty if the interval ends with the store's newest WAL
                              or binlog.
                            type: string
                          to:
                            description: To is the latest restorable time.
                            format: date-time
                            type: string
                        required:
                        - from
                        - to
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    lastBackup:
                      description: LastBackup is the newest base backup.
                      properties:
                        bytes:
                          description: Bytes is the size of the restored data.
                          format: int64
                          type: integer
                        finishedAt:
                          description: FinishedAt is when the backup was complete.
                          format: date-time
                          type: string
                        name:
                          description: Name identifies the backup within the archive.
                          type: string
                      required:
                      - finishedAt
                      - name
                      type: object
                    listedAt:
                      description: ListedAt is when a replica last read the store's
                        contents.
                      format: date-time
                      type: string
                    lockedDays:
                      description: LockedDays is the bucket's default retention in
                        compliance mode.
                      format: int32
                      type: integer
                    message:
                      description: Message describes that problem and the next step.
                      type: string
                    reason:
                      description: Reason is Archiving, or names the most serious
                        problem.
                      type: string
                    retainedBytes:
                      description: RetainedBytes is the largest amount of WAL or binlogs
                        that a replica retains for the store.
                      format: int64
                      type: integer
                    store:
                      description: Store is the name of the store's Secret.
                      type: string
                  required:
                  - dataset
                  - reason
                  - store
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              backups:
                description: Backups lists the unexpired and retained backups and
                  the latest failed ones, oldest first.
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
                      description: Cluster is the cluster in which the backup was
                        taken.
                      type: string
                    epoch:
                      description: Epoch is the sum of the epochs of the application's
                        Datasets when the backup was taken.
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
                      description: Name is the name of the backup and of Velero's
                        Backup object.
                      type: string
                    phase:
                      description: Phase is Taking, Taken, Checking, Good or Failed.
                        A run restores only Good backups.
                      type: string
                    startedAt:
                      description: StartedAt is a time just before the backup started.
                        The backup contains everything written until then.
                      format: date-time
                      type: string
                    store:
                      description: Store is the store that contains the backup.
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
                description: Conditions are Fresh, Stored and Restorable. With spec.continuous,
                  there are also BackedUp and RestoreVerified.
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
              hookWarning:
                description: HookWarning names the volumes of the latest backup that
                  the hooks did not cover.
                type: string
              lastGood:
                description: |-
                  LastGood is the start time of the newest verified backup that would survive the loss of the application's center.
                  With spec.continuous, it is the latest time to which every Dataset can be restored.
                format: date-time
                type: string
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              publicKey:
                description: PublicKey is the age recipient of the key that encrypts
                  the archives. The hub refuses any other key for this policy.
                type: string
              requirements:
                description: Requirements lists what a restore of these backups needs
                  in its target cluster, up to 400 entries.
                items:
                  description: BackupRequirement is a dependency of a range of backups,
                    with its state in each target cluster.
                  properties:
                    from:
                      description: From is the start time of the first backup with
                        this requirement.
                      format: date-time
                      type: string
                    kind:
                      description: |-
                        Kind is DataStorageClass, NodeAgent, APIResource, NodePort, ClusterRoleBinding, ClusterRole, StorageClass,
                        PriorityClass, RuntimeClass, IngressClass, Secret or PersistentVolumeClaim.
                      type: string
                    name:
                      description: |-
                        Name is the name of the object or API resource, or the port number. For a ClusterRoleBinding, it is the name of
                        the bound ClusterRole.
                      type: string
                    takenIn:
                      description: TakenIn is the cluster in which these backups were
                        taken.
                      type: string
                    targets:
                      additionalProperties:
                        type: string
                      description: |-
                        Targets has an entry for each cluster that was checked. The value is empty if the cluster meets the requirement,
                        and otherwise describes the problem.
                      type: object
                    until:
                      description: Until is the start time of the last backup with
                        this requirement.
                      format: date-time
                      type: string
                  required:
                  - from
                  - kind
                  - takenIn
                  - until
                  type: object
                type: array
              restoreChecks:
                description: RestoreChecks lists the running and the latest finished
                  restore checks of a policy with spec.continuous, oldest first.
                items:
                  description: RestoreCheck is a test restore of one Dataset from
                    one store, followed by the command of spec.check.
                  properties:
                    cluster:
                      description: Cluster is the cluster that runs the check. It
                        did not have the primary when the check started.
                      type: string
                    dataset:
                      description: Dataset is the Dataset whose archive is restored.
                      type: string
                    finishedAt:
                      description: FinishedAt is when the check reached its final
                        phase.
                      format: date-time
                      type: string
                    message:
                      description: Message says what the check is doing, or why it
                        has failed.
                      type: string
                    name:
                      description: Name is the name of the check's temporary objects
                        in its cluster.
                      type: string
                    phase:
                      description: Phase is Running, Passed or Failed.
                      type: string
                    request:
                      description: Request is the value of the annotation tripod.dev/check-request
                        when the check started.
                      type: string
                    restoreSeconds:
                      description: RestoreSeconds is the time from the creation of
                        the check's pod until the restored database accepted connections.
                      format: int32
                      type: integer
                    signature:
                      description: Signature is the hub's base64-encoded signature
                        of a finished check. `tripodctl restore checks` verifies it.
                      type: string
                    startedAt:
                      description: StartedAt is when the hub started the check.
                      format: date-time
                      type: string
                    store:
                      description: Store is the store from which the archive is read.
                      type: string
                    target:
                      description: Target is the randomly chosen time to which the
                        database is restored.
                      format: date-time
                      type: string
                  required:
                  - cluster
                  - dataset
                  - name
                  - phase
                  - startedAt
                  - store
                  - target
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              stores:
                description: Stores shows the state of each store in spec.stores,
                  as the clusters report it.
                items:
                  description: BackupStore is the observed state of one backup store.
                  properties:
                    availableIn:
                      description: AvailableIn lists the clusters in which Velero
                        can reach the store.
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
                        started.
                      format: date-time
                      type: string
                    lockedDays:
                      description: LockedDays is the number of days for which objects
                        in the store cannot be deleted.
                      format: int32
                      type: integer
                    lockedUntil:
                      description: LockedUntil is when the object lock of that repository's
                        oldest files ends. Every later backup depends on them.
                      format: date-time
                      type: string
                    message:
                      description: Message explains why no backup can currently be
                        written to the store.
                      type: string
                    name:
                      description: Name is the name of the BackupStorageLocation,
                        or of the Secret of a continuous archive's store.
                      type: string
                    repositoryCreatedAt:
                      description: RepositoryCreatedAt is when Velero created the
                        repository that holds the namespace's volume data in this
                        store.
                      format: date-time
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

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: datasets.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: Dataset
    listKind: DatasetList
    plural: datasets
    shortNames:
    - dset
    singular: dataset
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.driver
      name: Driver
      type: string
    - jsonPath: .spec.protection
      name: Protection
      type: string
    - jsonPath: .status.primary
      name: Primary
      type: string
    - jsonPath: .status.epoch
      name: Epoch
      type: integer
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.syncSet
      name: SyncSet
      type: string
    - jsonPath: .status.quorum.standbys
      name: Quorum
      type: string
    - jsonPath: .status.conditions[?(@.type=="Protected")].status
      name: Protected
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Dataset is replicated state: a database or a volume group, one copy per
          cluster, of which one is the primary.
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
            description: DatasetSpec declares the copies.
            properties:
              driver:
                description: Driver is built in, or the name of a driver socket.
                maxLength: 63
                minLength: 1
                type: string
              members:
                description: |-
                  Members hold the copies; the first one is the first primary and the home:
                  a failback leads to it.
                items:
                  description: DatasetMember is one copy.
                  properties:
                    address:
                      description: Address is HOST:PORT where the other members reach
                        this copy.
                      maxLength: 253
                      type: string
                    cluster:
                      description: Cluster holds the copy.
                      maxLength: 63
                      minLength: 1
                      type: string
                    link:
                      default: Synchronous
                      description: Link Synchronous lets the copy join the sync set;
                        commits wait for an Asynchronous one only while it stands
                        in.
                      enum:
                      - Synchronous
                      - Asynchronous
                      type: string
                    parameters:
                      additionalProperties:
                        type: string
                      description: Parameters are the driver's, for instance statefulSet
                        for postgresql.
                      maxProperties: 32
                      type: object
                  required:
                  - cluster
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - cluster
                x-kubernetes-list-type: map
              minimumReplicas:
                description: |-
                  MinimumReplicas 2 makes a new primary acknowledge no write until a second replica has it.
                  With the default of 1, writes continue on one replica while no other remains after a failover.
                format: int32
                maximum: 2
                minimum: 1
                type: integer
              protection:
                default: ZeroLoss
                description: |-
                  Protection says what the loss of a synchronous standby costs. Under ZeroLoss writes
                  wait until a stand-in has taken its place, or until it is back. Under MaxAvailability writes go on without the standby
                  after some seconds. Under Asynchronous writes never wait, and a failover may lose some.
                enum:
                - ZeroLoss
                - MaxAvailability
                - Asynchronous
                type: string
              standIn:
                description: |-
                  StandIn says whether an asynchronous member takes the place of a synchronous standby that
                  is unavailable, restarts or is under maintenance. Commits then wait for the round trip to
                  that member. With PostgreSQL, that member also joins a quorum, so that writes do not pause.
                  The default is Automatic.
                enum:
                - Automatic
                - Never
                type: string
              verification:
                description: Verification schedules and throttles the comparison of
                  table contents between the primary and its replicas.
                properties:
                  dutyPercent:
                    description: |-
                      DutyPercent is the share of the time during which a verification reads the databases. The
                      default is 5. A higher value finishes sooner and slows clients down more.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  schedule:
                    description: |-
                      Schedule has the five fields of a crontab line, or is @hourly, @daily, @weekly or @monthly, in
                      UTC. Without a schedule, only `tripodctl verify` starts a verification.
                    maxLength: 128
                    type: string
                type: object
            required:
            - driver
            - members
            type: object
            x-kubernetes-validations:
            - message: 'ZeroLoss answers no commit early: leave the parameter synchronous_commit
                out, or choose another protection'
              rule: self.protection != 'ZeroLoss' || self.driver != 'postgresql' ||
                self.members.all(m, !has(m.parameters) || !('synchronous_commit' in
                m.parameters) || m.parameters['synchronous_commit'] == 'on')
            - message: synchronous_commit is 'on', or 'session' where sessions may
                choose less while no standby is waited for
              rule: self.driver != 'postgresql' || self.members.all(m, !has(m.parameters)
                || !('synchronous_commit' in m.parameters) || m.parameters['synchronous_commit']
                in ['on', 'session'])
            - message: 'minimumReplicas 2 requires the protection ZeroLoss and at
                least two members: lower it in the same change'
              rule: '!has(self.minimumReplicas) || self.minimumReplicas < 2 || self.protection
                == ''ZeroLoss'' && size(self.members) > 1'
          status:
            description: 'DatasetStatus is committed state: roles are granted from
              it alone.'
            properties:
              catchUp:
                description: |-
                  CatchUp is what a switchover knows of the two copies, from the phase
                  Closing until its target is the primary.
                properties:
                  finalBytes:
                    description: FinalBytes is FinalPosition as a number.
                    format: int64
                    type: integer
                  finalPosition:
                    description: |-
                      FinalPosition is where the log of the closed primary ends, in the
                      driver's form, and FinalBytes the same as a number; 0 until it has closed.
                    maxLength: 253
                    type: string
                  target:
                    description: Target is the cluster that takes over.
                    maxLength: 63
                    type: string
                  targetBytes:
                    description: TargetBytes is TargetPosition as a number.
                    format: int64
                    type: integer
                  targetPosition:
                    description: |-
                      TargetPosition is how far the target's log reached after that. It is
                      committed together with the epoch.
                    maxLength: 253
                    type: string
                required:
                - target
                type: object
              conditions:
                description: Conditions are Available, Protected, WritesWait, UpToDate,
                  Diverged and ReplicasEqual.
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
              epoch:
                description: Epoch numbers role changes; it only grows.
                format: int64
                type: integer
              failsafe:
                description: |-
                  Failsafe is true once a grant may have let pledges keep the primary while no
                  hub renews its lease: elapsed time alone then proves no stop of it. A role
                  change that has proven one begins anew.
                type: boolean
              fenceProof:
                description: |-
                  FenceProof is how PreviousPrimary was proven stopped before the
                  promotion at Epoch; committed together with Phase Promoting.
                type: string
              firstStandby:
                description: FirstStandby is set from a promotion until the new primary's
                  first standby has joined the sync set.
                properties:
                  cluster:
                    description: Cluster holds the standby.
                    maxLength: 63
                    type: string
                  epoch:
                    description: Epoch is that of the new primary.
                    format: int64
                    type: integer
                  positionBytes:
                    description: PositionBytes is the primary's position at that time.
                      The standby must reach it before it joins.
                    format: int64
                    type: integer
                  since:
                    description: Since is when the new primary first reported that
                      it runs.
                    format: date-time
                    type: string
                required:
                - cluster
                - epoch
                type: object
              formerMembers:
                description: |-
                  FormerMembers were members at this epoch: the primary may still live on a
                  pledge of theirs.
                items:
                  type: string
                type: array
              lastFailure:
                description: LastFailure is the last fault of a primary in a healthy
                  cluster that led to a failover.
                properties:
                  at:
                    description: At is when the failover took the role.
                    format: date-time
                    type: string
                  cluster:
                    description: Cluster had the primary.
                    maxLength: 63
                    type: string
                  epoch:
                    description: Epoch is the one that the failover began.
                    format: int64
                    type: integer
                  reason:
                    description: Reason is the kind of fault.
                    maxLength: 63
                    type: string
                required:
                - at
                - cluster
                - epoch
                - reason
                type: object
              lingers:
                description: |-
                  Lingers is a former primary that may go on until Primary is promoted, on the pledge
                  that Primary does not give from then on: another copy takes the role only with a
                  proof of its own that it has stopped. Empty while the dataset is Steady.
                maxLength: 63
                type: string
              losslessEpochs:
                description: |-
                  LosslessEpochs are the last epochs that a failover began with every acknowledged write. A replica
                  discards without an approval what such an epoch's primary does not have.
                items:
                  format: int64
                  type: integer
                maxItems: 8
                type: array
              members:
                description: Members are the last observations of the copies.
                items:
                  description: DatasetMemberStatus is the last observation of one
                    copy.
                  properties:
                    acknowledges:
                      description: Acknowledges names the standbys this member waits
                        for, when primary.
                      items:
                        type: string
                      type: array
                    cluster:
                      description: Cluster holds the copy.
                      type: string
                    copy:
                      description: |-
                        Copy says whether the volume holds a whole copy. It is Empty when the guard
                        finds nothing on it, whatever was there before, and stays Partial from
                        the first sight of a copy that is being made until the copy was seen to
                        run, however often the cluster or the hub's leader is lost in between.
                      type: string
                    epoch:
                      description: Epoch is the one that the member acts on.
                      format: int64
                      type: integer
                    fault:
                      description: Fault says why the database does not work, if its
                        agent knows.
                      maxLength: 63
                      type: string
                    guarded:
                      description: GuardCoverage says whether every process that can
                        write is guarded.
                      type: string
                    heldSince:
                      description: |-
                        HeldSince is set when a failover took the primary role from the member, and
                        again with each loss. It is no automatic target, and no target of a
                        failback, until it has been heard without a gap for the hold time, which
                        clears the mark.
                      format: date-time
                      type: string
                    lagBytes:
                      description: LagBytes is how much of the primary's log the copy
                        lacks; absent when unknown.
                      format: int64
                      type: integer
                    lagHistory:
                      description: LagHistory samples LagSeconds over the last day.
                      properties:
                        intervalSeconds:
                          description: IntervalSeconds is the length of each interval.
                          format: int32
                          type: integer
                        maxSeconds:
                          description: MaxSeconds has one value for each interval,
                            oldest first. The value is -1 if the lag was unknown.
                          items:
                            format: int64
                            type: integer
                          type: array
                          x-kubernetes-list-type: atomic
                        start:
                          description: Start is when the first interval began.
                          format: date-time
                          type: string
                      required:
                      - intervalSeconds
                      - maxSeconds
                      - start
                      type: object
                    lagSeconds:
                      description: LagSeconds is how far the copy is behind the primary;
                        absent when unknown.
                      format: int64
                      type: integer
                    lastGuarded:
                      description: |-
                        LastGuarded is true if the copy was fully guarded when its guard last reported. It keeps
                        its value while the guard is silent or not connected.
                      type: boolean
                    message:
                      description: Message is the driver's remark on the state.
                      type: string
                    observedAt:
                      description: ObservedAt is when the agent saw the copy so.
                      format: date-time
                      type: string
                    position:
                      description: Position is the driver's, for instance a PostgreSQL
                        LSN as X/Y.
                      type: string
                    role:
                      description: 'Role is what the hub grants the copy: Primary,
                        Replica or None.'
                      type: string
                    state:
                      description: MemberState is what the driver observed of one
                        copy.
                      type: string
                    timeline:
                      description: Timeline is the branch of the log that the copy
                        is on.
                      format: int64
                      type: integer
                    waits:
                      description: |-
                        Waits says which work or fault keeps the copy from its role, with the progress or
                        the remedy.
                      type: string
                  required:
                  - cluster
                  type: object
                type: array
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status answers.
                format: int64
                type: integer
              phase:
                description: Phase is Steady, or Closing, Fencing or Promoting during
                  a move; empty before the first primary.
                type: string
              previousPrimary:
                description: PreviousPrimary is being fenced while Phase is Fencing.
                type: string
              primary:
                description: |-
                  Primary is the cluster with the primary role at Epoch, or the coming
                  one while Phase is Fencing or Promoting.
                type: string
              quorum:
                description: Quorum is set while commits wait for any one of several
                  standbys.
                properties:
                  ending:
                    description: |-
                      Ending is true once the primary is told to wait for the sync target alone. The quorum holds
                      until that standby is in the sync set.
                    type: boolean
                  standbys:
                    description: Standbys begin with the synchronous standby.
                    items:
                      type: string
                    maxItems: 16
                    minItems: 2
                    type: array
                required:
                - standbys
                type: object
              replacement:
                description: Replacement is set while a synchronous standby is being
                  replaced, or is replaced.
                properties:
                  epoch:
                    description: Epoch is the one at which the other fields hold.
                    format: int64
                    type: integer
                  leaving:
                    description: Leaving are members of the sync set that may leave
                      it soon. Replicas are told not to count on them.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                  optional:
                    description: |-
                      Optional is true when the stand-ins replace no standby of this epoch, as after a failover.
                      Writes then continue without a stand-in that fails.
                    type: boolean
                  standIns:
                    description: StandIns are the asynchronous members that the primary
                      is told to wait for.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                required:
                - epoch
                type: object
              restored:
                description: |-
                  Restored is the backup that was chosen with the last role change of a dataset that
                  moves by restore.
                properties:
                  cluster:
                    description: Cluster has taken the backup.
                    type: string
                  epoch:
                    description: Epoch begins with the backup.
                    format: int64
                    type: integer
                  name:
                    description: Name of the backup.
                    type: string
                  startedAt:
                    description: StartedAt is an instant before the backup.
                    format: date-time
                    type: string
                required:
                - cluster
                - epoch
                - name
                - startedAt
                type: object
              returnedRun:
                description: |-
                  ReturnedRun is the switchover that last gave the role back to Primary at
                  this epoch: it does not close it a second time.
                maxLength: 253
                type: string
              returnedUID:
                description: ReturnedUID tells ReturnedRun from later runs of its
                  name.
                type: string
              rollout:
                description: Rollout is set while the copies restart in turn for a
                  planned change.
                properties:
                  epoch:
                    description: Epoch is the one at which the other fields hold.
                    format: int64
                    type: integer
                  restarting:
                    description: Restarting is the standby whose turn it is. It leaves
                      the sync set for its restart.
                    maxLength: 63
                    type: string
                  since:
                    description: Since is when a copy was first seen to be outdated
                      at Epoch.
                    format: date-time
                    type: string
                  standIn:
                    description: StandIn is an asynchronous member that is in the
                      sync set meanwhile.
                    maxLength: 63
                    type: string
                required:
                - epoch
                - since
                type: object
              run:
                description: Run is the recovery run that owns the role change under
                  way.
                type: string
              runUID:
                description: RunUID tells Run from later runs of its name.
                type: string
              syncGeneration:
                description: SyncGeneration counts the changes of SyncTarget.
                format: int64
                type: integer
              syncSet:
                description: |-
                  SyncSet holds the members that surely have every acknowledged write.
                  A committed fact, not an observation: the primary stops waiting for a member only
                  after that member has left the set.
                items:
                  type: string
                type: array
              syncTarget:
                description: |-
                  SyncTarget holds the standbys that the primary is told to wait for; it
                  contains the sync set's, and those that are about to join it.
                items:
                  type: string
                type: array
              unsettledAfter:
                description: |-
                  UnsettledAfter is a revision of the store before the first promotion since the
                  dataset was last Steady: whoever was named the primary after it may have
                  acknowledged what no other copy holds. 0 while it is Steady.
                format: int64
                type: integer
              verification:
                description: Verification holds the results of comparing each replica's
                  table contents with the primary.
                properties:
                  phase:
                    description: Phase is Pending, Running or Completed.
                    type: string
                  progress:
                    description: Progress is set while the phase is Running.
                    properties:
                      cluster:
                        description: Cluster holds the replica that is being compared.
                        maxLength: 63
                        type: string
                      percent:
                        description: Percent estimates how much of the replica's data
                          has been compared.
                        format: int32
                        type: integer
                      table:
                        description: Table is the table that is being compared.
                        maxLength: 512
                        type: string
                    required:
                    - cluster
                    - percent
                    type: object
                  replicas:
                    description: Replicas holds the last result for each replica that
                      was verified.
                    items:
                      description: ReplicaVerification is the result of comparing
                        one replica with the primary.
                      properties:
                        checkedAt:
                          description: CheckedAt is when the result was recorded.
                          format: date-time
                          type: string
                        cluster:
                          description: Cluster holds the replica.
                          maxLength: 63
                          type: string
                        copyID:
                          description: CopyID identifies the data directory that was
                            compared. A re-clone changes it.
                          maxLength: 64
                          type: string
                        differences:
                          description: Differences lists the first tables that differ.
                          items:
                            description: TableFinding describes a table that differs
                              or could not be compared.
                            properties:
                              keyRange:
                                description: KeyRange locates the first difference
                                  in the table by primary key values.
                                maxLength: 512
                                type: string
                              message:
                                description: Message describes the difference, or
                                  says why the table was not compared.
                                maxLength: 512
                                type: string
                              table:
                                description: Table is DATABASE.TABLE for MariaDB and
                                  DATABASE.SCHEMA.TABLE for PostgreSQL.
                                maxLength: 512
                                type: string
                            required:
                            - table
                            type: object
                          maxItems: 10
                          type: array
                          x-kubernetes-list-type: atomic
                        differentTables:
                          description: DifferentTables counts the tables that differ.
                          format: int64
                          type: integer
                        equalRows:
                          description: EqualRows counts the rows of those tables.
                          format: int64
                          type: integer
                        equalTables:
                          description: EqualTables counts the tables that were found
                            equal.
                          format: int64
                          type: integer
                        message:
                          description: Message says why the last verification ended
                            early.
                          maxLength: 512
                          type: string
                        recloneApprovedAt:
                          description: RecloneApprovedAt is set once the re-cloning
                            of a Different replica has been approved.
                          format: date-time
                          type: string
                        result:
                          description: |-
                            Result is Equal, Different or Incomplete. A Different replica is not promoted. It stays
                            Different until it is re-cloned or a later verification finds it Equal.
                          type: string
                        skipped:
                          description: Skipped lists the first tables that could not
                            be compared.
                          items:
                            description: TableFinding describes a table that differs
                              or could not be compared.
                            properties:
                              keyRange:
                                description: KeyRange locates the first difference
                                  in the table by primary key values.
                                maxLength: 512
                                type: string
                              message:
                                description: Message describes the difference, or
                                  says why the table was not compared.
                                maxLength: 512
                                type: string
                              table:
                                description: Table is DATABASE.TABLE for MariaDB and
                                  DATABASE.SCHEMA.TABLE for PostgreSQL.
                                maxLength: 512
                                type: string
                            required:
                            - table
                            type: object
                          maxItems: 10
                          type: array
                          x-kubernetes-list-type: atomic
                        skippedTables:
                          description: SkippedTables counts the tables that could
                            not be compared.
                          format: int64
                          type: integer
                      required:
                      - checkedAt
                      - cluster
                      - result
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - cluster
                    x-kubernetes-list-type: map
                  request:
                    description: Request is the last value of the annotation tripod.dev/verify
                      that the hub has accepted.
                    maxLength: 128
                    type: string
                  startedAt:
                    description: StartedAt is when the hub accepted the request or
                      the schedule was due.
                    format: date-time
                    type: string
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

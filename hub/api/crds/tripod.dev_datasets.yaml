---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
        description: Dataset is a replicated database or volume group. It has one
          replica per cluster, and one replica is the primary.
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
            description: Spec is the desired state of the Dataset.
            properties:
              driver:
                description: Driver is the name of a built-in driver, such as postgresql
                  or mariadb, or of an external driver's socket.
                maxLength: 63
                minLength: 1
                type: string
              fencing:
                description: |-
                  Fencing says what stops the primary when its cluster is lost. With Local, the default, only that cluster can stop
                  it. With Storage, the two Synchronous members use shared or synchronously mirrored storage, and the surviving one
                  blocks the other's access to it. Volumes then fail over automatically. The field is immutable.
                enum:
                - Local
                - Storage
                type: string
              members:
                description: |-
                  Members lists the replicas, one per cluster. The first entry is the initial primary and the home cluster, to
                  which a failback returns.
                items:
                  description: DatasetMember is one cluster's replica of a Dataset.
                  properties:
                    address:
                      description: Address is the HOST:PORT at which the other replicas
                        reach this one.
                      maxLength: 253
                      type: string
                    cluster:
                      description: Cluster is the cluster that runs the replica.
                      maxLength: 63
                      minLength: 1
                      type: string
                    host:
                      description: |-
                        Host names the machine outside the cluster on which a hook's replica runs. If the cluster's agent cannot reach
                        it, users can attest that this machine alone is powered off.
                      maxLength: 63
                      type: string
                    link:
                      default: Synchronous
                      description: |-
                        Link is Synchronous or Asynchronous. A Synchronous replica can join the sync set. Commits wait for an
                        Asynchronous replica only while it is a stand-in.
                      enum:
                      - Synchronous
                      - Asynchronous
                      type: string
                    parameters:
                      additionalProperties:
                        type: string
                      description: Parameters are driver-specific settings, such as
                        statefulSet for postgresql.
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
                  MinimumReplicas set to 2 prevents a new primary from acknowledging a write until a second replica has it. With
                  the default of 1, writes continue on a single replica if a failover finds no usable standby.
                format: int32
                maximum: 2
                minimum: 1
                type: integer
              protection:
                default: ZeroLoss
                description: |-
                  Protection says what happens when a synchronous standby is lost. With ZeroLoss, writes block until the standby
                  returns or a stand-in replaces it. With MaxAvailability, writes continue without the standby after a few seconds.
                  With Asynchronous, writes never wait for a standby, and a failover may lose some of them.
                enum:
                - ZeroLoss
                - MaxAvailability
                - Asynchronous
                type: string
              standIn:
                description: |-
                  StandIn says whether an asynchronous replica temporarily replaces a synchronous standby that is unavailable,
                  restarting or under maintenance. Commits then wait for the round trip to that replica. With PostgreSQL, that
                  replica also joins a quorum, so that writes do not pause. The default is Automatic.
                enum:
                - Automatic
                - Never
                type: string
              stateless:
                description: Stateless declares that the replicas are a singleton
                  service without data, so a failover loses nothing. It is immutable.
                type: boolean
              tls:
                description: |-
                  TLS configures the replicas' server certificates. A new Dataset verifies them without this field. Set it to make
                  a Dataset from an earlier release verify them.
                properties:
                  caBundle:
                    description: |-
                      CABundle holds the PEM root certificates of your own CA, if the database pods mount certificates from it. Each of
                      those certificates must include its member's address.
                    maxLength: 16384
                    type: string
                    x-kubernetes-validations:
                    - message: caBundle must hold PEM certificates, without base64
                        encoding and without a private key
                      rule: self.contains('-----BEGIN CERTIFICATE-----') && !self.contains('PRIVATE
                        KEY')
                  dnsNames:
                    description: |-
                      DNSNames are added to the certificates that Tripod issues. Those always include the members' addresses, the
                      database's Service and the hosts of the Application's GlobalServices.
                    items:
                      maxLength: 253
                      pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  verification:
                    description: |-
                      Verification is Required, the default, or Disabled. With Required, replication, clones and slot moves verify
                      their source's certificate, as soon as every replica presents a trusted one.
                    enum:
                    - Required
                    - Disabled
                    type: string
                type: object
              verification:
                description: |-
                  Verification schedules and throttles the comparison of table contents between the primary and its replicas.
                  A new Dataset without this field is verified at 03:00 UTC every Sunday. Set it to {} for no schedule.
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
                      Schedule is a five-field cron expression, or @hourly, @daily, @weekly or @monthly. Times are in UTC. Without a
                      schedule, only `tripodctl verify` starts a verification.
                    maxLength: 128
                    type: string
                type: object
            required:
            - driver
            - members
            type: object
            x-kubernetes-validations:
            - message: 'protection ZeroLoss requires synchronous_commit ''on'': remove
                the parameter, or choose another protection'
              rule: self.protection != 'ZeroLoss' || self.driver != 'postgresql' ||
                self.members.all(m, !has(m.parameters) || !('synchronous_commit' in
                m.parameters) || m.parameters['synchronous_commit'] == 'on')
            - message: synchronous_commit must be 'on', or 'session' to let sessions
                lower it while commits wait for no standby
              rule: self.driver != 'postgresql' || self.members.all(m, !has(m.parameters)
                || !('synchronous_commit' in m.parameters) || m.parameters['synchronous_commit']
                in ['on', 'session'])
            - message: 'minimumReplicas 2 requires the protection ZeroLoss and at
                least two members: lower it in the same change'
              rule: '!has(self.minimumReplicas) || self.minimumReplicas < 2 || self.protection
                == ''ZeroLoss'' && size(self.members) > 1'
            - message: 'fencing cannot be changed: create a new Dataset'
              rule: (has(self.fencing) && self.fencing == 'Storage') == (has(oldSelf.fencing)
                && oldSelf.fencing == 'Storage')
            - message: fencing Storage requires the protection MaxAvailability, because
                the storage system decides whether writes continue with one replica
              rule: '!has(self.fencing) || self.fencing != ''Storage'' || self.protection
                == ''MaxAvailability'''
            - message: 'fencing Storage supports two Synchronous members: set link
                to Asynchronous on the others'
              rule: '!has(self.fencing) || self.fencing != ''Storage'' || self.members.filter(m,
                m.link == ''Synchronous'').size() <= 2'
            - message: 'stateless is only for singletons: it requires the driver hook,
                and a host in every member'
              rule: '!has(self.stateless) || !self.stateless || self.driver == ''hook''
                && self.members.all(m, has(m.host))'
            - message: 'stateless cannot be changed: create a new Dataset'
              rule: (has(self.stateless) && self.stateless) == (has(oldSelf.stateless)
                && oldSelf.stateless)
          status:
            description: Status is the observed state of the Dataset.
            properties:
              archiver:
                description: Archiver is set while a BackupPolicy archives the Dataset
                  continuously.
                properties:
                  policy:
                    description: |-
                      Policy is the BackupPolicy that archives the Dataset. It is empty after that policy was deleted, until every
                      replica has released the WAL or binlogs that it retained.
                    maxLength: 253
                    type: string
                  sidecar:
                    description: Sidecar is that policy's spec.continuous.sidecar.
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
                type: object
              catchUp:
                description: |-
                  CatchUp holds the replication positions of a switchover's source and target, from Closing until the target is the
                  primary.
                properties:
                  finalBytes:
                    description: FinalBytes is FinalPosition as a number.
                    format: int64
                    type: integer
                  finalPosition:
                    description: |-
                      FinalPosition is the last WAL or binlog position of the stopped primary, in the driver's format. It is empty
                      until the primary has shut down.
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
                      TargetPosition is the position that the target reached after the primary stopped. It is committed together with
                      the epoch.
                    maxLength: 253
                    type: string
                required:
                - target
                type: object
              commitsAlone:
                description: |-
                  CommitsAlone is the latest period in which a ZeroLoss primary waited for no standby, because of a waiver or
                  because a failover found none.
                properties:
                  earlierSeconds:
                    description: EarlierSeconds is the total length of the earlier
                      periods in the same epoch.
                    format: int64
                    type: integer
                  epoch:
                    description: Epoch is the epoch in which the period began.
                    format: int64
                    type: integer
                  since:
                    description: Since is when the primary stopped waiting for a standby.
                    format: date-time
                    type: string
                  until:
                    description: Until is when a standby had received all of those
                      writes.
                    format: date-time
                    type: string
                required:
                - epoch
                - since
                type: object
              conditions:
                description: Conditions are Available, Protected, WritesWait, UpToDate,
                  Diverged, ReplicasEqual and PeersVerified.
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
              dataReplacement:
                description: DataReplacement is set once a point-in-time restore has
                  replaced the Dataset's data.
                properties:
                  epoch:
                    description: Epoch is the epoch whose primary began with the restored
                      database.
                    format: int64
                    type: integer
                  lastCommit:
                    description: LastCommit is the time of the last restored commit,
                      if that is known.
                    format: date-time
                    type: string
                  pendingReplicas:
                    description: |-
                      PendingReplicas lists the clusters whose replicas still have the previous data. Each keeps that data on its
                      volume, and is re-cloned without a further approval.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                  restore:
                    description: Restore is the name of the restore.
                    maxLength: 63
                    type: string
                  runUID:
                    description: RunUID identifies the copy of the restored database
                      on the new primary's volume.
                    type: string
                required:
                - epoch
                - restore
                - runUID
                type: object
              epoch:
                description: Epoch increases with every change of primary, and never
                  decreases.
                format: int64
                type: integer
              failsafe:
                description: |-
                  Failsafe is true once the primary may have been allowed to use failsafe mode, in which pledges from other
                  clusters keep it running without a lease from the hub. Lease expiry alone then does not prove that it has
                  stopped. A change of primary that proves the stop resets the field.
                type: boolean
              fenceProof:
                description: |-
                  FenceProof says how the previous primary was proven to have stopped. It is committed together with the phase
                  Promoting.
                type: string
              firstStandby:
                description: FirstStandby is set from a promotion until the new primary's
                  first standby has joined the sync set.
                properties:
                  cluster:
                    description: Cluster is the cluster that runs the standby.
                    maxLength: 63
                    type: string
                  epoch:
                    description: Epoch is the epoch of the new primary.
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
                  FormerMembers lists the clusters that were removed from spec.members in this epoch. Their pledges may still keep
                  the primary running in failsafe mode.
                items:
                  type: string
                type: array
              lastFailoverAt:
                description: |-
                  LastFailoverAt is when the last failover promoted its target. Until the hold time has passed, a failover to a
                  cluster on hold requires an approval.
                format: date-time
                type: string
              lastFailure:
                description: LastFailure is the last fault of a primary in a healthy
                  cluster that led to a failover.
                properties:
                  at:
                    description: At is when the failover revoked the primary role.
                    format: date-time
                    type: string
                  cluster:
                    description: Cluster is the cluster that ran the failed primary.
                    maxLength: 63
                    type: string
                  epoch:
                    description: Epoch is the epoch that the failover began.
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
              lastLoss:
                description: |-
                  LastLoss is the latest change of primary that may have lost committed transactions, or discarded some that
                  a change feed has sent. It stops change feeds.
                properties:
                  at:
                    description: At is when the hub permitted the promotion.
                    format: date-time
                    type: string
                  epoch:
                    description: Epoch is the first epoch without those transactions.
                    format: int64
                    type: integer
                required:
                - at
                - epoch
                type: object
              lastServedAt:
                description: |-
                  LastServedAt is set when the primary's cluster disconnects from the hub, and cleared when the outage has ended.
                  The primary served at least until this time. It is updated only when the condition Available changes.
                format: date-time
                type: string
              lingers:
                description: |-
                  Lingers names a former primary that may still be running in failsafe mode, on a pledge from the new primary's
                  cluster. That cluster stops pledging when it is promoted. Any other replica can take over only after a separate
                  proof that the former primary has stopped. It is empty while the Dataset is Steady.
                maxLength: 63
                type: string
              losslessEpochs:
                description: |-
                  LosslessEpochs lists the latest epochs that began with a failover that lost no acknowledged write. A replica
                  needs no approval to discard data that the primary of such an epoch does not have.
                items:
                  format: int64
                  type: integer
                maxItems: 8
                type: array
              members:
                description: Members holds the last observed state of each replica.
                items:
                  description: DatasetMemberStatus is the last observed state of one
                    replica.
                  properties:
                    acknowledges:
                      description: Acknowledges lists the standbys that this replica's
                        commits wait for, if it is the primary.
                      items:
                        type: string
                      type: array
                    certificate:
                      description: Certificate describes the replica's server certificate.
                        Agents and guards of earlier releases do not report it.
                      properties:
                        notAfter:
                          description: NotAfter is when the certificate expires.
                          format: date-time
                          type: string
                        phase:
                          description: Phase is the status.tls.phase that the replica
                            has applied.
                          type: string
                        problem:
                          description: Problem says why the certificate is untrusted,
                            or why the replica does not present the one that its pod
                            mounts.
                          type: string
                        revision:
                          description: Revision is the status.tls.revision that the
                            replica has applied.
                          type: string
                        trust:
                          description: Trust is Trusted if the certificate is valid
                            for the member's address under status.tls.caBundle, and
                            otherwise Untrusted.
                          type: string
                      type: object
                    cluster:
                      description: Cluster is the cluster that runs the replica.
                      type: string
                    copy:
                      description: |-
                        Copy says whether the volume contains a complete copy of the data: Whole, Partial or Empty. It is Empty whenever
                        the guard finds no data. It is Partial from the start of a clone until the replica is seen running, even if the
                        cluster disconnects or the hub leader changes in between.
                      type: string
                    epoch:
                      description: Epoch is the epoch that the replica is operating
                        in.
                      format: int64
                      type: integer
                    fault:
                      description: Fault says why the database does not work, if its
                        agent knows.
                      maxLength: 63
                      type: string
                    fenceAttested:
                      description: |-
                        FenceAttested is true for a former primary that only an attestation says has stopped. It is cleared when the
                        replica reports that it is fenced or replicating.
                      type: boolean
                    guarded:
                      description: 'Guarded says whether tripod-guard supervises every
                        process that can write: Guarded, Unguarded or Unknown.'
                      type: string
                    heldSince:
                      description: |-
                        HeldSince is set when a failover takes the primary role from this replica, and again whenever its cluster is
                        lost. It is cleared once the cluster has stayed connected for the Application's holdSeconds. Until then the
                        replica is not a target of automatic failovers or of failbacks.
                      format: date-time
                      type: string
                    lagBytes:
                      description: LagBytes is the replication lag in bytes of WAL
                        or binlog. It is absent if the lag is unknown.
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
                      description: LagSeconds is the replication lag in seconds. It
                        is absent if the lag is unknown.
                      format: int64
                      type: integer
                    lastGuarded:
                      description: |-
                        LastGuarded is true if the replica was fully guarded when its guard last reported. It keeps its value while the
                        guard is unresponsive or disconnected.
                      type: boolean
                    message:
                      description: Message is the driver's explanation of the state.
                      type: string
                    observedAt:
                      description: ObservedAt is when the agent observed this state.
                      format: date-time
                      type: string
                    position:
                      description: Position is the replication position in the driver's
                        format, such as a PostgreSQL LSN (X/Y).
                      type: string
                    role:
                      description: 'Role is the role that the hub grants the replica:
                        Primary, Replica or None.'
                      type: string
                    state:
                      description: |-
                        State is Running (a writable primary), Streaming, CatchingUp, Detached (not replicating), Stopped, Closed (shut
                        down by a switchover), Fenced, Diverged (has writes that the primary does not have), Copying or Unknown.
                      type: string
                    timeline:
                      description: Timeline is the replica's timeline, such as the
                        PostgreSQL timeline ID.
                      format: int64
                      type: integer
                    waits:
                      description: |-
                        Waits describes the operation or fault that keeps the replica from taking its role, with its progress or how to
                        fix it.
                      type: string
                  required:
                  - cluster
                  type: object
                type: array
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              phase:
                description: |-
                  Phase is Steady, or Closing, Fencing or Promoting during a change of primary. It is empty until the first primary
                  is chosen.
                type: string
              previousPrimary:
                description: PreviousPrimary is the cluster that is being fenced during
                  Fencing.
                type: string
              primary:
                description: |-
                  Primary is the cluster that has the primary role in the current epoch. During Fencing and Promoting it is the
                  cluster that is taking over.
                type: string
              quorum:
                description: Quorum is set while commits wait for any one of several
                  standbys.
                properties:
                  ending:
                    description: |-
                      Ending is true once the primary is configured to wait for the sync target only. The quorum applies until that
                      standby has joined the sync set.
                    type: boolean
                  standbys:
                    description: Standbys lists the standbys in the quorum, with the
                      synchronous standby first.
                    items:
                      type: string
                    maxItems: 16
                    minItems: 2
                    type: array
                required:
                - standbys
                type: object
              replacement:
                description: Replacement is set while a stand-in replaces a synchronous
                  standby, or is about to.
                properties:
                  afterSwitchover:
                    description: |-
                      AfterSwitchover is true while a stand-in only covers the restart of a switchover's old primary. That replica
                      has not failed, so it becomes the synchronous standby as soon as it has caught up.
                    type: boolean
                  epoch:
                    description: Epoch is the epoch to which the other fields apply.
                    format: int64
                    type: integer
                  leaving:
                    description: Leaving lists the replicas that may soon leave the
                      sync set. The other replicas are told not to rely on them.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                  optional:
                    description: |-
                      Optional is true after a failover, until a stand-in has joined the sync set. Writes continue without an
                      optional stand-in that fails.
                    type: boolean
                  standIns:
                    description: StandIns lists the asynchronous replicas that the
                      primary is configured to wait for.
                    items:
                      type: string
                    maxItems: 16
                    type: array
                required:
                - epoch
                type: object
              restored:
                description: |-
                  Restored is the backup that the last change of primary restored. It is only set for a Dataset that is recovered
                  from backups.
                properties:
                  cluster:
                    description: Cluster is the cluster in which the backup was taken.
                    type: string
                  epoch:
                    description: Epoch is the epoch that begins with this restore.
                    format: int64
                    type: integer
                  name:
                    description: Name of the backup.
                    type: string
                  startedAt:
                    description: StartedAt is a time just before the backup started.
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
                  ReturnedRun is the last switchover that was rolled back to the current primary in this epoch. That run does not
                  shut the primary down again.
                maxLength: 253
                type: string
              returnedUID:
                description: ReturnedUID distinguishes that run from later runs of
                  the same name.
                type: string
              rollout:
                description: Rollout is set during a rolling restart of the replicas.
                properties:
                  epoch:
                    description: Epoch is the epoch to which the other fields apply.
                    format: int64
                    type: integer
                  restarting:
                    description: Restarting is the standby that is being restarted.
                      It leaves the sync set for the restart.
                    maxLength: 63
                    type: string
                  since:
                    description: Since is when a replica was first found to be outdated
                      in this epoch.
                    format: date-time
                    type: string
                  standIn:
                    description: StandIn is the asynchronous replica that replaces
                      it in the sync set during the restart.
                    maxLength: 63
                    type: string
                required:
                - epoch
                - since
                type: object
              run:
                description: Run is the RecoveryRun that is currently changing the
                  primary.
                type: string
              runUID:
                description: RunUID distinguishes that run from later runs of the
                  same name.
                type: string
              standbyRequired:
                description: |-
                  StandbyRequired is true if a ZeroLoss primary keeps waiting for a standby, even when none is available. That is
                  the case after a switchover, and from the first time that a standby has joined the sync set in this epoch.
                type: boolean
              standbyWaiver:
                description: StandbyWaiver is the latest period in which operators
                  allowed the primary to commit without a standby.
                properties:
                  approver:
                    description: Approver is the operator who approved that request.
                      It is empty for an evacuation.
                    type: string
                  run:
                    description: Run is the evacuation of a region, or the request
                      that an operator approved for this Dataset.
                    type: string
                  since:
                    description: Since is when the waiver began.
                    format: date-time
                    type: string
                  until:
                    description: Until is when a standby had caught up, which ends
                      the waiver.
                    format: date-time
                    type: string
                required:
                - run
                - since
                type: object
              syncGeneration:
                description: SyncGeneration counts the changes of SyncTarget.
                format: int64
                type: integer
              syncSet:
                description: |-
                  SyncSet lists the replicas that are guaranteed to have every acknowledged write. It is committed state, not an
                  observation: the primary stops waiting for a replica only after the replica has left this set. With fencing
                  Storage it follows the storage's reports, and a failover asks the storage again after the old primary has stopped.
                items:
                  type: string
                type: array
              syncSetVersion:
                description: |-
                  SyncSetVersion counts the changes of the sync set that the hub announces to the replicas. A replica reports the version
                  that it has stored, so that a delayed report cannot confirm a later change.
                format: int64
                type: integer
              syncTarget:
                description: |-
                  SyncTarget lists the standbys that the primary is configured to wait for: those in the sync set and those about
                  to join it.
                items:
                  type: string
                type: array
              tls:
                description: TLS is set if the hub issues the replicas' server certificates.
                properties:
                  caBundle:
                    description: 'CABundle holds the PEM certificates that replicas
                      and clients must trust: the Dataset''s CA, and spec.tls.caBundle.'
                    maxLength: 65536
                    type: string
                  issuer:
                    description: Issuer is the hexadecimal key identifier of the CA
                      whose certificates the replicas present.
                    maxLength: 64
                    type: string
                  names:
                    description: Names are the DNS names and IP addresses in those
                      certificates.
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  phase:
                    description: |-
                      Phase is Serving while the replicas do not verify their source, and Verifying when they do. A new Dataset begins
                      with Initializing, in which they already verify.
                    maxLength: 63
                    type: string
                  revision:
                    description: Revision is a digest of caBundle, issuer and names.
                    maxLength: 64
                    type: string
                required:
                - phase
                type: object
              unsettledAfter:
                description: |-
                  UnsettledAfter is a hub store revision from before the first promotion since the Dataset was last Steady. Any
                  replica made primary after it may have acknowledged writes that no other replica has. It is 0 while the Dataset
                  is Steady.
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
                        description: Cluster is the cluster whose replica is being
                          compared.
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
                          description: Cluster is the cluster that runs the replica.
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

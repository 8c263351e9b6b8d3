---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: recoveryruns.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: RecoveryRun
    listKind: RecoveryRunList
    plural: recoveryruns
    shortNames:
    - run
    singular: recoveryrun
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.action
      name: Action
      type: string
    - jsonPath: .spec.parent
      name: Parent
      priority: 1
      type: string
    - jsonPath: .spec.from.cluster
      name: From
      type: string
    - jsonPath: .spec.to.cluster
      name: To
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.reason
      name: Reason
      type: string
    - jsonPath: .status.measured.rtoSeconds
      name: RTO
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          RecoveryRun is one failover, switchover, failback, drill, maintenance, evacuation or move of slots. A run for a whole site or
          plan creates a child run for each application. Its spec is immutable.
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
            description: Spec is the request. It is immutable.
            properties:
              action:
                description: Action is Failover, Switchover, Failback, Drill, Maintenance,
                  MoveSlots or Evacuate.
                enum:
                - Failover
                - Switchover
                - Failback
                - Drill
                - Maintenance
                - MoveSlots
                - Evacuate
                type: string
              application:
                description: |-
                  Application is the application to move. Without it, the run moves all applications that are active in the site
                  named by from, limited to the plan's applications if a plan is set.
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
              backup:
                description: |-
                  Backup names a backup to restore. A Failover stops the application wherever it runs, and restores the backup in
                  the target cluster. A Drill restores it there without affecting the application. The fields from and to must be
                  equal, so that an older hub member that does not know this field moves nothing.
                maxLength: 63
                type: string
              changeNumber:
                description: ChangeNumber identifies the change or incident ticket.
                  The evidence records it.
                maxLength: 128
                type: string
              from:
                description: From is the site to move away from. It is empty in a
                  drill or failback of a whole plan.
                properties:
                  center:
                    description: Center is the name of a center.
                    maxLength: 63
                    type: string
                  cluster:
                    description: Cluster is the name of a cluster.
                    maxLength: 63
                    type: string
                  region:
                    description: Region is the name of a region.
                    maxLength: 63
                    type: string
                type: object
              impersonator:
                description: |-
                  Impersonator is the user who requested the run by impersonating the requester. The hub sets both fields, and
                  neither user can approve the run.
                maxLength: 253
                type: string
              insteadOf:
                description: |-
                  InsteadOf names a failover of the same application whose target cannot take over. This run fences that target
                  too, and then promotes another replica or the original primary. It may also name a run that has moved the primary
                  and is waiting at a later step. That run then ends.
                maxLength: 253
                type: string
              override:
                description: |-
                  Override set to BreakGlass moves applications without their mandatory plan. It requires a reason and the RBAC
                  verb break-glass on recoveryruns.
                enum:
                - BreakGlass
                type: string
              parent:
                description: Parent is the run that created this one. Only the hub
                  sets it.
                maxLength: 253
                type: string
              parentUID:
                description: ParentUID distinguishes the parent from other runs of
                  the same name.
                maxLength: 63
                type: string
              pauseLimitSeconds:
                description: |-
                  PauseLimitSeconds is how long a switchover or a move of slots may block writes before it automatically rolls back to the source. The
                  default is 10.
                format: int32
                maximum: 3600
                minimum: 1
                type: integer
              plan:
                description: Plan is the RecoveryPlan whose waves, hooks and approvals
                  the run uses.
                maxLength: 253
                type: string
              reason:
                description: Reason says why the run was requested. The evidence records
                  it.
                maxLength: 1024
                type: string
              regionLoss:
                description: RegionLoss is the signed statement on which an Evacuate
                  fails over. Only the hub sets it.
                properties:
                  datasets:
                    description: Datasets lists what each Dataset with a replica in
                      the region may lose.
                    items:
                      description: DatasetLoss is what the loss of a region means
                        for one Dataset.
                      properties:
                        application:
                          description: Application is the Application that lists the
                            Dataset.
                          maxLength: 253
                          type: string
                        name:
                          description: Name of the Dataset.
                          maxLength: 253
                          type: string
                        namespace:
                          description: Namespace of the Dataset.
                          maxLength: 63
                          type: string
                        primary:
                          description: Primary is the cluster of the last known primary.
                          maxLength: 63
                          type: string
                        problem:
                          description: Problem says why the Dataset cannot be recovered.
                          maxLength: 256
                          type: string
                        seconds:
                          description: Seconds is the time before stoppedAt whose
                            acknowledged writes may be lost. It is absent if there
                            is no known bound.
                          format: int64
                          type: integer
                        target:
                          description: Target is the cluster that will run the primary.
                            It is empty if the Dataset cannot be recovered.
                          maxLength: 63
                          type: string
                      required:
                      - name
                      - namespace
                      - primary
                      type: object
                    maxItems: 4096
                    type: array
                  declaredAt:
                    description: DeclaredAt is when the statement was written.
                    format: date-time
                    type: string
                  declaredBy:
                    description: DeclaredBy is the first operator.
                    maxLength: 253
                    type: string
                  excludedMembers:
                    description: ExcludedMembers lists the other hub members if the
                      hub has no quorum. The hub is then recovered without them.
                    items:
                      description: HubMember is the name and location of a hub member.
                      properties:
                        address:
                          description: Address is the member's host name or IP address.
                          maxLength: 253
                          type: string
                        center:
                          description: Center in which the member runs.
                          maxLength: 253
                          type: string
                        name:
                          description: Name of the member.
                          maxLength: 253
                          type: string
                        region:
                          description: Region in which the member runs.
                          maxLength: 253
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 32
                    type: array
                  expiresAt:
                    description: ExpiresAt is when the statement becomes void unless
                      a second operator has signed it.
                    format: date-time
                    type: string
                  hub:
                    description: Hub is the hub's cluster ID, in hexadecimal digits.
                    maxLength: 16
                    type: string
                  ignoredAddresses:
                    description: IgnoredAddresses accept connections, but the operators
                      attest that nothing in the region runs behind them.
                    items:
                      maxLength: 261
                      type: string
                    maxItems: 1024
                    type: array
                  incarnation:
                    description: Incarnation is the hub generation in which the statement
                      was made. A recovery begins the next one.
                    format: int64
                    type: integer
                  lastContact:
                    description: LastContact is when the hub member last received
                      a heartbeat from the region, if it knows that.
                    format: date-time
                    type: string
                  member:
                    description: Member is the hub member that carries out the statement.
                    maxLength: 253
                    type: string
                  plan:
                    description: Plan recovers the applications that it selects, unless
                      they have a mandatory plan.
                    maxLength: 253
                    type: string
                  reason:
                    description: Reason says how the operator knows that the region
                      has stopped.
                    maxLength: 1024
                    type: string
                  region:
                    description: Region is the lost region.
                    maxLength: 63
                    type: string
                  stoppedAt:
                    description: StoppedAt is the time by which the region had stopped.
                      The data loss is bounded only if this is true.
                    format: date-time
                    type: string
                  stoppedClusters:
                    description: |-
                      StoppedClusters lists the clusters that the operators attest to be without power. It omits the region's connected
                      clusters, whose agents stop their own databases.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 1024
                    type: array
                required:
                - declaredAt
                - declaredBy
                - expiresAt
                - hub
                - incarnation
                - member
                - region
                - stoppedAt
                type: object
              requester:
                description: Requester is the authenticated user who requested the
                  run. It is empty if the hub started the run automatically.
                maxLength: 253
                type: string
              restoredDatabase:
                description: |-
                  RestoredDatabase names a point-in-time restore in the cluster of a standby. A Failover copies it to that standby's
                  volume, waits for an approval, and promotes it instead of the standby. The fields from and to must both name that
                  cluster, so that an older hub member that does not know this field moves nothing.
                properties:
                  dataset:
                    description: Dataset is the Dataset whose archive was restored.
                    maxLength: 253
                    minLength: 1
                    type: string
                  name:
                    description: Name is the name of the restore's ConfigMap and Service.
                    maxLength: 63
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  uid:
                    description: UID is that of the ConfigMap. It distinguishes the
                      restore from a later one of the same name.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - dataset
                - name
                - uid
                type: object
              returnOf:
                description: |-
                  ReturnOf names the planned move that this switchover reverses, because the application did not serve after it. Such
                  a switchover is cancelled if the application serves before it starts, and is never reversed itself.
                maxLength: 253
                type: string
              slots:
                description: |-
                  Slots lists the moves of the action MoveSlots. The application is the source cell of the first move. The fields from
                  and to must name the same cluster, so that an older hub member that does not know this action moves nothing.
                properties:
                  keySpace:
                    description: KeySpace is the name of a KeySpace in the namespace
                      of the run's application.
                    maxLength: 253
                    minLength: 1
                    type: string
                  moves:
                    description: Moves are executed one after another. If one is rolled
                      back, the run ends, and the earlier ones stay in effect.
                    items:
                      description: SlotMove transfers slots from one cell to another.
                      properties:
                        from:
                          description: From is the cell that owns the slots before
                            the move.
                          maxLength: 40
                          type: string
                        slots:
                          description: Slots lists slots and ranges, such as "300-399,512".
                          maxLength: 1024
                          minLength: 1
                          type: string
                        to:
                          description: To is the cell that owns them afterwards.
                          maxLength: 40
                          type: string
                      required:
                      - from
                      - slots
                      - to
                      type: object
                    maxItems: 128
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - keySpace
                - moves
                type: object
              to:
                description: |-
                  To is the site that takes over. If it is empty, the hub chooses. In a Maintenance it must equal from, so that an
                  older hub member that does not know this action moves nothing.
                properties:
                  center:
                    description: Center is the name of a center.
                    maxLength: 63
                    type: string
                  cluster:
                    description: Cluster is the name of a cluster.
                    maxLength: 63
                    type: string
                  region:
                    description: Region is the name of a region.
                    maxLength: 63
                    type: string
                type: object
            required:
            - action
            - from
            - to
            type: object
            x-kubernetes-validations:
            - message: a run requires an application, or a cluster, center or region
                in from; a Drill or Failback may name only a plan instead
              rule: has(self.application) && size(self.application.name) > 0 || [has(self.from.cluster),
                has(self.from.center), has(self.from.region)].exists(x, x) || has(self.plan)
                && size(self.plan) > 0 && self.action in ['Drill', 'Failback'] ||
                has(self.parent)
            - message: 'pauseLimitSeconds limits the write pause of a Switchover,
                Failback or MoveSlots: remove it for other actions'
              rule: '!has(self.pauseLimitSeconds) || self.action in [''Switchover'',
                ''Failback'', ''Maintenance'', ''MoveSlots'']'
            - message: 'insteadOf is only allowed for the Failover of one application:
                set both, or remove insteadOf'
              rule: '!has(self.insteadOf) || self.action == ''Failover'' && has(self.application)
                && size(self.application.name) > 0'
            - message: 'backup is only allowed for the Failover or Drill of one application,
                with the restoring cluster in both from and to: use tripodctl restore'
              rule: '!has(self.backup) || self.action in [''Failover'', ''Drill'']
                && has(self.application) && !has(self.insteadOf) && has(self.to.cluster)
                && has(self.from.cluster) && self.from.cluster == self.to.cluster
                && !has(self.from.center) && !has(self.from.region)'
            - message: 'restoredDatabase is only allowed for the Failover of one application,
                with the restore''s cluster in both from and to: use tripodctl restore
                replace'
              rule: '!has(self.restoredDatabase) || self.action == ''Failover'' &&
                has(self.application) && !has(self.insteadOf) && !has(self.backup)
                && has(self.to.cluster) && has(self.from.cluster) && self.from.cluster
                == self.to.cluster && !has(self.from.center) && !has(self.from.region)'
            - message: 'a Maintenance must name one center or one cluster in both
                from and to, and no application: use tripodctl maintenance start'
              rule: 'self.action != ''Maintenance'' || !has(self.application) && !has(self.from.region)
                && (has(self.from.center) ? !has(self.from.cluster) && !has(self.to.cluster)
                && has(self.to.center) && self.to.center == self.from.center : has(self.from.cluster)
                && has(self.to.cluster) && self.to.cluster == self.from.cluster)'
            - message: 'slots is only allowed for the action MoveSlots, which also
                needs a cell as its application and the same cluster in from and to:
                use tripodctl cells move'
              rule: 'self.action == ''MoveSlots'' ? has(self.slots) && has(self.application)
                && has(self.from.cluster) && has(self.to.cluster) && self.from.cluster
                == self.to.cluster : !has(self.slots)'
            - message: 'an Evacuate must name one region in both from and to, and
                only it can have a regionLoss: use tripodctl region'
              rule: 'self.action == ''Evacuate'' ? !has(self.application) && has(self.from.region)
                && !has(self.from.center) && !has(self.from.cluster) && has(self.to.region)
                && self.to.region == self.from.region : !has(self.regionLoss)'
            - message: 'returnOf is only allowed for the Switchover of one application:
                remove it'
              rule: '!has(self.returnOf) || self.action == ''Switchover'' && has(self.application)'
            - message: a break-glass request needs a reason
              rule: '!has(self.override) || has(self.reason) && size(self.reason.trim())
                > 0'
            - message: 'a run''s spec is immutable: start another run'
              rule: self == oldSelf
          status:
            description: Status is the observed state of the RecoveryRun.
            properties:
              alive:
                description: |-
                  Alive lists the clusters in spec.from that the hub has found alive since the run was created. Neither the run nor
                  its approvals apply to a later outage of these clusters.
                items:
                  type: string
                type: array
              answers:
                description: Answers shows the approvals that each open approval gate
                  has received.
                items:
                  description: RunAnswers is the state of one open approval gate.
                  properties:
                    agreed:
                      description: Agreed lists the users whose approvals count.
                      items:
                        type: string
                      type: array
                    remarks:
                      description: |-
                        Remarks describes up to five answers that were ignored, with the reasons, and any rejection that is still in
                        effect.
                      items:
                        type: string
                      type: array
                    step:
                      description: Step is the value of spec.step with which an Approval
                        answers this gate.
                      type: string
                  required:
                  - step
                  type: object
                type: array
              applicationDrill:
                description: ApplicationDrill is a drill's result for the application.
                  If it is absent, the drill has not started the application.
                properties:
                  message:
                    description: Message describes the result, and what to do about
                      it.
                    type: string
                  reason:
                    description: Reason is a CamelCase identifier that explains the
                      result.
                    type: string
                  result:
                    description: |-
                      Result is Serving if the application passed its probe, and NotServing if it did not, which fails the drill. It is
                      NotMeasured if only the database was drilled.
                    type: string
                  startupSeconds:
                    description: StartupSeconds is the time from the creation of the
                      application's pods until the probe passed, in whole seconds.
                    format: int32
                    type: integer
                required:
                - reason
                - result
                type: object
              applications:
                description: Applications lists the applications of a plan run, in
                  recovery order.
                items:
                  description: |-
                    RunApplication is one application of a plan run. The planned values do not change. The state is updated from the
                    application's own run about once a second.
                  properties:
                    after:
                      description: |-
                        After lists the applications of this run that it depends on, as NAMESPACE/NAME. This includes indirect
                        dependencies through applications that do not move.
                      items:
                        type: string
                      type: array
                    attempt:
                      description: Attempt increases each time an operator retries
                        the application.
                      format: int32
                      type: integer
                    epoch:
                      description: Epoch is the epoch that its change of primary was
                        planned to have.
                      format: int64
                      type: integer
                    loss:
                      description: Loss is the possible data loss of the application's
                        move.
                      properties:
                        bytes:
                          description: Bytes is the amount of WAL or binlog that the
                            target had not received when it was last observed.
                          format: int64
                          type: integer
                        extent:
                          description: Extent is Unknown if the loss has no known
                            upper bound.
                          enum:
                          - Bounded
                          - Unknown
                          type: string
                        message:
                          description: Message is a human-readable description of
                            the loss.
                          type: string
                        possible:
                          description: Possible is true when acknowledged writes may
                            be lost.
                          type: boolean
                        seconds:
                          description: Seconds is the maximum loss in seconds of acknowledged
                            writes. It is ten years if the extent is Unknown.
                          format: int64
                          type: integer
                      required:
                      - possible
                      type: object
                    message:
                      description: Message says what the application waits for.
                      type: string
                    name:
                      description: Name of the application.
                      type: string
                    namespace:
                      description: Namespace of the application.
                      type: string
                    needsApproval:
                      description: NeedsApproval explains why the move requires an
                        approval.
                      type: string
                    reason:
                      description: Reason is a CamelCase identifier that explains
                        the state.
                      type: string
                    run:
                      description: Run is the application's own run.
                      type: string
                    state:
                      description: State is Running, Stuck, Held, Completed or Failed;
                        absent while the application waits.
                      type: string
                    target:
                      description: Target is the planned target cluster. A different
                        target requires a separate approval.
                      type: string
                    wave:
                      description: Wave is the index of the application's wave in
                        status.waves.
                      format: int32
                      type: integer
                  required:
                  - name
                  - namespace
                  type: object
                type: array
              approvals:
                description: |-
                  Approvals is the plan's approval policy from when the run started. It applies to all of the run's approval gates,
                  even if the plan changes.
                properties:
                  expireSeconds:
                    description: ExpireSeconds is how long an approval stays valid.
                    format: int32
                    type: integer
                  groups:
                    description: Groups limits approvers to members of these groups.
                    items:
                      type: string
                    type: array
                  required:
                    description: Required is the number of different users who must
                      approve.
                    format: int32
                    type: integer
                  serviceAccounts:
                    description: ServiceAccounts lists the service accounts whose
                      approvals count like a user's.
                    items:
                      type: string
                    type: array
                type: object
              automatic:
                description: Automatic is true if the run required no approval.
                type: boolean
              conditions:
                description: Conditions are WaitsForPerson, Finished and Succeeded,
                  and in a maintenance SafeToPowerOff.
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
              conflictingRun:
                description: ConflictingRun is the run because of which this one ended
                  with the reason SameOrder or OtherRun.
                type: string
              datasets:
                description: Datasets lists the change of primary for each Dataset.
                items:
                  description: RunDataset is one Dataset's change of primary in a
                    run.
                  properties:
                    awaitsAttestation:
                      description: |-
                        AwaitsAttestation names the cluster in which a primary may still run, while only an attestation can prove that it
                        has stopped.
                      type: string
                    awaitsHost:
                      description: AwaitsHost is true if awaitsAttestation names the
                        replica's host instead of its cluster.
                      type: boolean
                    epoch:
                      description: Epoch is the epoch in which the target takes over.
                      format: int64
                      type: integer
                    failedMillis:
                      description: |-
                        FailedMillis is how long the dataset had been unavailable at the last lease renewal of the
                        old primary's cluster. The RTO includes it.
                      format: int64
                      type: integer
                    fenceProof:
                      description: FenceProof is how the old primary was proven stopped.
                      type: string
                    fencingRevision:
                      description: |-
                        FencingRevision is the hub store revision at which the Dataset entered Fencing. No lease renewal at or after this
                        revision grants the old primary its role.
                      format: int64
                      type: integer
                    lossSeconds:
                      description: |-
                        LossSeconds is the maximum data loss in seconds of acknowledged writes, measured when the old primary was proven
                        to have stopped. It is absent if the loss has no known bound. It is also absent in a planned move, which waits
                        for the target to catch up.
                      format: int64
                      type: integer
                    name:
                      description: Name of the Dataset.
                      type: string
                    previousEpoch:
                      description: PreviousEpoch is the dataset's epoch before the
                        run.
                      format: int64
                      type: integer
                    previousPrimary:
                      description: PreviousPrimary is the cluster whose primary must
                        be proven to have stopped.
                      type: string
                    promoted:
                      description: Promoted is true once a test write on the target
                        has succeeded.
                      type: boolean
                    promotionMillis:
                      description: PromotionMillis is how long a drill took to promote
                        its copy of the replica.
                      format: int64
                      type: integer
                    resumedRefusals:
                      description: |-
                        ResumedRefusals counts how often users have resumed the run after the target refused the promotion. A restore
                        continues without refused objects only after such an approval.
                      format: int32
                      type: integer
                    returnRevision:
                      description: ReturnRevision is the hub store revision at which
                        a switchover that rolled back revoked the target's role.
                      format: int64
                      type: integer
                    routed:
                      description: Routed is true once the application's GlobalServices
                        route to the target.
                      type: boolean
                    servedMillis:
                      description: |-
                        ServedMillis is how much later the outage began than that renewal and failedMillis suggest, because the standbys
                        kept receiving the old primary's commits. In a switchover, it is how long the old primary kept accepting writes
                        after the hub had decided to close it. The RTO excludes it.
                      format: int64
                      type: integer
                    target:
                      description: Target is the cluster that takes over as primary.
                      type: string
                    unenforced:
                      description: |-
                        Unenforced explains why the old primary may have acknowledged writes without waiting for the sync set. It is
                        empty if every write waited.
                      type: string
                  required:
                  - epoch
                  - name
                  - previousEpoch
                  type: object
                type: array
              evidence:
                description: Evidence is the signed head of the run's hash-chained
                  evidence record.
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
              loss:
                description: Loss is the possible data loss that approvers must accept.
                properties:
                  bytes:
                    description: Bytes is the amount of WAL or binlog that the target
                      had not received when it was last observed.
                    format: int64
                    type: integer
                  extent:
                    description: Extent is Unknown if the loss has no known upper
                      bound.
                    enum:
                    - Bounded
                    - Unknown
                    type: string
                  message:
                    description: Message is a human-readable description of the loss.
                    type: string
                  possible:
                    description: Possible is true when acknowledged writes may be
                      lost.
                    type: boolean
                  seconds:
                    description: Seconds is the maximum loss in seconds of acknowledged
                      writes. It is ten years if the extent is Unknown.
                    format: int64
                    type: integer
                required:
                - possible
                type: object
              maintenance:
                description: Maintenance is present in a maintenance run that has
                  begun.
                properties:
                  applications:
                    description: |-
                      Applications lists the applications that had a primary in the center or cluster when the maintenance started.
                      They are switched back when it ends.
                    items:
                      description: MaintenanceOrigin records where an object was active
                        before a maintenance.
                      properties:
                        cluster:
                          description: Cluster in which the object was active.
                          type: string
                        name:
                          description: Name of the object.
                          type: string
                        namespace:
                          description: Namespace of the object.
                          type: string
                        plan:
                          description: Plan is the RecoveryPlan with which an evacuation
                            moves the application.
                          type: string
                      required:
                      - cluster
                      - name
                      - namespace
                      type: object
                    type: array
                  blockers:
                    description: Blockers lists up to 20 problems that the run is
                      waiting for.
                    items:
                      description: MaintenanceFinding is a blocker or a warning.
                      properties:
                        command:
                          description: Command resolves the finding, or shows more
                            about it.
                          type: string
                        message:
                          description: Message describes the object's state.
                          type: string
                        object:
                          description: Object is the kind and the name, such as "Dataset
                            pay/ledger-db".
                          type: string
                      required:
                      - message
                      - object
                      type: object
                    type: array
                  drainedAt:
                    description: DrainedAt is when the center or cluster first became
                      safe to power off.
                    format: date-time
                    type: string
                  endedBy:
                    description: EndedBy is the user who has ended the maintenance.
                    type: string
                  hubMembers:
                    description: HubMembers lists the hub members that must vote again
                      when an evacuation ends.
                    items:
                      description: HubMember is the name and location of a hub member.
                      properties:
                        address:
                          description: Address is the member's host name or IP address.
                          maxLength: 253
                          type: string
                        center:
                          description: Center in which the member runs.
                          maxLength: 253
                          type: string
                        name:
                          description: Name of the member.
                          maxLength: 253
                          type: string
                        region:
                          description: Region in which the member runs.
                          maxLength: 253
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  services:
                    description: Services lists the ActiveOnly GlobalServices that
                      routed to the center or cluster when the maintenance started.
                    items:
                      description: MaintenanceOrigin records where an object was active
                        before a maintenance.
                      properties:
                        cluster:
                          description: Cluster in which the object was active.
                          type: string
                        name:
                          description: Name of the object.
                          type: string
                        namespace:
                          description: Namespace of the object.
                          type: string
                        plan:
                          description: Plan is the RecoveryPlan with which an evacuation
                            moves the application.
                          type: string
                      required:
                      - cluster
                      - name
                      - namespace
                      type: object
                    type: array
                  warnings:
                    description: |-
                      Warnings lists up to 20 objects that are unavailable or less protected while the center or cluster is powered
                      off. Warnings do not block the run.
                    items:
                      description: MaintenanceFinding is a blocker or a warning.
                      properties:
                        command:
                          description: Command resolves the finding, or shows more
                            about it.
                          type: string
                        message:
                          description: Message describes the object's state.
                          type: string
                        object:
                          description: Object is the kind and the name, such as "Dataset
                            pay/ledger-db".
                          type: string
                      required:
                      - message
                      - object
                      type: object
                    type: array
                type: object
              measured:
                description: Measured says how long each phase took.
                properties:
                  applicationRTOSeconds:
                    description: |-
                      ApplicationRTOSeconds has the same start as rtoSeconds, and ends when the application's probe passed after the move.
                      It is absent unless status.serving is Serving.
                    type: string
                  detectSeconds:
                    description: |-
                      DetectSeconds is the time from the start of the outage to the decision to fail over. It is 0 if the old primary
                      still accepted writes at that decision.
                    type: string
                  estimatedRTOSeconds:
                    description: |-
                      EstimatedRTOSeconds is set by a drill: the time to detect the loss of the primary's center
                      and fence it, plus the promotion time that the drill measured. It excludes approvals and hooks.
                    type: string
                  fenceSeconds:
                    description: |-
                      FenceSeconds is the time from that decision until the old primary was proven to have stopped. It includes waiting
                      for approvals.
                    type: string
                  pauseSeconds:
                    description: |-
                      PauseSeconds is the write pause of a switchover, from closingAt to openedAt. It is never shorter than the pause
                      that clients saw.
                    type: string
                  promoteSeconds:
                    description: PromoteSeconds is the time from that proof to the
                      first successful test write.
                    type: string
                  routeSeconds:
                    description: RouteSeconds is the time that it took to route traffic
                      to the target.
                    type: string
                  rpo:
                    description: RPO describes the maximum loss of acknowledged writes.
                    type: string
                  rtoSeconds:
                    description: RTOSeconds is the time from the last moment at which
                      writes were possible until they were possible again.
                    type: string
                type: object
              message:
                description: Message says what the run is waiting for and what an
                  operator can do.
                type: string
              notices:
                description: Notices are the last 64 notifications about this run.
                items:
                  description: RunNotice is a notification about a run. It is committed
                    together with the change that it reports.
                  properties:
                    at:
                      description: At is when the event happened.
                      format: date-time
                      type: string
                    reason:
                      description: Reason is the run's reason at that time.
                      type: string
                    sequence:
                      description: Sequence counts the run's notices from 1.
                      format: int32
                      type: integer
                    step:
                      description: Step is the step that failed, or the step that
                        an Approval must name to answer the question.
                      type: string
                    text:
                      description: Text is the question, the step's result or the
                        run's message.
                      type: string
                    type:
                      description: Type is started, question, step-failed, paused,
                        completed or aborted.
                      type: string
                  required:
                  - at
                  - sequence
                  - type
                  type: object
                type: array
              orders:
                description: Orders lists the actions and approvals that the run applied
                  while it was in progress.
                items:
                  description: RunOrder records an action or approval that a run has
                    applied. Each one is applied once.
                  properties:
                    approval:
                      description: Approval is the name of the Approval object.
                      type: string
                    at:
                      description: At is when the run applied it.
                      format: date-time
                      type: string
                    by:
                      description: By is the user who created the Approval.
                      type: string
                    step:
                      description: Step is pause, resume, retry, or the step of an
                        ask hook.
                      type: string
                    uid:
                      description: UID distinguishes the Approval from later ones
                        of the same name.
                      type: string
                  required:
                  - approval
                  - at
                  - by
                  - step
                  type: object
                type: array
              phase:
                description: Phase is the run's progress. Completed and Aborted are
                  final.
                type: string
              plan:
                description: Plan is a snapshot of the plan from when the run started.
                  A child run uses its parent's snapshot.
                properties:
                  generation:
                    description: Generation is the generation of the plan that was
                      copied.
                    format: int64
                    type: integer
                  observedGeneration:
                    description: ObservedGeneration is the plan's generation at that
                      time.
                    format: int64
                    type: integer
                  observedUID:
                    description: ObservedUID is the UID of the plan when the evidence
                      last recorded its state. It is empty after a deletion.
                    type: string
                  spec:
                    description: |-
                      Spec is the part of the plan that applies to the run. It omits the headers of HTTP hooks,
                      because more users may read a run than its plan.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  validated:
                    description: Validated is true if the plan was written under the
                      hub's access rules.
                    type: boolean
                required:
                - generation
                - spec
                type: object
              progress:
                description: Progress counts the applications of a plan's run.
                properties:
                  applications:
                    description: Applications is the total number of applications.
                    format: int32
                    type: integer
                  at:
                    description: At is when the states were last written.
                    format: date-time
                    type: string
                  completed:
                    description: Completed counts the applications that have been
                      moved or drilled.
                    format: int32
                    type: integer
                  failed:
                    description: Failed counts the applications whose run ended without
                      moving them.
                    format: int32
                    type: integer
                  held:
                    description: Held counts the applications that depend on one that
                      is stuck or has failed.
                    format: int32
                    type: integer
                  running:
                    description: Running counts the applications whose run is in progress.
                    format: int32
                    type: integer
                  stuck:
                    description: Stuck counts the applications that are waiting for
                      an operator or for a component to recover.
                    format: int32
                    type: integer
                  waiting:
                    description: Waiting counts the applications that have not started
                      yet.
                    format: int32
                    type: integer
                required:
                - applications
                - completed
                type: object
              reason:
                description: Reason is a CamelCase identifier that explains why the
                  run is waiting or has ended.
                type: string
              resumePhase:
                description: ResumePhase is the phase in which a paused run will resume.
                type: string
              returnRun:
                description: ReturnRun names the switchover that moves the application
                  back, because it does not serve.
                type: string
              serving:
                description: |-
                  Serving says whether the application served after the move: Serving, NotServing or NotMeasured. If it is absent,
                  that was not measured either. A plan run has NotServing if one of its applications has.
                type: string
              slotMoves:
                description: SlotMoves holds the state of each move of a run with
                  the action MoveSlots.
                items:
                  description: SlotMoveStatus is the state of one move.
                  properties:
                    attempt:
                      description: Attempt counts the copies that were started. A
                        change of either cell's primary restarts the copy.
                      format: int32
                      type: integer
                    closedAt:
                      description: ClosedAt is when the hub decided to block writes
                        to the slots.
                      format: date-time
                      type: string
                    copiedRows:
                      description: CopiedRows estimates how many rows the target has
                        received.
                      format: int64
                      type: integer
                    digest:
                      description: Digest is the checksum of the rows that was equal
                        in both cells.
                      type: string
                    epoch:
                      description: Epoch is the KeySpace's epoch at the start of this
                        attempt. It names the publication and the subscription.
                      format: int64
                      type: integer
                    from:
                      description: From is the cell that owns the slots before the
                        move.
                      maxLength: 40
                      type: string
                    index:
                      description: Index is the move's position in the run's list
                        of moves.
                      format: int32
                      type: integer
                    lagBytes:
                      description: LagBytes is the amount of the source's WAL that
                        the target has not confirmed.
                      format: int64
                      type: integer
                    message:
                      description: Message says what the move is waiting for, or why
                        it was rolled back.
                      type: string
                    openedAt:
                      description: OpenedAt is when a cell confirmed that it accepts
                        them again.
                      format: date-time
                      type: string
                    phase:
                      description: |-
                        Phase is Pending, Checking, Preparing, Copying, Comparing, Following, Closing, Opening or Moved, and in a rollback
                        Returning or Returned. Writes to the slots are blocked from Closing until Moved or Returned.
                      type: string
                    reason:
                      description: Reason is a CamelCase identifier that explains
                        why the move is waiting or was rolled back.
                      type: string
                    rows:
                      description: Rows is the number of rows to move. It is an estimate
                        until the comparison has counted them.
                      format: int64
                      type: integer
                    run:
                      description: Run is the RecoveryRun that requested the move.
                      type: string
                    runUID:
                      description: RunUID distinguishes that run from later runs of
                        the same name.
                      type: string
                    since:
                      description: Since is when the phase began.
                      format: date-time
                      type: string
                    slots:
                      description: Slots lists slots and ranges, such as "300-399,512".
                      maxLength: 1024
                      minLength: 1
                      type: string
                    sourceEpoch:
                      description: SourceEpoch is the epoch of the source's Dataset
                        at the start of this attempt.
                      format: int64
                      type: integer
                    sourcePosition:
                      description: SourcePosition is the WAL position of the close,
                        which every replica of the source has.
                      type: string
                    targetEpoch:
                      description: TargetEpoch is the epoch of the target's Dataset
                        at the start of this attempt.
                      format: int64
                      type: integer
                    targetPosition:
                      description: TargetPosition is the WAL position after the last
                        copied write, which every replica of the target has.
                      type: string
                    to:
                      description: To is the cell that owns them afterwards.
                      maxLength: 40
                      type: string
                  required:
                  - from
                  - slots
                  - to
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              steps:
                description: Steps lists the run's commands and hooks, in the order
                  in which they started.
                items:
                  description: RunStep records one command or hook of a run.
                  properties:
                    asks:
                      description: Asks is the question of an ask hook.
                      type: string
                    attempt:
                      description: Attempt is the number of the current attempt, starting
                        at 1.
                      format: int32
                      type: integer
                    cluster:
                      description: Cluster is the cluster whose agent executes the
                        step.
                      type: string
                    dataset:
                      description: Dataset is the Dataset that the step acts on.
                      type: string
                    finishedAt:
                      description: FinishedAt is when its last attempt ended.
                      format: date-time
                      type: string
                    key:
                      description: Key is the idempotency key of a hook's attempt.
                      type: string
                    message:
                      description: Message is the result of the last attempt.
                      type: string
                    name:
                      description: Name of the step; hook.NAME for a hook.
                      type: string
                    outcome:
                      description: |-
                        Outcome classifies an unsuccessful hook attempt. Failed means that the receiver returned an error, and the next
                        attempt uses a new idempotency key. Unreachable means that there was no response, and the next attempt reuses the
                        key.
                      type: string
                    run:
                      description: Run is the run that a plan hook or a maintenance
                        has started.
                      type: string
                    startedAt:
                      description: StartedAt is when the step started.
                      format: date-time
                      type: string
                    state:
                      description: State is Running, Succeeded, Failed, Skipped or
                        Abandoned.
                      type: string
                  required:
                  - name
                  - state
                  type: object
                type: array
              summary:
                description: Summary is the message without the suggested commands
                  at its end. It is absent if the message suggests none.
                type: string
              timeline:
                description: Timeline says when each phase was reached.
                properties:
                  approvedAt:
                    description: ApprovedAt is when the run received the last required
                      approval.
                    format: date-time
                    type: string
                  awaitingSince:
                    description: AwaitingSince is when the run began to wait for approvals.
                    format: date-time
                    type: string
                  closingAt:
                    description: ClosingAt is when a switchover blocked writes.
                    format: date-time
                    type: string
                  detectedAt:
                    description: DetectedAt is when the decision to start the run
                      was made.
                    format: date-time
                    type: string
                  fencedAt:
                    description: FencedAt is when the old primary was proven stopped.
                    format: date-time
                    type: string
                  finishedAt:
                    description: FinishedAt is when the run ended.
                    format: date-time
                    type: string
                  lastHeard:
                    description: LastHeard is when the lost cluster last renewed its
                      lease.
                    format: date-time
                    type: string
                  openedAt:
                    description: OpenedAt is when writes resumed after a switchover,
                      on the target or on the source.
                    format: date-time
                    type: string
                  outageStartedAt:
                    description: |-
                      OutageStartedAt is when the old primary of a failover was last known to accept writes. A switchover has it
                      only if clients were cut off from its source. The RTO counts from it.
                    format: date-time
                    type: string
                  pausedAt:
                    description: PausedAt is when the run was last paused.
                    format: date-time
                    type: string
                  promotedAt:
                    description: PromotedAt is when a test write on the target succeeded.
                    format: date-time
                    type: string
                  routedAt:
                    description: RoutedAt is when traffic was routed to the target.
                    format: date-time
                    type: string
                type: object
              waitingRuns:
                description: WaitingRuns lists up to ten child runs that are waiting
                  for an operator.
                items:
                  type: string
                type: array
              waves:
                description: Waves lists the waves of a plan run.
                items:
                  description: RunWave is one wave as it was planned.
                  properties:
                    name:
                      description: Name of the wave.
                      type: string
                    parallelism:
                      description: Parallelism limits how many applications are recovered
                        at once. 0 means no limit.
                      format: int32
                      type: integer
                  required:
                  - name
                  type: object
                type: array
            type: object
        required:
        - spec
        type: object
    selectableFields:
    - jsonPath: .spec.application.namespace
    served: true
    storage: true
    subresources:
      status: {}

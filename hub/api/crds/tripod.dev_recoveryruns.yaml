---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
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
          RecoveryRun is one execution for one application, or for all of a place or a
          plan, which then makes a run for each; its spec never changes.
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
            description: RecoveryRunSpec orders one run.
            properties:
              action:
                description: Action is Failover, Switchover, Failback, Drill or Maintenance.
                enum:
                - Failover
                - Switchover
                - Failback
                - Drill
                - Maintenance
                type: string
              application:
                description: |-
                  Application that moves; without one every application that is active in
                  From does, those that Plan selects if it is named.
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
                  Backup makes a run a restore. A Failover stops the application wherever it runs, and begins
                  in To with this backup; a Drill restores it there beside the application. From must equal
                  To, so that a hub member that does not know this field finds nothing to move.
                maxLength: 63
                type: string
              changeNumber:
                description: ChangeNumber identifies the change or incident ticket.
                  The evidence records it.
                maxLength: 128
                type: string
              from:
                description: From is the place that is left; empty in the drill or
                  failback of a whole plan.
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
                  Impersonator has ordered the run in Requester's name. The server stamps both, and
                  neither can approve.
                maxLength: 253
                type: string
              insteadOf:
                description: |-
                  InsteadOf is a failover of the same application whose target cannot take over:
                  this run proves that the target has stopped, too, and takes the role to another
                  copy, or back. It may also name a run that has moved the role and waits for a later
                  step, which then ends.
                maxLength: 253
                type: string
              override:
                description: |-
                  Override BreakGlass moves applications without their mandatory plan. It requires a reason
                  and the verb break-glass on recoveryruns.
                enum:
                - BreakGlass
                type: string
              parent:
                description: Parent is the run that ordered this one. Only the hub
                  sets it.
                maxLength: 253
                type: string
              parentUID:
                description: ParentUID tells Parent from other runs of its name.
                maxLength: 63
                type: string
              pauseLimitSeconds:
                description: |-
                  PauseLimitSeconds is the longest that a switchover may keep writes closed
                  before it returns to the source by itself; 10 if absent.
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
              requester:
                description: Requester is the authenticated user, or empty for the
                  engine itself.
                maxLength: 253
                type: string
              to:
                description: |-
                  To is the place that takes over; empty lets the engine choose. In a Maintenance it must
                  equal From, so that a hub member that does not know this action finds nothing to move.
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
            - message: 'a run without an application is for a whole place: name its
                cluster, center or region in from, or the plan of a Drill or Failback'
              rule: has(self.application) && size(self.application.name) > 0 || [has(self.from.cluster),
                has(self.from.center), has(self.from.region)].exists(x, x) || has(self.plan)
                && size(self.plan) > 0 && self.action in ['Drill', 'Failback'] ||
                has(self.parent)
            - message: 'pauseLimitSeconds bounds the write pause of a Switchover or
                Failback: leave it out of other actions'
              rule: '!has(self.pauseLimitSeconds) || self.action in [''Switchover'',
                ''Failback'', ''Maintenance'']'
            - message: 'insteadOf is for the Failover of one application: name it,
                and order another action without'
              rule: '!has(self.insteadOf) || self.action == ''Failover'' && has(self.application)
                && size(self.application.name) > 0'
            - message: 'backup is for the Failover or Drill of one application, with
                the cluster that restores in both from and to: tripodctl restore writes
                it so'
              rule: '!has(self.backup) || self.action in [''Failover'', ''Drill'']
                && has(self.application) && !has(self.insteadOf) && has(self.to.cluster)
                && has(self.from.cluster) && self.from.cluster == self.to.cluster
                && !has(self.from.center) && !has(self.from.region)'
            - message: 'a Maintenance names one center or one cluster, in both from
                and to, and no application: tripodctl maintenance start writes it
                so'
              rule: 'self.action != ''Maintenance'' || !has(self.application) && !has(self.from.region)
                && (has(self.from.center) ? !has(self.from.cluster) && !has(self.to.cluster)
                && has(self.to.center) && self.to.center == self.from.center : has(self.from.cluster)
                && has(self.to.cluster) && self.to.cluster == self.from.cluster)'
            - message: a break-glass request needs a reason
              rule: '!has(self.override) || has(self.reason) && size(self.reason.trim())
                > 0'
            - message: 'a run''s spec never changes: start another run'
              rule: self == oldSelf
          status:
            description: |-
              RecoveryRunStatus is the journal of a run: the engine resumes from it after
              the death of the leader (invariant I6).
            properties:
              alive:
                description: |-
                  Alive are the clusters of spec.from that the hub has found alive since the run was
                  made. The run, and every word about it, answers no later loss of these clusters.
                items:
                  type: string
                type: array
              answers:
                description: Answers count what people have said to the open questions.
                items:
                  description: RunAnswers is the count of one open question.
                  properties:
                    agreed:
                      description: Agreed are the people whose yes counts.
                      items:
                        type: string
                      type: array
                    remarks:
                      description: Remarks name up to five answers that do not count,
                        with the reason, and a no that stands.
                      items:
                        type: string
                      type: array
                    step:
                      description: Step is the one that an answer names.
                      type: string
                  required:
                  - step
                  type: object
                type: array
              applications:
                description: Applications of a plan's run, in their order.
                items:
                  description: |-
                    RunApplication is one application of a plan's run. What is planned does not
                    change; the state follows the application's own run, about once a second.
                  properties:
                    after:
                      description: |-
                        After are the applications of this run, as NAMESPACE/NAME, that it depends
                        on, directly or through others that do not move.
                      items:
                        type: string
                      type: array
                    attempt:
                      description: Attempt grows when a person has it tried again.
                      format: int32
                      type: integer
                    epoch:
                      description: Epoch that its role change would have had when
                        it was planned.
                      format: int64
                      type: integer
                    loss:
                      description: Loss is what the application's move may lose.
                      properties:
                        bytes:
                          description: Bytes of log the target had not received when
                            it was last observed.
                          format: int64
                          type: integer
                        extent:
                          description: Extent is Unknown when nothing bounds the loss.
                          enum:
                          - Bounded
                          - Unknown
                          type: string
                        message:
                          description: Message says the loss in a sentence.
                          type: string
                        possible:
                          description: Possible is true when acknowledged writes may
                            be lost.
                          type: boolean
                        seconds:
                          description: |-
                            Seconds is the time in which what is lost was acknowledged, at most. Where the
                            extent is Unknown it is ten years.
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
                      description: NeedsApproval is why a person must agree, and Loss
                        what they accept.
                      type: string
                    reason:
                      description: Reason of the state, in one word.
                      type: string
                    run:
                      description: Run is the application's own run.
                      type: string
                    state:
                      description: State is Running, Stuck, Held, Completed or Failed;
                        absent while the application waits.
                      type: string
                    target:
                      description: Target when it was planned; another one needs an
                        approval of its own.
                      type: string
                    wave:
                      description: Wave is the index in Waves of the run's status.
                      format: int32
                      type: integer
                  required:
                  - name
                  - namespace
                  type: object
                type: array
              approvals:
                description: |-
                  Approvals is the rule of the run's plan when the run was taken up. It holds for every
                  question of the run, whatever becomes of the plan.
                properties:
                  expireSeconds:
                    description: ExpireSeconds is how long an approval counts.
                    format: int32
                    type: integer
                  groups:
                    description: Groups of which an approver must be in one.
                    items:
                      type: string
                    type: array
                  required:
                    description: Required is how many different people must agree.
                    format: int32
                    type: integer
                  serviceAccounts:
                    description: ServiceAccounts whose approval counts as a person's.
                    items:
                      type: string
                    type: array
                type: object
              automatic:
                description: Automatic is true when no person was asked.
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
                description: Datasets are the role changes of the run.
                items:
                  description: RunDataset is one dataset's role change in a run.
                  properties:
                    epoch:
                      description: Epoch is the one at which the target takes over.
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
                        FencingRevision is the store revision of the Fencing commit: renewals
                        applied at or after it cannot have named the role.
                      format: int64
                      type: integer
                    lossSeconds:
                      description: |-
                        LossSeconds bounds what the target lacks of what was acknowledged, as it was found
                        when the old primary was proven stopped; absent where nothing bounds it, and in a
                        planned run, which waits for the target.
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
                      description: PreviousPrimary is the side that must be proven
                        stopped.
                      type: string
                    promoted:
                      description: Promoted is true when the target has proven a write.
                      type: boolean
                    promotionMillis:
                      description: PromotionMillis is how long the promotion of the
                        copy took in a drill.
                      format: int64
                      type: integer
                    returnRevision:
                      description: |-
                        ReturnRevision is the store revision at which a switchover that returns
                        took the role away from Target again.
                      format: int64
                      type: integer
                    routed:
                      description: Routed is true when the application's names lead
                        to the target.
                      type: boolean
                    target:
                      description: Target is the coming primary.
                      type: string
                    unenforced:
                      description: |-
                        Unenforced says what the old primary left open about the writes that it had
                        acknowledged; empty if each of them had waited for the sync set.
                      type: string
                  required:
                  - epoch
                  - name
                  - previousEpoch
                  type: object
                type: array
              evidence:
                description: Evidence is the signed end of the run's record.
                properties:
                  head:
                    description: Head is the hash of the last record.
                    type: string
                  recent:
                    description: |-
                      Recent are the last records of the chain, as JSON lines: those that the ConfigMap
                      evidence-RUN may not hold yet. Of a run that has ended they are moved there.
                    type: string
                  records:
                    description: Records is the length of the chain.
                    format: int32
                    type: integer
                  signature:
                    description: Signature of Head by the hub's key, base64.
                    type: string
                type: object
              loss:
                description: Loss is what approvers are asked to accept.
                properties:
                  bytes:
                    description: Bytes of log the target had not received when it
                      was last observed.
                    format: int64
                    type: integer
                  extent:
                    description: Extent is Unknown when nothing bounds the loss.
                    enum:
                    - Bounded
                    - Unknown
                    type: string
                  message:
                    description: Message says the loss in a sentence.
                    type: string
                  possible:
                    description: Possible is true when acknowledged writes may be
                      lost.
                    type: boolean
                  seconds:
                    description: |-
                      Seconds is the time in which what is lost was acknowledged, at most. Where the
                      extent is Unknown it is ten years.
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
                    description: Applications had a primary there at the start. The
                      end switches them back.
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
                      required:
                      - cluster
                      - name
                      - namespace
                      type: object
                    type: array
                  blockers:
                    description: Blockers are the first 20 things that the run waits
                      for.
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
                    description: DrainedAt is when the center or cluster could first
                      be switched off.
                    format: date-time
                    type: string
                  endedBy:
                    description: EndedBy is the user who has ended the maintenance.
                    type: string
                  services:
                    description: Services are the ActiveOnly GlobalServices that led
                      there at the start.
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
                      required:
                      - cluster
                      - name
                      - namespace
                      type: object
                    type: array
                  warnings:
                    description: |-
                      Warnings are the first 20 things that are unavailable or less protected while the
                      center or cluster is switched off. They do not hold the run back.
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
                  detectSeconds:
                    description: DetectSeconds is from the start of the outage to
                      the decision.
                    type: string
                  estimatedRTOSeconds:
                    description: |-
                      EstimatedRTOSeconds is set by a drill: the time to detect the loss of the primary's center
                      and fence it, plus the promotion time that the drill measured. It excludes approvals and hooks.
                    type: string
                  fenceSeconds:
                    description: FenceSeconds is from the decision to the proof of
                      the stop, approvals included.
                    type: string
                  pauseSeconds:
                    description: |-
                      PauseSeconds is the write pause of a switchover: from ClosingAt to
                      OpenedAt, and so never less than what clients saw.
                    type: string
                  promoteSeconds:
                    description: PromoteSeconds is from that proof to the proven write.
                    type: string
                  routeSeconds:
                    description: RouteSeconds is how long the names took to follow.
                    type: string
                  rpo:
                    description: RPO bounds the acknowledged writes that were lost.
                    type: string
                  rtoSeconds:
                    description: RTOSeconds is from the last moment at which writes
                      were possible until they were possible again.
                    type: string
                type: object
              message:
                description: Message says what the run waits for and what a person
                  can do.
                type: string
              notices:
                description: Notices are the last 64 events that the hub sends of
                  this run.
                items:
                  description: RunNotice is an event of a run, committed with the
                    change that it tells of.
                  properties:
                    at:
                      description: At is when the event happened.
                      format: date-time
                      type: string
                    reason:
                      description: Reason is the run's at that time.
                      type: string
                    sequence:
                      description: Sequence counts the run's notices from 1.
                      format: int32
                      type: integer
                    step:
                      description: Step has failed, or is the step that an answer
                        names.
                      type: string
                    text:
                      description: Text is the question, the step's answer or the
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
                description: |-
                  Orders are what people said while the run was under way, as far as it was
                  followed.
                items:
                  description: RunOrder is a person's word that a run has followed.
                    It is followed once.
                  properties:
                    approval:
                      description: Approval is the name of the object that gave it.
                      type: string
                    at:
                      description: At is when the run followed the word.
                      format: date-time
                      type: string
                    by:
                      description: By is the person who said the word.
                      type: string
                    step:
                      description: 'Step is the word: pause, resume, retry, or the
                        step of a hook that asks.'
                      type: string
                    uid:
                      description: UID tells the Approval from later ones of its name.
                      type: string
                  required:
                  - approval
                  - at
                  - by
                  - step
                  type: object
                type: array
              phase:
                description: Phase is where the run stands; Completed and Aborted
                  are final.
                type: string
              plan:
                description: Plan is the plan as it was when the run started. A run
                  that a plan's run has created uses its parent's.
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
                    description: Applications is the number of all.
                    format: int32
                    type: integer
                  at:
                    description: At is when the states were last written.
                    format: date-time
                    type: string
                  completed:
                    description: Completed have been moved or drilled.
                    format: int32
                    type: integer
                  failed:
                    description: Failed have a run that ended without the move.
                    format: int32
                    type: integer
                  held:
                    description: Held depend on an application that is stuck or has
                      failed.
                    format: int32
                    type: integer
                  running:
                    description: Running have a run under way.
                    format: int32
                    type: integer
                  stuck:
                    description: Stuck wait for a person, or for something to come
                      back.
                    format: int32
                    type: integer
                  waiting:
                    description: Waiting have not had their turn.
                    format: int32
                    type: integer
                required:
                - applications
                - completed
                type: object
              reason:
                description: Reason says in one word why the run waits or has ended.
                type: string
              resumePhase:
                description: ResumePhase is where a paused run goes on.
                type: string
              steps:
                description: Steps are the run's commands and hooks, as they were
                  begun.
                items:
                  description: RunStep is one command's record.
                  properties:
                    asks:
                      description: Asks is the text of a hook that asks people.
                      type: string
                    attempt:
                      description: Attempt counts from 1.
                      format: int32
                      type: integer
                    cluster:
                      description: Cluster whose agent carries the step out.
                      type: string
                    dataset:
                      description: Dataset that the step is about.
                      type: string
                    finishedAt:
                      description: FinishedAt is when its last attempt ended.
                      format: date-time
                      type: string
                    key:
                      description: Key is the idempotency key of a hook's attempt.
                      type: string
                    message:
                      description: Message is the last answer.
                      type: string
                    name:
                      description: Name of the step; hook.NAME for a hook.
                      type: string
                    outcome:
                      description: |-
                        Outcome of a hook's attempt that did not succeed. Failed: the other side said no, and
                        the next attempt has a new key. Unreachable: no answer came, and the key stays.
                      type: string
                    run:
                      description: Run is the run of the plan that the hook calls,
                        or that a maintenance has started.
                      type: string
                    startedAt:
                      description: StartedAt is when the step was begun.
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
                description: Summary is Message without the commands at its end. It
                  is absent if Message ends with none.
                type: string
              timeline:
                description: Timeline says when each phase was reached.
                properties:
                  approvedAt:
                    description: ApprovedAt is when enough people had agreed.
                    format: date-time
                    type: string
                  awaitingSince:
                    description: AwaitingSince is when the run began to wait for approvals.
                    format: date-time
                    type: string
                  closingAt:
                    description: |-
                      ClosingAt is when a switchover forbade writes, OpenedAt when they were
                      possible again, there or here.
                    format: date-time
                    type: string
                  detectedAt:
                    description: DetectedAt is when the run was decided upon.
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
                    description: LastHeard is when the lost side last renewed its
                      lease.
                    format: date-time
                    type: string
                  openedAt:
                    description: OpenedAt is when writes were possible again after
                      a switchover.
                    format: date-time
                    type: string
                  pausedAt:
                    description: PausedAt is when the run was last paused.
                    format: date-time
                    type: string
                  promotedAt:
                    description: PromotedAt is when the target had proven a write.
                    format: date-time
                    type: string
                  routedAt:
                    description: RoutedAt is when the names led to the target.
                    format: date-time
                    type: string
                type: object
              waitingRuns:
                description: WaitingRuns are the first ten runs that this run has
                  made and that wait for a person.
                items:
                  type: string
                type: array
              waves:
                description: Waves, Applications and Progress are those of a plan's
                  run.
                items:
                  description: RunWave is one wave as it was planned.
                  properties:
                    name:
                      description: Name of the wave.
                      type: string
                    parallelism:
                      description: Parallelism is how many applications are under
                        way at once; 0 sets no limit.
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

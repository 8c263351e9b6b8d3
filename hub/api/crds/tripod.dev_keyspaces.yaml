---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: keyspaces.tripod.dev
spec:
  group: tripod.dev
  names:
    kind: KeySpace
    listKind: KeySpaceList
    plural: keyspaces
    singular: keyspace
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.keyType
      name: Key
      type: string
    - jsonPath: .spec.slots
      name: Slots
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.move.phase
      name: Move
      type: string
    - jsonPath: .status.epoch
      name: Epoch
      type: integer
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          KeySpace partitions an application's users among cells. Each key belongs to a slot, and each slot to one cell. A cell
          is an Application with its own PostgreSQL primary, so every center can accept writes.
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
            description: Spec is the desired state of the KeySpace.
            properties:
              approvals:
                description: Approvals makes a run that moves slots wait for approvals
                  before it first blocks writes. By default it needs none.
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
              cells:
                description: Cells lists the cells. A cell can be removed only when
                  it owns no slots.
                items:
                  description: Cell is one Application of a KeySpace.
                  properties:
                    home:
                      description: |-
                        Home is the cluster that normally runs the primary of a cell from the template. By default the hub chooses the
                        center with the fewest primaries of this KeySpace.
                      maxLength: 63
                      type: string
                    initialSlots:
                      description: |-
                        InitialSlots are the slots that the cell owns when the KeySpace is created, such as "0-399,500". If no cell sets
                        it, the slots are divided by weight. Later changes have no effect, because only a run moves slots.
                      maxLength: 1024
                      type: string
                    name:
                      description: |-
                        Name is the name of the cell's Application, in the KeySpace's namespace. The Application must have exactly one
                        PostgreSQL Dataset.
                      maxLength: 40
                      pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    origin:
                      description: Origin is Existing if you manage the cell's objects
                        yourself. The default is Template if spec.template is set.
                      enum:
                      - Template
                      - Existing
                      type: string
                    role:
                      default: Keyed
                      description: |-
                        Role is Keyed for a cell that owns slots, or Draining for one that may receive no more. A Global cell owns no slots.
                        It holds the data that has no key, which every center reads from its local replica.
                      enum:
                      - Keyed
                      - Draining
                      - Global
                      type: string
                    values:
                      additionalProperties:
                        type: string
                      description: Values are the cell's own variables for the template.
                      maxProperties: 32
                      type: object
                    weight:
                      default: 1
                      description: Weight is the cell's share of the slots after a
                        rebalancing, relative to the other cells.
                      format: int32
                      maximum: 10000
                      minimum: 1
                      type: integer
                  required:
                  - name
                  type: object
                maxItems: 128
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              database:
                description: Database is the PostgreSQL database that contains the
                  tables in every cell. It is immutable once slots are assigned.
                maxLength: 63
                minLength: 1
                type: string
              keyType:
                default: Numeric
                description: |-
                  KeyType is Numeric or Hashed. The slot of a numeric key is its absolute value modulo slots. The slot of a hashed key is
                  the first four bytes of the SHA-256 of its text, as a big-endian number, modulo slots. It is immutable once slots are assigned.
                enum:
                - Numeric
                - Hashed
                type: string
              localTables:
                description: |-
                  LocalTables lists the tables and sequences whose contents stay in their cell. Slots move only if every table of the
                  database is in one of the three lists.
                items:
                  description: LocalTable is a table or sequence whose contents stay
                    in their cell.
                  properties:
                    initialRows:
                      description: |-
                        InitialRows is Copied if a new cell gets the rows together with the schema, as a migration tool's history table must.
                        The default is None.
                      enum:
                      - None
                      - Copied
                      type: string
                    name:
                      description: Name is the table's name as PostgreSQL stores it,
                        without quotes. An asterisk stands for all unlisted tables
                        of the schema.
                      maxLength: 63
                      minLength: 1
                      type: string
                    schema:
                      default: public
                      description: Schema is the table's schema.
                      maxLength: 63
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              managedIDs:
                description: |-
                  ManagedIDs makes the sequences of different cells return different values. Slots move only if it is set, or if all
                  sequences are local.
                properties:
                  maxCells:
                    default: 31
                    description: |-
                      MaxCells is the highest number of cells, and is immutable. The increment of every sequence is multiplied by it. It is a
                      prime number, so that the generated keys are spread over all slots.
                    enum:
                    - 7
                    - 31
                    - 127
                    format: int32
                    type: integer
                type: object
              pinnedKeys:
                description: |-
                  PinnedKeys lists keys, such as those of test users, that have a slot of their own. Their slots are numbered from
                  spec.slots upward, so entries can only be appended. Rebalancing does not move them.
                items:
                  description: PinnedKey is a key that has a slot of its own.
                  properties:
                    initialCell:
                      description: |-
                        InitialCell owns the key when the KeySpace is created. A key that is pinned later stays in its current cell until a
                        run moves it.
                      maxLength: 40
                      type: string
                    key:
                      description: Key is the key as text.
                      maxLength: 128
                      pattern: ^[-A-Za-z0-9_.:@+=]+$
                      type: string
                  required:
                  - key
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              referenceCell:
                description: |-
                  ReferenceCell is the cell whose reference tables are copied to all others. A new cell with an empty database also gets
                  its schema, roles and settings.
                maxLength: 40
                type: string
              referenceTables:
                description: ReferenceTables lists the tables that have the same rows
                  in every cell. Only referenceCell accepts writes to them.
                items:
                  description: ReferenceTable is a table that has the same rows in
                    every cell.
                  properties:
                    name:
                      description: Name is the table's name as PostgreSQL stores it,
                        without quotes.
                      maxLength: 63
                      minLength: 1
                      type: string
                    schema:
                      default: public
                      description: Schema is the table's schema.
                      maxLength: 63
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              restorePointSeconds:
                description: |-
                  RestorePointSeconds is the interval of the points to which all cells can be restored consistently. They are recorded
                  while a BackupPolicy archives every cell, and each pauses commits for at most 200 ms. The default is 300.
                format: int32
                maximum: 86400
                minimum: 5
                type: integer
              retainMovedRowsSeconds:
                default: 3600
                description: RetainMovedRowsSeconds is how long a cell keeps its copy
                  of the rows that have moved to another cell.
                format: int32
                minimum: 1
                type: integer
              routing:
                description: Routing makes the gateways send each request to the cell
                  that owns its key.
                properties:
                  cookie:
                    description: Cookie is the name of the cookie that contains the
                      key.
                    maxLength: 128
                    pattern: ^[-A-Za-z0-9_.]+$
                    type: string
                  header:
                    description: Header is the name of the request header that contains
                      the key.
                    maxLength: 128
                    pattern: ^[-A-Za-z0-9_.]+$
                    type: string
                  pathPrefix:
                    description: PathPrefix, such as /accounts/, precedes the path
                      segment that contains the key.
                    maxLength: 128
                    pattern: ^/([-A-Za-z0-9_.]+/)*$
                    type: string
                  service:
                    description: |-
                      Service is the GlobalService of the host that clients call. It receives the requests whose cell a gateway cannot
                      compute. The other requests follow the GlobalService of their cell that uses the same gateway.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - service
                type: object
              slots:
                default: 1000
                description: |-
                  Slots is the number of slots, and is immutable once they are assigned. Gateways can compute the slot of a numeric key
                  only if this number divides 10000.
                format: int32
                maximum: 10000
                minimum: 1
                type: integer
              tables:
                description: Tables lists the tables whose rows belong to a key, and
                  move with its slot.
                items:
                  description: KeyedTable is a table that is partitioned by the key.
                  properties:
                    key:
                      description: Key is the column that contains the key. It must
                        be part of the table's primary key or replica identity.
                      maxLength: 63
                      minLength: 1
                      type: string
                    name:
                      description: Name is the table's name as PostgreSQL stores it,
                        without quotes.
                      maxLength: 63
                      minLength: 1
                      type: string
                    schema:
                      default: public
                      description: Schema is the table's schema.
                      maxLength: 63
                      type: string
                  required:
                  - key
                  - name
                  type: object
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              template:
                description: Template defines the objects that the hub creates for
                  each cell. Without it, every cell must be an existing Application.
                properties:
                  counters:
                    additionalProperties:
                      format: int32
                      type: integer
                    description: Counters are variables whose value is the given number
                      plus the cell's index, for example a node port.
                    maxProperties: 16
                    type: object
                  objects:
                    description: |-
                      Objects are manifests in the KeySpace's namespace, including the cell's Application. In each string, ${NAME} is
                      replaced by a variable's text, and a whole string ${{NAME}} by its number. The variables are cell, index, home,
                      the counters, and the cell's values. Secrets are not allowed, so refer to existing ones.
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - objects
                type: object
            required:
            - cells
            - database
            - tables
            type: object
          status:
            description: Status is the committed state of the KeySpace.
            properties:
              cells:
                description: Cells holds the state of each cell.
                items:
                  description: CellStatus is the observed state of a cell.
                  properties:
                    center:
                      description: Center is the data center of that cluster.
                      type: string
                    datasetEpoch:
                      description: DatasetEpoch is the Dataset's epoch at that confirmation.
                        A new primary must confirm the map again.
                      format: int64
                      type: integer
                    epoch:
                      description: Epoch is the epoch of the slot map that the cell's
                        database has confirmed.
                      format: int64
                      type: integer
                    idLane:
                      description: IDLane is the cell's number for spec.managedIDs,
                        starting at 1. It selects the values that the cell's sequences
                        return.
                      format: int32
                      type: integer
                    lossEpoch:
                      description: LossEpoch is the Dataset's epoch after the last
                        change of primary that the hub has checked for lost writes.
                      format: int64
                      type: integer
                    message:
                      description: Message says why the cell is not ready, and how
                        to fix it. It is empty for a ready cell.
                      type: string
                    name:
                      description: Name is the cell's name.
                      type: string
                    observedGeneration:
                      description: ObservedGeneration is the KeySpace's generation
                        at that confirmation.
                      format: int64
                      type: integer
                    primary:
                      description: Primary is the cluster that runs the cell's primary.
                      type: string
                    slots:
                      description: Slots is the number of slots that the cell owns,
                        without those of pinned keys.
                      format: int32
                      type: integer
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              cleanups:
                description: Cleanups lists the rows and replication objects that
                  moves have left, and that the hub will delete.
                items:
                  description: SlotCleanup records that a cell has rows of slots that
                    it does not own.
                  properties:
                    after:
                      description: After is the earliest time at which the hub deletes
                        the rows.
                      format: date-time
                      type: string
                    cell:
                      description: Cell has the rows.
                      type: string
                    epoch:
                      description: Epoch is the KeySpace's epoch at which the rows
                        became obsolete.
                      format: int64
                      type: integer
                    message:
                      description: Message says why the deletion has failed.
                      type: string
                    slots:
                      description: Slots are the slots of the rows.
                      type: string
                  required:
                  - after
                  - cell
                  - slots
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              conditions:
                description: Conditions are Ready, SchemaValid, TemplateApplied, SurvivesCenterLoss
                  and LossReconciled.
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
                description: |-
                  Epoch increases with every change of the slot map and every attempt to move slots. A database refuses commands
                  with an older epoch than it has seen.
                format: int64
                type: integer
              findings:
                description: Findings lists the first violations of the schema rules,
                  differences between cells, and misplaced rows.
                items:
                  description: SchemaFinding is an obstacle to moving slots, or a
                    risk to the data of a cell.
                  properties:
                    cell:
                      description: Cell is the first cell that has reported the finding.
                      maxLength: 40
                      type: string
                    message:
                      description: Message names the database object and the problem.
                      maxLength: 1024
                      type: string
                    rule:
                      description: Rule names the violated rule, which docs/cell-schemas.md
                        explains.
                      maxLength: 63
                      type: string
                    sql:
                      description: SQL removes the obstacle, if statements can do
                        that. Review it, and run it in every cell.
                      maxLength: 2048
                      type: string
                  required:
                  - cell
                  - message
                  - rule
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              incarnation:
                description: |-
                  Incarnation identifies the hub that last read the slot map from all databases. A restored hub has another
                  incarnation, and changes no slot until it has read them again.
                format: int64
                type: integer
              instances:
                description: Instances lists the cells that the hub has created from
                  the template.
                items:
                  description: CellInstance holds the variables that the hub has chosen
                    for a cell from the template.
                  properties:
                    home:
                      description: Home is the cluster that normally runs the cell's
                        primary.
                      type: string
                    index:
                      description: Index is a number that no other cell of the KeySpace
                        has. The first is 0.
                      format: int32
                      type: integer
                    name:
                      description: Name is the cell's name.
                      type: string
                  required:
                  - index
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              losses:
                description: |-
                  Losses lists the cells that may have lost acknowledged writes in a failover, and may now disagree with other cells.
                  An entry stays until an operator runs "tripodctl cells reconciled".
                items:
                  description: CellLoss describes the writes that a cell may have
                    lost in all failovers since it was last reconciled.
                  properties:
                    cell:
                      description: Cell is the cell's name.
                      maxLength: 40
                      type: string
                    fenceProof:
                      description: |-
                        FenceProof is how that was proven, or Attested if any of the failovers relied on an attestation. After a false
                        attestation, the old primary may have acknowledged later writes, which are also lost.
                      maxLength: 32
                      type: string
                    runs:
                      description: Runs names the last eight of these failovers, oldest
                        first. The runs may have been deleted.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: atomic
                    since:
                      description: Since is the earliest time at which a lost write
                        may have been acknowledged. It is absent if the loss has no
                        known bound.
                      format: date-time
                      type: string
                    slots:
                      description: Slots are the slots that the cell owned when the
                        hub recorded the failovers. A global cell has none.
                      maxLength: 65536
                      type: string
                    until:
                      description: Until is when the last old primary was proven to
                        have stopped.
                      format: date-time
                      type: string
                  required:
                  - cell
                  - until
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - cell
                x-kubernetes-list-type: map
              migration:
                description: Migration is set while a ReleaseOrder migrates the schema
                  of the cells. No move starts meanwhile.
                properties:
                  epoch:
                    description: |-
                      Epoch is the KeySpace's epoch at which the cells stop copying reference tables. It is absent until no move is in
                      progress, and all moved rows are deleted.
                    format: int64
                    type: integer
                  message:
                    description: Message says what the migration is waiting for.
                    type: string
                  order:
                    description: Order is the ReleaseOrder, as NAMESPACE/NAME.
                    type: string
                  orderUID:
                    description: OrderUID distinguishes that order from later orders
                      of the same name.
                    type: string
                  step:
                    description: Step is the order's current step. Its Job may start
                      when Message is empty.
                    type: string
                required:
                - order
                - orderUID
                - step
                type: object
              move:
                description: Move is the move in progress. A KeySpace has one at a
                  time.
                properties:
                  attempt:
                    description: Attempt counts the copies that were started. A change
                      of either cell's primary restarts the copy.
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
                    description: From is the cell that owns the slots before the move.
                    maxLength: 40
                    type: string
                  index:
                    description: Index is the move's position in the run's list of
                      moves.
                    format: int32
                    type: integer
                  lagBytes:
                    description: LagBytes is the amount of the source's WAL that the
                      target has not confirmed.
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
                    description: Reason is a CamelCase identifier that explains why
                      the move is waiting or was rolled back.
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
              observedGeneration:
                description: ObservedGeneration is the metadata.generation that this
                  status reflects.
                format: int64
                type: integer
              pinnedKeys:
                description: PinnedKeys lists the pinned keys that have a slot in
                  the map, in the order of their slots.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: atomic
              preflight:
                description: Preflight lists the checks of whether the cells survive
                  the loss of each center.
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
                x-kubernetes-list-type: atomic
              ranges:
                description: Ranges is the slot map, sorted by slot. It is empty until
                  the database of every cell has responded.
                items:
                  description: SlotRange assigns consecutive slots to a cell.
                  properties:
                    cell:
                      description: Cell owns the slots.
                      type: string
                    epoch:
                      description: Epoch is the epoch of the last change to these
                        slots.
                      format: int64
                      type: integer
                    first:
                      description: First is the first slot of the range.
                      format: int32
                      type: integer
                    last:
                      description: Last is the last slot of the range.
                      format: int32
                      type: integer
                    movingTo:
                      description: MovingTo is set while the slots are closed for
                        a move to that cell. No cell accepts their transactions meanwhile.
                      type: string
                  required:
                  - cell
                  - epoch
                  - first
                  - last
                  type: object
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

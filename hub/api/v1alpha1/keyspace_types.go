package v1alpha1

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// KeySpace partitions an application's users among cells. Each key belongs to a slot, and each slot to one cell. A cell
// is an Application with its own PostgreSQL primary, so every center can accept writes.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:printcolumn:name="Key",type=string,JSONPath=`.spec.keyType`
// +kubebuilder:printcolumn:name="Slots",type=integer,JSONPath=`.spec.slots`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Move",type=string,JSONPath=`.status.move.phase`
// +kubebuilder:printcolumn:name="Epoch",type=integer,JSONPath=`.status.epoch`
type KeySpace struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the desired state of the KeySpace.
	Spec KeySpaceSpec `json:"spec"`
	// Status is the committed state of the KeySpace.
	Status KeySpaceStatus `json:"status,omitempty"`
}

// KeySpaceList is a list of KeySpaces.
//
// +kubebuilder:object:root=true
type KeySpaceList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []KeySpace `json:"items"`
}

func init() { register(&KeySpace{}, &KeySpaceList{}) }

const (
	// LabelKeySpace names the KeySpace from whose template the hub created an object.
	LabelKeySpace = "tripod.dev/key-space"
	// LabelCell names the cell for which the hub created an object from a KeySpace's template.
	LabelCell = "tripod.dev/cell"
	// AnnotationReconciled lists the entries of a KeySpace's status.losses that an operator has reconciled, separated by
	// commas. Each has the form CELL@UNTIL. The hub removes those entries.
	AnnotationReconciled = "tripod.dev/reconciled"
	// AnnotationCleanUp holds an epoch of a KeySpace. The entries of status.cleanups up to that epoch are due at once.
	AnnotationCleanUp = "tripod.dev/clean-up-through"
	// AnnotationRemove makes the hub remove the ownership check from the databases of a KeySpace in which one cell has always
	// owned all slots. Its value is the KeySpace's UID, so that a copy of the manifest removes nothing.
	AnnotationRemove = "tripod.dev/remove"
)

// Conditions of a KeySpace, in addition to Ready.
const (
	// ConditionTemplateApplied is True when the objects of every cell match the template.
	ConditionTemplateApplied = "TemplateApplied"
	// ConditionSurvivesCenterLoss is True when the other centers can take over the cells of any one center.
	ConditionSurvivesCenterLoss = "SurvivesCenterLoss"
	// ConditionLossReconciled is False from a failover that may have lost writes of a cell until an operator has reconciled
	// the data. It is absent before the first such failover.
	ConditionLossReconciled = "LossReconciled"
	// ConditionSchemaValid is False while status.findings has entries.
	ConditionSchemaValid = "SchemaValid"
)

// Cell returns an entry of spec.cells, or nil.
func (k *KeySpace) Cell(name string) *Cell {
	if i := slices.IndexFunc(k.Spec.Cells, func(c Cell) bool { return c.Name == name }); i >= 0 {
		return &k.Spec.Cells[i]
	}
	return nil
}

// KeyType says how a key is mapped to its slot.
// +kubebuilder:validation:Enum=Numeric;Hashed
type KeyType string

// Types of keys.
const (
	KeyNumeric KeyType = "Numeric"
	KeyHashed  KeyType = "Hashed"
)

// KeySpaceSpec declares the key, the partitioned tables and the cells.
type KeySpaceSpec struct {
	// KeyType is Numeric or Hashed. The slot of a numeric key is its absolute value modulo slots. The slot of a hashed key is
	// the first four bytes of the SHA-256 of its text, as a big-endian number, modulo slots. It is immutable once slots are assigned.
	// +kubebuilder:default=Numeric
	KeyType KeyType `json:"keyType,omitempty"`
	// Slots is the number of slots, and is immutable once they are assigned. Gateways can compute the slot of a numeric key
	// only if this number divides 10000.
	// +kubebuilder:default=1000
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000
	Slots int32 `json:"slots,omitempty"`
	// Database is the PostgreSQL database that contains the tables in every cell. It is immutable once slots are assigned.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Database string `json:"database"`
	// Tables lists the tables whose rows belong to a key, and move with its slot.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	Tables []KeyedTable `json:"tables"`
	// ReferenceTables lists the tables that have the same rows in every cell. Only referenceCell accepts writes to them.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	ReferenceTables []ReferenceTable `json:"referenceTables,omitempty"`
	// LocalTables lists the tables and sequences whose contents stay in their cell. Slots move only if every table of the
	// database is in one of the three lists.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	LocalTables []LocalTable `json:"localTables,omitempty"`
	// ReferenceCell is the cell whose reference tables are copied to all others. A new cell with an empty database also gets
	// its schema, roles and settings.
	// +kubebuilder:validation:MaxLength=40
	ReferenceCell string `json:"referenceCell,omitempty"`
	// ManagedIDs makes the sequences of different cells return different values. Slots move only if it is set, or if all
	// sequences are local.
	ManagedIDs *ManagedIDs `json:"managedIDs,omitempty"`
	// PinnedKeys lists keys, such as those of test users, that have a slot of their own. Their slots are numbered from
	// spec.slots upward, so entries can only be appended. Rebalancing does not move them.
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	PinnedKeys []PinnedKey `json:"pinnedKeys,omitempty"`
	// Cells lists the cells. A cell can be removed only when it owns no slots.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=128
	// +listType=map
	// +listMapKey=name
	Cells []Cell `json:"cells"`
	// Template defines the objects that the hub creates for each cell. Without it, every cell must be an existing Application.
	Template *CellTemplate `json:"template,omitempty"`
	// Routing makes the gateways send each request to the cell that owns its key.
	Routing *KeyRouting `json:"routing,omitempty"`
	// Approvals makes a run that moves slots wait for approvals before it first blocks writes. By default it needs none.
	Approvals *ApprovalPolicy `json:"approvals,omitempty"`
	// RetainMovedRowsSeconds is how long a cell keeps its copy of the rows that have moved to another cell.
	// +kubebuilder:default=3600
	// +kubebuilder:validation:Minimum=1
	RetainMovedRowsSeconds int32 `json:"retainMovedRowsSeconds,omitempty"`
	// RestorePointSeconds is the interval of the points to which all cells can be restored consistently. They are recorded
	// while a BackupPolicy archives every cell, and each pauses commits for at most 200 ms. The default is 300.
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=86400
	RestorePointSeconds int32 `json:"restorePointSeconds,omitempty"`
}

// KeyedTable is a table that is partitioned by the key.
type KeyedTable struct {
	// Schema is the table's schema.
	// +kubebuilder:default=public
	// +kubebuilder:validation:MaxLength=63
	Schema string `json:"schema,omitempty"`
	// Name is the table's name as PostgreSQL stores it, without quotes.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Key is the column that contains the key. It must be part of the table's primary key or replica identity.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Key string `json:"key"`
}

// PinnedKey is a key that has a slot of its own.
type PinnedKey struct {
	// Key is the key as text.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.:@+=]+$`
	Key string `json:"key"`
	// InitialCell owns the key when the KeySpace is created. A key that is pinned later stays in its current cell until a
	// run moves it.
	// +kubebuilder:validation:MaxLength=40
	InitialCell string `json:"initialCell,omitempty"`
}

// CellRole says whether a cell owns slots.
// +kubebuilder:validation:Enum=Keyed;Draining;Global
type CellRole string

// Roles of a cell.
const (
	CellKeyed    CellRole = "Keyed"
	CellDraining CellRole = "Draining"
	CellGlobal   CellRole = "Global"
)

// CellOrigin says who creates the objects of a cell.
// +kubebuilder:validation:Enum=Template;Existing
type CellOrigin string

// Origins of a cell.
const (
	CellFromTemplate CellOrigin = "Template"
	CellExisting     CellOrigin = "Existing"
)

// Cell is one Application of a KeySpace.
type Cell struct {
	// Name is the name of the cell's Application, in the KeySpace's namespace. The Application must have exactly one
	// PostgreSQL Dataset.
	// +kubebuilder:validation:MaxLength=40
	// +kubebuilder:validation:Pattern=`^[a-z]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Role is Keyed for a cell that owns slots, or Draining for one that may receive no more. A Global cell owns no slots.
	// It holds the data that has no key, which every center reads from its local replica.
	// +kubebuilder:default=Keyed
	Role CellRole `json:"role,omitempty"`
	// Origin is Existing if you manage the cell's objects yourself. The default is Template if spec.template is set.
	Origin CellOrigin `json:"origin,omitempty"`
	// Home is the cluster that normally runs the primary of a cell from the template. By default the hub chooses the
	// center with the fewest primaries of this KeySpace.
	// +kubebuilder:validation:MaxLength=63
	Home string `json:"home,omitempty"`
	// InitialSlots are the slots that the cell owns when the KeySpace is created, such as "0-399,500". If no cell sets
	// it, the slots are divided by weight. Later changes have no effect, because only a run moves slots.
	// +kubebuilder:validation:MaxLength=1024
	InitialSlots string `json:"initialSlots,omitempty"`
	// Weight is the cell's share of the slots after a rebalancing, relative to the other cells.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000
	Weight int32 `json:"weight,omitempty"`
	// Values are the cell's own variables for the template.
	// +kubebuilder:validation:MaxProperties=32
	Values map[string]string `json:"values,omitempty"`
}

// CellTemplate defines the objects of every cell.
type CellTemplate struct {
	// Objects are manifests in the KeySpace's namespace, including the cell's Application. In each string, ${NAME} is
	// replaced by a variable's text, and a whole string ${{NAME}} by its number. The variables are cell, index, home,
	// the counters, and the cell's values. Secrets are not allowed, so refer to existing ones.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	Objects []runtime.RawExtension `json:"objects"`
	// Counters are variables whose value is the given number plus the cell's index, for example a node port.
	// +kubebuilder:validation:MaxProperties=16
	Counters map[string]int32 `json:"counters,omitempty"`
}

// KeyRouting says where the gateways find a request's key.
type KeyRouting struct {
	// Service is the GlobalService of the host that clients call. It receives the requests whose cell a gateway cannot
	// compute. The other requests follow the GlobalService of their cell that uses the same gateway.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service"`

	KeyLocation `json:",inline"`
}

// KeyLocation is the part of a request that contains the key. Exactly one field is set.
type KeyLocation struct {
	// Header is the name of the request header that contains the key.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.]+$`
	Header string `json:"header,omitempty"`
	// Cookie is the name of the cookie that contains the key.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9_.]+$`
	Cookie string `json:"cookie,omitempty"`
	// PathPrefix, such as /accounts/, precedes the path segment that contains the key.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^/([-A-Za-z0-9_.]+/)*$`
	PathPrefix string `json:"pathPrefix,omitempty"`
}

// KeyRoute describes the requests that a cell's GlobalService receives from the host of its KeySpace.
type KeyRoute struct {
	// KeySpace is the name of the KeySpace.
	KeySpace string `json:"keySpace"`
	// Cell is the cell's name. A request with this name in its Tripod-Cell header goes to the cell, whatever its key.
	Cell string `json:"cell"`
	// Host is the host that all cells share.
	Host string `json:"host"`
	// Version increases whenever another of these fields changes.
	Version int64 `json:"version,omitempty"`

	KeyLocation `json:",inline"`

	// Modulus is the number of slots. It is 0 if gateways cannot compute a key's slot.
	Modulus int32 `json:"modulus,omitempty"`
	// Slots are the cell's slots, without those of pinned keys.
	Slots string `json:"slots,omitempty"`
	// PinnedKeys are the pinned keys that the cell owns.
	// +listType=atomic
	PinnedKeys []string `json:"pinnedKeys,omitempty"`
	// ExcludedKeys are the pinned keys that would fall into the cell's slots, but belong to another cell.
	// +listType=atomic
	ExcludedKeys []string `json:"excludedKeys,omitempty"`
}

// KeySpaceStatus is the committed slot map, and the state of the cells.
type KeySpaceStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Epoch increases with every change of the slot map and every attempt to move slots. A database refuses commands
	// with an older epoch than it has seen.
	Epoch int64 `json:"epoch,omitempty"`
	// Incarnation identifies the hub that last read the slot map from all databases. A restored hub has another
	// incarnation, and changes no slot until it has read them again.
	Incarnation int64 `json:"incarnation,omitempty"`
	// Ranges is the slot map, sorted by slot. It is empty until the database of every cell has responded.
	// +listType=atomic
	Ranges []SlotRange `json:"ranges,omitempty"`
	// PinnedKeys lists the pinned keys that have a slot in the map, in the order of their slots.
	// +listType=atomic
	PinnedKeys []string `json:"pinnedKeys,omitempty"`
	// Cells holds the state of each cell.
	// +listType=map
	// +listMapKey=name
	Cells []CellStatus `json:"cells,omitempty"`
	// Instances lists the cells that the hub has created from the template.
	// +listType=map
	// +listMapKey=name
	Instances []CellInstance `json:"instances,omitempty"`
	// Move is the move in progress. A KeySpace has one at a time.
	Move *SlotMoveStatus `json:"move,omitempty"`
	// Cleanups lists the rows and replication objects that moves have left, and that the hub will delete.
	// +listType=atomic
	Cleanups []SlotCleanup `json:"cleanups,omitempty"`
	// Preflight lists the checks of whether the cells survive the loss of each center.
	// +listType=atomic
	Preflight []PreflightCheck `json:"preflight,omitempty"`
	// Losses lists the cells that may have lost acknowledged writes in a failover, and may now disagree with other cells.
	// An entry stays until an operator runs "tripodctl cells reconciled".
	// +kubebuilder:validation:MaxItems=256
	// +listType=map
	// +listMapKey=cell
	Losses []CellLoss `json:"losses,omitempty"`
	// Findings lists the first violations of the schema rules, differences between cells, and misplaced rows.
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	Findings []SchemaFinding `json:"findings,omitempty"`
	// Migration is set while a ReleaseOrder migrates the schema of the cells. No move starts meanwhile.
	Migration *KeySpaceMigration `json:"migration,omitempty"`
	// Conditions are Ready, SchemaValid, TemplateApplied, SurvivesCenterLoss and LossReconciled.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// SlotRange assigns consecutive slots to a cell.
type SlotRange struct {
	// First is the first slot of the range.
	First int32 `json:"first"`
	// Last is the last slot of the range.
	Last int32 `json:"last"`
	// Cell owns the slots.
	Cell string `json:"cell"`
	// Epoch is the epoch of the last change to these slots.
	Epoch int64 `json:"epoch"`
	// MovingTo is set while the slots are closed for a move to that cell. No cell accepts their transactions meanwhile.
	MovingTo string `json:"movingTo,omitempty"`
}

// CellStatus is the observed state of a cell.
type CellStatus struct {
	// Name is the cell's name.
	Name string `json:"name"`
	// Primary is the cluster that runs the cell's primary.
	Primary string `json:"primary,omitempty"`
	// Center is the data center of that cluster.
	Center string `json:"center,omitempty"`
	// Slots is the number of slots that the cell owns, without those of pinned keys.
	Slots int32 `json:"slots,omitempty"`
	// Epoch is the epoch of the slot map that the cell's database has confirmed.
	Epoch int64 `json:"epoch,omitempty"`
	// DatasetEpoch is the Dataset's epoch at that confirmation. A new primary must confirm the map again.
	DatasetEpoch int64 `json:"datasetEpoch,omitempty"`
	// ObservedGeneration is the KeySpace's generation at that confirmation.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// LossEpoch is the Dataset's epoch after the last change of primary that the hub has checked for lost writes.
	LossEpoch int64 `json:"lossEpoch,omitempty"`
	// IDLane is the cell's number for spec.managedIDs, starting at 1. It selects the values that the cell's sequences return.
	IDLane int32 `json:"idLane,omitempty"`
	// Message says why the cell is not ready, and how to fix it. It is empty for a ready cell.
	Message string `json:"message,omitempty"`
}

// CellLoss describes the writes that a cell may have lost in all failovers since it was last reconciled.
type CellLoss struct {
	// Cell is the cell's name.
	// +kubebuilder:validation:MaxLength=40
	Cell string `json:"cell"`
	// Runs names the last eight of these failovers, oldest first. The runs may have been deleted.
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	Runs []string `json:"runs,omitempty"`
	// Slots are the slots that the cell owned when the hub recorded the failovers. A global cell has none.
	// +kubebuilder:validation:MaxLength=65536
	Slots string `json:"slots,omitempty"`
	// Since is the earliest time at which a lost write may have been acknowledged. It is absent if the loss has no known bound.
	Since *metav1.Time `json:"since,omitempty"`
	// Until is when the last old primary was proven to have stopped.
	Until metav1.Time `json:"until"`
	// FenceProof is how that was proven, or Attested if any of the failovers relied on an attestation. After a false
	// attestation, the old primary may have acknowledged later writes, which are also lost.
	// +kubebuilder:validation:MaxLength=32
	FenceProof FenceProof `json:"fenceProof,omitempty"`
}

// ID identifies the entry in the annotation tripod.dev/reconciled. It changes with each further failover.
func (l CellLoss) ID() string { return l.Cell + "@" + l.Until.UTC().Format(time.RFC3339) }

// CellInstance holds the variables that the hub has chosen for a cell from the template.
type CellInstance struct {
	// Name is the cell's name.
	Name string `json:"name"`
	// Index is a number that no other cell of the KeySpace has. The first is 0.
	Index int32 `json:"index"`
	// Home is the cluster that normally runs the cell's primary.
	Home string `json:"home,omitempty"`
}

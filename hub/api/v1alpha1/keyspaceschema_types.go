package v1alpha1

import "k8s.io/apimachinery/pkg/types"

// ReferenceTable is a table that has the same rows in every cell.
type ReferenceTable struct {
	// Schema is the table's schema.
	// +kubebuilder:default=public
	// +kubebuilder:validation:MaxLength=63
	Schema string `json:"schema,omitempty"`
	// Name is the table's name as PostgreSQL stores it, without quotes.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
}

// InitialRows says which rows a local table has in a new cell.
// +kubebuilder:validation:Enum=None;Copied
type InitialRows string

// Values of InitialRows.
const (
	InitialRowsNone   InitialRows = "None"
	InitialRowsCopied InitialRows = "Copied"
)

// LocalTable is a table or sequence whose contents stay in their cell.
type LocalTable struct {
	// Schema is the table's schema.
	// +kubebuilder:default=public
	// +kubebuilder:validation:MaxLength=63
	Schema string `json:"schema,omitempty"`
	// Name is the table's name as PostgreSQL stores it, without quotes. An asterisk stands for all unlisted tables of the schema.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// InitialRows is Copied if a new cell gets the rows together with the schema, as a migration tool's history table must.
	// The default is None.
	InitialRows InitialRows `json:"initialRows,omitempty"`
}

// ManagedIDs interleaves the values of each sequence among the cells.
type ManagedIDs struct {
	// MaxCells is the highest number of cells, and is immutable. The increment of every sequence is multiplied by it. It is a
	// prime number, so that the generated keys are spread over all slots.
	// +kubebuilder:default=31
	// +kubebuilder:validation:Enum=7;31;127
	MaxCells int32 `json:"maxCells,omitempty"`
}

// SchemaFinding is an obstacle to moving slots, or a risk to the data of a cell.
type SchemaFinding struct {
	// Cell is the first cell that has reported the finding.
	// +kubebuilder:validation:MaxLength=40
	Cell string `json:"cell"`
	// Rule names the violated rule, which docs/cell-schemas.md explains.
	// +kubebuilder:validation:MaxLength=63
	Rule string `json:"rule"`
	// Message names the database object and the problem.
	// +kubebuilder:validation:MaxLength=1024
	Message string `json:"message"`
	// SQL removes the obstacle, if statements can do that. Review it, and run it in every cell.
	// +kubebuilder:validation:MaxLength=2048
	SQL string `json:"sql,omitempty"`
}

// KeySpaceMigration reserves a KeySpace for the migrations of a ReleaseOrder.
type KeySpaceMigration struct {
	// Order is the ReleaseOrder, as NAMESPACE/NAME.
	Order string `json:"order"`
	// OrderUID distinguishes that order from later orders of the same name.
	OrderUID types.UID `json:"orderUID"`
	// Step is the order's current step. Its Job may start when Message is empty.
	Step string `json:"step"`
	// Epoch is the KeySpace's epoch at which the cells stop copying reference tables. It is absent until no move is in
	// progress, and all moved rows are deleted.
	Epoch int64 `json:"epoch,omitempty"`
	// Message says what the migration is waiting for.
	Message string `json:"message,omitempty"`
}

// Reasons of a KeySpace's condition Ready after the annotation tripod.dev/remove was set.
const (
	ReasonRemovingCheck = "RemovingCheck"
	ReasonCheckRemoved  = "CheckRemoved"
	ReasonRemovalDenied = "RemovalDenied"
)

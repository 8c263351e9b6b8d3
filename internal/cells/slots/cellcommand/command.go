// Package cellcommand defines the commands that the engine sends to the primary database of a cell. They travel as JSON,
// which the agent forwards unread. Fields may be added, but never renamed. See docs/decisions/0047-cells.md.
package cellcommand

import (
	"encoding/json"
	"time"

	"tripod.dev/tripod/internal/cells/slots"
)

// FirstEpoch is the epoch of a KeySpace's initial assignment.
const FirstEpoch = 1

// DefaultLanes is the default of a KeySpace's spec.managedIDs.maxCells.
const DefaultLanes = 31

// MigrationSession is the application_name with which a migration may write the reference tables of every cell.
const MigrationSession = "tripod-migration"

// Protocol is the version that a move requires of the hub and of both guards. Version 1 compares the rows up to the cutover.
const Protocol = 1

// Step selects what a command does. Every step is idempotent.
type Step string

// Steps. Read, Inspect, Export and Remove ignore the request's epoch and ranges. Every other step is refused if the database has seen
// a higher epoch, and otherwise begins with the effects of Sync.
const (
	// Read returns the database's epoch, scheme and whole slot map. If the database has no map, it reports the problems
	// that would prevent the cell from starting with the slots in Request.Slots, such as rows of other slots.
	Read Step = "Read"
	// Fence only raises the epoch of a database that has a map, and then answers like Read. It has no effects of Sync.
	Fence Step = "Fence"
	// Inspect returns the schema, the estimated size of Request.Slots, and the problems and findings that prevent a move.
	Inspect Step = "Inspect"
	// Sync installs the ownership check and merges Request.Ranges into the database's map. It waits for the open
	// transactions of each slot that it closes. It drops the replication objects of every move except Request.Move.
	// After FirstEpoch, it opens a slot that another cell owned only if Seal has recorded the slot's rows as complete.
	Sync Step = "Sync"
	// Delete deletes the rows of Request.Slots that a move has provably copied. It is refused for slots that the cell owns or
	// is receiving, and if other rows remain.
	Delete Step = "Delete"
	// Publish creates the publication on the source, and returns the password of its role and the replication lag.
	Publish Step = "Publish"
	// Subscribe creates the subscription on the target. It is pending until every table is copied, and while replication fails.
	Subscribe Step = "Subscribe"
	// Hold makes the target take a snapshot exactly when the marker of Request.Comparison arrives.
	Hold Step = "Hold"
	// Digest returns the checksums of the moving rows at the marker of Request.Comparison. The source writes that marker,
	// so it must get this step after the target has answered Hold.
	Digest Step = "Digest"
	// Close makes the source write the final marker after it has closed the slots. It succeeds when all Replicas have both,
	// and returns the checksums of the moving rows at that marker, as Seal does.
	Close Step = "Close"
	// Seal makes the target wait for the final marker, drop the subscription, and record the rows as complete. It
	// succeeds when all Replicas have that record. It may be sent together with Close.
	Seal Step = "Seal"
	// Maintain sets up the sequences and the reference tables, and returns the schema and the findings. If it is Done with
	// Problems, some of that work is still under way.
	Maintain Step = "Maintain"
	// Export returns the database's schema, roles and settings as Dump.
	Export Step = "Export"
	// Import loads Request.Dump into a database that has no tables, and does nothing in any other.
	Import Step = "Import"
	// Remove removes the ownership check and the slot map. It is refused unless one cell has always owned all slots.
	Remove Step = "Remove"
)

// The steps of a restore point, in their order. They need only Request.PointName, and are not repeated.
const (
	// PreparePause opens the session that will pause the commits.
	PreparePause Step = "PreparePause"
	// Pause waits for the commits in progress, and holds back all others until Resume, or for MaxPause at most.
	Pause Step = "Pause"
	// Resume ends the pause, and fails if it has ended earlier.
	Resume Step = "Resume"
	// SpoolPoint hands Request.Point to the cell's archiver.
	SpoolPoint Step = "SpoolPoint"
)

// MaxPause is the longest time for which a restore point delays a commit.
const MaxPause = 200 * time.Millisecond

// CarriesMap is true for the steps that begin with the effects of Sync.
func (s Step) CarriesMap() bool {
	return s != Read && s != Fence && s != Inspect && s != Export && s != Remove
}

// Request is one command.
type Request struct {
	Step     Step `json:"step"`
	Protocol int  `json:"protocol,omitempty"`
	// KeySpace and Cell identify the database's role. A database that has another role refuses the command.
	KeySpace string       `json:"keySpace"`
	Cell     string       `json:"cell"`
	Database string       `json:"database"`
	Scheme   slots.Scheme `json:"scheme"`
	Layout

	Epoch int64 `json:"epoch"`
	// Ranges holds the changes after the epoch Since. A database with an older epoch than Since answers Behind.
	Since  int64     `json:"since,omitempty"`
	Ranges slots.Map `json:"ranges,omitempty"`
	// Move is the KeySpace's current move. It is the same in all requests of one epoch.
	Move *Move `json:"move,omitempty"`

	// Slots is the argument of Read, Inspect and Delete.
	Slots slots.Set `json:"slots,omitempty"`
	// SourceAddress, as HOST:PORT, and Password are the arguments of Subscribe, and those of Maintain for the
	// reference cell. The password must never be logged.
	SourceAddress string `json:"sourceAddress,omitempty"`
	Password      string `json:"password,omitempty"`
	// SourceCA holds the PEM certificates with which the server at SourceAddress is verified, if its Dataset verifies certificates.
	SourceCA string `json:"sourceCA,omitempty"`
	// Comparison is a positive number that identifies one comparison of a move, for Hold and Digest.
	Comparison int64 `json:"comparison,omitempty"`
	// Replicas are the clusters of all other replicas of the cell's Dataset, for Close and Seal.
	Replicas []string `json:"replicas,omitempty"`
	// Lane, for Maintain, selects the values that the cell's sequences return. It is 0 unless Floors covers every cell.
	Lane int32 `json:"lane,omitempty"`
	// Floors holds the highest value of each sequence in all cells, for Maintain and Subscribe.
	Floors map[string]int64 `json:"floors,omitempty"`
	// Dump is the argument of Import. It contains password hashes, and must never be logged.
	Dump []byte `json:"dump,omitempty"`
	// PointName identifies a restore point, and Point is its archive.Point.
	PointName string          `json:"pointName,omitempty"`
	Point     json.RawMessage `json:"point,omitempty"`
}

// Layout says how the database's tables and sequences are distributed among the cells.
type Layout struct {
	Tables []Table `json:"tables,omitempty"`
	// The other tables have no key. SeededTables are those of LocalTables whose rows a new cell gets.
	ReferenceTables []Table `json:"referenceTables,omitempty"`
	LocalTables     []Table `json:"localTables,omitempty"`
	SeededTables    []Table `json:"seededTables,omitempty"`
	ReferenceCell   string  `json:"referenceCell,omitempty"`
	// Lanes is the number of cells among which sequences are interleaved, or 0 if they are not managed.
	Lanes int32 `json:"lanes,omitempty"`
	// Migrating is true while a migration changes each cell's reference tables, which are not copied meanwhile.
	Migrating bool `json:"migrating,omitempty"`
}

// Table converts to and from v1alpha1.KeyedTable.
type Table struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	Key    string `json:"key"`
}

// Move is one attempt to move slots.
type Move struct {
	// ID is the epoch at which the attempt began.
	ID    int64     `json:"id"`
	Slots slots.Set `json:"slots"`
	From  string    `json:"from"`
	To    string    `json:"to"`
}

// Outcome classifies a response. A command that fails without a response may be repeated.
type Outcome string

// Outcomes.
const (
	Done Outcome = "Done"
	// Pending means that the step has not finished. The sender repeats it, and Problems may say what it is waiting for.
	Pending Outcome = "Pending"
	// Stale means that the database has seen a higher epoch, and has changed nothing.
	Stale Outcome = "Stale"
	// Behind means that the database needs the changes after Response.Epoch, and has changed nothing.
	Behind Outcome = "Behind"
	// Refused means that repeating the step cannot help. Problems says why.
	Refused Outcome = "Refused"
)

// Response is the answer to a Request.
type Response struct {
	Outcome  Outcome `json:"outcome"`
	Protocol int     `json:"protocol,omitempty"`
	// Epoch is the highest epoch that the database has applied, or 0 if it has no slot map.
	Epoch int64 `json:"epoch,omitempty"`
	// Problems are sentences for the operator. A Sync that is Done lists the tables and slots that it could not set up.
	Problems []string `json:"problems,omitempty"`

	// Scheme and Ranges answer Read.
	Scheme slots.Scheme `json:"scheme,omitzero"`
	Ranges slots.Map    `json:"ranges,omitempty"`
	// Tables answers Inspect, Digest, Close and Seal, in the order of Request.Tables.
	Tables []TableFacts `json:"tables,omitempty"`
	// FreeBytes is the free space of the database's volume, for Inspect.
	FreeBytes int64 `json:"freeBytes,omitempty"`
	// Password and LagBytes answer Publish. The reference cell also returns a password for Maintain.
	Password string `json:"password,omitempty"`
	LagBytes int64  `json:"lagBytes,omitempty"`
	// Rows is how many rows Subscribe has copied so far, or this Delete has deleted.
	Rows int64 `json:"rows,omitempty"`
	// Position is the WAL position that all replicas have after Close or Seal.
	Position string `json:"position,omitempty"`

	// Findings and Schema answer Inspect and Maintain. Schema has a sorted line for everything that must be equal in all cells,
	// such as "public.accounts: column balance bigint not null".
	Findings []Finding `json:"findings,omitempty"`
	Schema   []string  `json:"schema,omitempty"`
	// The following fields answer Maintain. Empty is true for a database without tables, and Sequences holds the last
	// value of each managed sequence.
	SchemaDigest string           `json:"schemaDigest,omitempty"`
	Empty        bool             `json:"empty,omitempty"`
	Lane         int32            `json:"lane,omitempty"`
	Sequences    map[string]int64 `json:"sequences,omitempty"`
	// Dump answers Export.
	Dump []byte `json:"dump,omitempty"`
	// PausedAt answers Pause with a time of the database's clock within the pause. PausedFor answers Resume.
	PausedAt  time.Time     `json:"pausedAt,omitzero"`
	PausedFor time.Duration `json:"pausedFor,omitempty"`
}

// TableFacts describes the rows of some slots in one table.
type TableFacts struct {
	Rows   int64  `json:"rows,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"`
	Digest string `json:"digest,omitempty"`
}

// RaiseFloors makes the floor of each sequence at least its value.
func RaiseFloors(floors, values map[string]int64) {
	for name, value := range values {
		if floor, known := floors[name]; !known || value > floor {
			floors[name] = value
		}
	}
}

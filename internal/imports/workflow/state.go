// Package workflow has the phases of an import, and the state machines of its cutover and its abort.
package workflow

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// ErrNoImport means that the Dataset has no record of the database.
var ErrNoImport = errors.New("the Dataset has no import of this database. Run `tripodctl import status` to list the imports")

// ErrNotVerified refuses CutoverOptions.SkipVerify.
var ErrNotVerified = errors.New("--skip-verify requires a successful comparison since the last restart or failover of both servers. " +
	"Repeat the command without it")

// PasswordKey is the key of the Dataset's credentials Secret that holds the password for the source.
const PasswordKey = "import-password"

// Phase is the progress of an import. A command stores a phase before it makes that phase's changes.
type Phase string

const (
	// Preparing means that the schema and the replication objects may be incomplete.
	Preparing Phase = "Preparing"
	// Copying is how Status reports Following until the initial copy has ended. It is not stored.
	Copying Phase = "Copying"
	// Following means that the source accepts writes, and that the target replicates from it.
	Following Phase = "Following"
	// CuttingOver means that the source may be closed, and that the target has never been open.
	CuttingOver Phase = "CuttingOver"
	// CleaningUp is stored when the target opens, or just before. No command reopens the source afterwards.
	CleaningUp Phase = "CleaningUp"
	// Completed means that the replication objects are gone.
	Completed Phase = "Completed"
	// Aborting means that the imported data may be partly deleted.
	Aborting Phase = "Aborting"
)

// TargetIsOpen is true once the cutover can no longer be rolled back.
func (p Phase) TargetIsOpen() bool { return p == CleaningUp || p == Completed }

// Status is the state of an import.
type Status struct {
	Database     string `json:"database"`
	Source       string `json:"source"`
	Slot         string `json:"slot,omitempty"`
	Phase        Phase  `json:"phase"`
	Tables       int    `json:"tables"`
	CopiedTables int    `json:"copiedTables"`
	// LagBytes is the source's WAL that the Dataset has not confirmed, and RetainedBytes the WAL that the slot retains.
	LagBytes      int64 `json:"lagBytes"`
	RetainedBytes int64 `json:"retainedBytes"`
	// LagSeconds is MySQL's Seconds_Behind_Source.
	LagSeconds *int `json:"lagSeconds,omitempty"`
	// Errors counts the failures of replication workers, which PostgreSQL retries.
	Errors       int      `json:"errors"`
	PauseSeconds float64  `json:"pauseSeconds,omitempty"`
	Problems     []string `json:"problems,omitempty"`
}

// CutoverOptions tune a cutover.
type CutoverOptions struct {
	// MaxPause is the time after which an unfinished cutover reopens the source.
	MaxPause time.Duration
	// RecoveryTimeout is how long the command tries to reconnect after losing a server during the pause.
	RecoveryTimeout time.Duration
	// SkipVerify relies on the last comparison of the tables.
	SkipVerify bool
	// DryRun only checks that replication is healthy.
	DryRun bool
}

// AbortOptions tune an abort.
type AbortOptions struct {
	// SkipSource leaves the source as it is.
	SkipSource bool
	// DryRun only describes the abort.
	DryRun bool
}

// Unfinished explains a phase in which a command is running or was interrupted.
func Unfinished(phase Phase) string {
	return cmp.Or(map[Phase]string{
		Preparing:   "replication is not set up yet. If `tripodctl import start` is not running, repeat it",
		CuttingOver: "the source may be closed to clients. If `tripodctl import cutover` is not running, repeat it with --yes",
		CleaningUp:  "the source is permanently closed, but the cutover has steps left. Repeat `tripodctl import cutover` with --yes",
		Aborting:    "the import is partly aborted. If `tripodctl import abort` is not running, repeat it",
	}[phase], fmt.Sprintf("the import is in the unknown phase %q. Upgrade tripodctl", phase))
}

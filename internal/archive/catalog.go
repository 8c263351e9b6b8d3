package archive

import "time"

// Catalog is what one store can restore. It is computed from the store's contents alone.
type Catalog struct {
	// Backups lists the complete base backups, oldest first.
	Backups []Backup `json:"backups,omitempty"`
	// Intervals lists the restorable periods, oldest first. They do not overlap.
	Intervals []Interval `json:"intervals,omitempty"`
}

// Backup is a base backup.
type Backup struct {
	Name       string    `json:"name"`
	StartedAt  time.Time `json:"startedAt"`
	FinishedAt time.Time `json:"finishedAt"`
	// Bytes is the size of the restored data.
	Bytes int64 `json:"bytes,omitempty"`
}

// Interval is a period to any moment of which the database can be restored, including both ends. It follows the
// history of the latest primary, so it never includes a commit that a failover has discarded.
type Interval struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Gap says why the interval cannot grow, such as the name of a missing file. It is empty if the interval ends with the store's newest log.
	Gap string `json:"gap,omitempty"`
}

// Contains reports whether the database can be restored to t.
func (i Interval) Contains(t time.Time) bool { return !t.Before(i.From) && !t.After(i.To) }

// NeedsBackup reports whether new commits are not restorable until the next base backup.
func (c Catalog) NeedsBackup() bool {
	return len(c.Intervals) == 0 || c.Intervals[len(c.Intervals)-1].Gap != ""
}

// Target is the moment at which a restore stops.
type Target struct {
	// Time includes every commit up to that time. It is always set, and lies in an interval.
	Time time.Time `json:"time"`
	// BeforeTransaction stops earlier, just before this transaction: an XID for PostgreSQL, and a GTID for MySQL and MariaDB.
	// The restore fails if the transaction did not commit between the end of the base backup and Time.
	BeforeTransaction string `json:"beforeTransaction,omitempty"`
}

// Transaction is a commit in the archive. A list of them helps an operator to find the target of a restore.
type Transaction struct {
	// ID is a value for Target.BeforeTransaction.
	ID          string    `json:"id"`
	CommittedAt time.Time `json:"committedAt"`
	// Summary says what the transaction did, as far as the log shows it, such as "drops 1 relation".
	Summary string `json:"summary,omitempty"`
}

// Progress describes a running restore.
type Progress struct {
	// Step is one of the Step constants.
	Step string `json:"step"`
	// Done and Total count bytes. Total is zero if it is unknown.
	Done  int64 `json:"done,omitempty"`
	Total int64 `json:"total,omitempty"`
}

// The steps of a restore.
const (
	StepBackup = "DownloadingBackup"
	StepLogs   = "DownloadingLogs"
	StepReplay = "Replaying"
)

// Package pginspection defines what the PostgreSQL guard tells the driver about things that the
// driver's database role cannot see: file systems, and the catalogs of the users' databases.
//
// The guard publishes a [Report] as JSON in the server setting [Setting], and the driver reads it
// through SQL. Under an older guard the setting does not exist. Fields may be added, not changed.
package pginspection

import "fmt"

// Setting is the name of the server setting that holds the report.
const Setting = "tripod_guard.inspection"

// Report changes only when a finding changes, because each change reloads the server's configuration.
type Report struct {
	// LowVolumes are the file systems, other than the data directory's, that are nearly full.
	LowVolumes []Volume   `json:"lowVolumes,omitempty"`
	Collations Collations `json:"collations"`
	// UnarchivedWAL is zero unless the guard holds WAL that this replica had not archived as the primary.
	UnarchivedWAL UnarchivedWAL `json:"unarchivedWAL,omitzero"`
}

// UnarchivedWAL is a directory of WAL files that the guard is archiving.
type UnarchivedWAL struct {
	Directory string `json:"directory"`
	Files     int    `json:"files"`
}

// Volume is a file system that the database reaches through a symbolic link.
type Volume struct {
	// Link is relative to the data directory: pg_wal, or an entry of pg_tblspc.
	Link string `json:"link"`
	// Path is the target of the link.
	Path string `json:"path"`
	// Size is the capacity in bytes.
	Size int64 `json:"size"`
}

// MinimumFree is the number of bytes that must be free on a file system of the given size.
func MinimumFree(size int64) int64 { return min(1<<30, size/10) }

// Collations is the result of comparing the collation versions in the catalogs with those of the
// installed libraries.
type Collations struct {
	// ServerStart is the result of [ServerStartSQL] on the inspected server. Any other value marks
	// a result from before a restart, which may have changed the libraries.
	ServerStart string `json:"serverStart,omitempty"`
	// Mismatches has those with Indexed first.
	Mismatches []Mismatch `json:"mismatches,omitempty"`
	// Error says why there is no result yet.
	Error string `json:"error,omitempty"`
}

// ServerStartSQL is an SQL expression that identifies one start of a server.
const ServerStartSQL = "extract(epoch FROM pg_postmaster_start_time())::text"

// Unavailable is the Actual version of a locale that the operating system does not have.
const Unavailable = "unavailable"

// Mismatch is a collation in use whose installed version is not the recorded one.
type Mismatch struct {
	Database string `json:"database"`
	// Collation is "default" for the database's own collation.
	Collation string `json:"collation"`
	// Recorded and Actual are "none" for a library without versions, such as musl.
	Recorded string `json:"recorded"`
	Actual   string `json:"actual"`
	// Indexed is true when an index or a partition key depends on the collation.
	Indexed bool `json:"indexed"`
}

func (m Mismatch) String() string {
	if m.Actual == Unavailable {
		return fmt.Sprintf("the locale of database %q is not installed", m.Database)
	}
	return fmt.Sprintf("collation %q of database %q has version %s, but the catalog records %s", m.Collation, m.Database, m.Actual, m.Recorded)
}

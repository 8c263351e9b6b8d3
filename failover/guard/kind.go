package guard

import (
	"context"
	"syscall"

	"github.com/spf13/pflag"

	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/guard/unguarded"
	"tripod.dev/tripod/failover/guard/volume"
)

// ReleasedDriver is the driver of a guard, or of a volume, that names none.
const ReleasedDriver = "postgresql"

// DriverVariable names the driver in a guard's environment. Unlike the flag, it does not fail
// a guard of an earlier release.
const DriverVariable = "TRIPOD_DRIVER"

// Kind is one driver's database as tripod-guard knows it.
type Kind struct {
	// Name is the driver's.
	Name string
	// Programs, Port and User are the defaults of the flags of these names.
	Programs string
	Port     int
	User     string
	// Flags adds the database's own flags to run, drill and release; it may be nil.
	Flags func(*pflag.FlagSet)
	// Open finishes what a crash has interrupted on the volume, and starts nothing.
	Open func(Place) (Database, error)
	// Unguarded says how the database in a volume's folder runs after a release. It is nil for
	// a database that cannot be released. The place has neither Volume nor Processes.
	Unguarded func(at Place, folder string) unguarded.Database
	// OpenSaved prepares a saved data directory for reading. It may be nil. The place has neither Volume nor Processes.
	OpenSaved func(Place, SavedData) (SavedServer, error)
	// DeleteSaved deletes a saved data directory that has files elsewhere, too. It may be nil.
	DeleteSaved func(volume, directory string) error
}

// Place is where a copy runs.
type Place struct {
	// Programs is the folder of the database's programs, and Secrets that of its credentials.
	Programs, Secrets string
	Port              int
	// TLS is the directory that may hold the tls.crt and tls.key for clients.
	TLS string
	// IssuedTLS is the file in which the agent delivers the Dataset's CAs and the replica's certificate. It may be missing.
	IssuedTLS string
	// Adopt is the data directory of a database to take over, or is empty. AdoptBinlog is the base
	// name of the binlog in it, if the database is a MySQL or MariaDB that writes one.
	Adopt, AdoptBinlog string
	// Cluster names this copy towards others.
	Cluster string
	// Apart is true for a drill's copy, which nobody may notice.
	Apart bool
	// Listens makes a drill's copy accept clients from the network.
	Listens bool
	// DisableModule runs MariaDB or MySQL without the guard's module.
	DisableModule bool
	// User runs the database; nil when the guard has no privileges to drop.
	User      *syscall.Credential
	Volume    *volume.Volume
	Processes *process.Supervisor
}

// Database is an opened copy.
type Database struct {
	// Parts lack Processes and Store, which are the place's.
	Parts Parts
	// Wait returns when the engine's goroutines have ended, after its processes.
	Wait func()
	// Rehearse copies the standby at source into the empty volume, promotes and probes the copy,
	// and returns what it has measured, for JSON. The place must be Apart.
	Rehearse func(ctx context.Context, source string, options map[string]string) (measured any, err error)
	// Releaser is nil exactly if the kind's Unguarded is.
	Releaser Releaser
}

// Releaser makes a plain database of a stopped primary.
type Releaser interface {
	// Release may be repeated until RemoveGuardFiles.
	Release(ctx context.Context) error
	// Released is true once Release has done its work.
	Released() bool
	RemoveGuardFiles() error
}

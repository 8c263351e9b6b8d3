package guard

import (
	"os"
	"os/exec"
)

// SavedData is a data directory that a re-clone has saved. It is read beside the running guard.
type SavedData struct {
	// Volume is the guard's volume, and Directory the saved data directory on it.
	Volume, Directory string
	// Scratch is an empty directory for the socket. Only the database's user can enter it.
	Scratch string
	// Options are additional server arguments of the form --NAME=VALUE.
	Options []string
	// Command prepares a process that runs as the database's user, and ends when the caller ends.
	Command func(path string, args ...string) *exec.Cmd
}

// SavedServer is a read-only server on saved data. It must not listen on the network, replicate, archive, or delete WAL or binlog files.
type SavedServer struct {
	// Process has not been started. StopSignal shuts it down cleanly.
	Process    *exec.Cmd
	StopSignal os.Signal
	// Client prepares a client that connects to the server. An empty name selects the SQL shell.
	Client func(name string, args ...string) *exec.Cmd
	// PingArgs make the SQL shell exit with status 0 once the server accepts connections.
	PingArgs []string
}

package datadir

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// SyncMethod is how a whole data directory is flushed. The values are those of PostgreSQL's recovery_init_sync_method.
type SyncMethod string

const (
	// Syncfs takes one system call, but reports write errors only from Linux 5.8 on.
	Syncfs SyncMethod = "syncfs"
	// Fsync takes one system call for each file.
	Fsync SyncMethod = "fsync"
)

// KernelSyncMethod returns the fastest method with which the running kernel reports write errors.
func KernelSyncMethod() SyncMethod {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return Fsync
	}
	return syncMethodOf(unix.ByteSliceToString(name.Release[:]))
}

func syncMethodOf(release string) SyncMethod {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil || major < 5 || (major == 5 && minor < 8) {
		return Fsync
	}
	return Syncfs
}

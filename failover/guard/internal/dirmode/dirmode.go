// Package dirmode adjusts the permissions of volumes, which a storage class may create for root only, and
// which the kubelet opens to a pod's fsGroup.
package dirmode

import (
	"os"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
)

// AllowTraversal lets the database's user pass through a directory, without permission to list it.
// A guard without root is that user, and changes nothing.
func AllowTraversal(directory string) error {
	if info, err := os.Stat(directory); err == nil && os.Geteuid() == 0 && info.Mode()&0o011 != 0o011 {
		return os.Chmod(directory, info.Mode()|0o011)
	}
	return nil
}

// ParentsOnClaim lists the directories from the claim's mount point down to the guard's volume,
// when a takeover has put that volume in a subdirectory of the claim.
func ParentsOnClaim(volume string) (parents []string) {
	claim := os.Getenv(parameters.ClaimVariable)
	if !filepath.IsAbs(claim) {
		return nil
	}
	for directory := volume; strings.HasPrefix(directory, filepath.Clean(claim)+"/"); {
		directory = filepath.Dir(directory)
		parents = append(parents, directory)
	}
	return parents
}

// UndoFSGroup removes the group permissions that the kubelet has added to a directory and to the files
// directly in it. PostgreSQL rejects a data directory, a key or a password file that has them.
// It ignores errors, because some storage has fixed modes, and a guard without root cannot change root's files.
func UndoFSGroup(directory string) {
	entries, _ := os.ReadDir(directory)
	for _, entry := range entries {
		if entry.Type().IsRegular() {
			resetGroup(filepath.Join(directory, entry.Name()))
		}
	}
	resetGroup(directory)
}

// resetGroup gives the group of a group-writable file the permissions of other users.
func resetGroup(path string) {
	if info, err := os.Stat(path); err == nil && info.Mode()&0o020 != 0 {
		_ = nofollow.Chmod(path, info.Mode()&0o707|info.Mode()&0o007<<3)
	}
}

// Package dirmode adjusts the permissions of volumes, which a storage class may create for root only, and
// which the kubelet opens to a pod's fsGroup.
package dirmode

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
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
// directly in it. PostgreSQL rejects a data directory, a key or a password file that has them. A file of
// another user stays as it is, because a guard without root needs those permissions to use it.
func UndoFSGroup(directory string) error {
	entries, err := os.ReadDir(directory)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if info, statErr := entry.Info(); statErr == nil && info.Mode().IsRegular() {
			err = errors.Join(err, resetGroup(filepath.Join(directory, entry.Name()), info))
		}
	}
	info, statErr := os.Stat(directory)
	if statErr != nil {
		return statErr
	}
	return errors.Join(err, resetGroup(directory, info))
}

// resetGroup gives the group of a group-writable file the permissions of other users.
func resetGroup(path string, info fs.FileInfo) error {
	mode, self := info.Mode().Perm(), os.Geteuid()
	if mode&0o020 == 0 || self != 0 && self != Owner(info) {
		return nil
	}
	return os.Chmod(path, mode&0o707|mode&0o007<<3)
}

// Owner returns the UID that owns a file.
func Owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

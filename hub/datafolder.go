package hub

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"tripod.dev/tripod/internal/filelock"
)

func (m *environment) openDataFolder(context.Context) (err error) {
	m.lock, err = lockDataDirectory(m.config.DataDir)
	return err
}

// lockDataDirectory creates and locks the directory before anything in it is read or written,
// because a second process would give the first one's files new keys. Closing the file or ending
// the process releases the lock.
func lockDataDirectory(path string) (*filelock.Lock, error) {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return nil, fmt.Errorf("%w. Set dataDir to a directory that this user can write", err)
	}
	lock, err := filelock.Acquire(filepath.Join(path, "LOCK"))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("data directory %s is in use by another process. Stop that tripod-hub, or choose another dataDir", path)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock %s: %w. Set dataDir to a directory that this user can write", path, err)
	}
	return lock, nil
}

// remedy adds to an error of the network what a person can do about it.
func remedy(err error, self MemberConfig) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w. To see whether tripod-hub or another process is using this port, run `ss -tulpn`", err)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf(
			"%w. The address of hub member %s (%s) must belong to this machine (see `ip address`). In the configuration file, "+
				"correct it under \"members\", or set \"listen\" to a local address",
			err, self.Name, self.Address)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("%w. Ports below 1024 need root or CAP_NET_BIND_SERVICE, and files must be accessible to this user", err)
	default:
		return err
	}
}

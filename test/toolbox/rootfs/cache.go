package rootfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"

	"tripod.dev/tripod/test/toolbox/debian"
)

// CacheVariable is the environment variable that names the cache directory.
const CacheVariable = "TRIPOD_CACHE"

// Cache is the directory with the toolbox and the downloaded packages. It can be deleted while no lab runs.
type Cache string

// FindCache returns $TRIPOD_CACHE, or else ~/.cache/tripod. Under sudo it prefers the invoking user's.
func FindCache() (Cache, error) {
	if directory := os.Getenv(CacheVariable); directory != "" {
		absolute, err := filepath.Abs(directory)
		return Cache(absolute), err
	}
	if invoker, err := user.LookupId(os.Getenv("SUDO_UID")); err == nil && os.Geteuid() == 0 {
		directory := filepath.Join(invoker.HomeDir, ".cache", "tripod")
		if _, err := os.Stat(directory); err == nil {
			return Cache(directory), nil
		}
	}
	directory, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a cache directory: %w; set %s", err, CacheVariable)
	}
	return Cache(filepath.Join(directory, "tripod")), nil
}

// Archive returns the host's Debian mirror, with downloads kept in the cache.
func (c Cache) Archive(ctx context.Context, report func(string)) *debian.Archive {
	return debian.Open(debian.Mirror(ctx), filepath.Join(string(c), "packages"), report)
}

// ReturnToOwner gives the files that root has written in a user's cache to that user, who could not
// replace or delete them otherwise.
func (c Cache) ReturnToOwner() error {
	top, err := os.Stat(string(c))
	if err != nil {
		return err
	}
	owner := top.Sys().(*syscall.Stat_t)
	if os.Geteuid() != 0 || owner.Uid == 0 {
		return nil
	}
	return filepath.WalkDir(string(c), func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = os.Lchown(path, int(owner.Uid), int(owner.Gid))
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // another process has finished a download
		}
		return err
	})
}

// Clean deletes the toolboxes and downloads, and nothing else that the directory may hold.
func (c Cache) Clean() error {
	if Inside() {
		return errors.New("the toolbox cannot be deleted from within")
	}
	entries, err := os.ReadDir(string(c))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if entry.Name() == "packages" || strings.HasPrefix(entry.Name(), "toolbox-") {
			err = errors.Join(err, os.RemoveAll(filepath.Join(string(c), entry.Name())))
		}
	}
	_ = os.Remove(string(c)) // only if it is empty
	return err
}

package postgresql

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/internal/durable"
)

// walDirectoryPrefix starts the name of each WAL directory that the guard creates on a WAL volume.
// Every base backup gets its own, because the data directory that it replaces still needs its WAL.
const walDirectoryPrefix = "tripod-wal-"

// walEntry matches what PostgreSQL keeps in pg_wal: segments, history files and two subdirectories.
var walEntry = regexp.MustCompile(`^([0-9A-F]{24}(\..+)?|[0-9A-F]{8}\.history|archive_status|summaries)$`)

// walVolume is the mount path of a separate volume for WAL, or is empty.
func walVolume() string { return os.Getenv(parameters.WALVolumeVariable) }

// createWALDirectory creates an empty directory on the WAL volume for a new base backup.
func (p *place) createWALDirectory() (string, error) {
	if err := dirmode.AllowTraversal(walVolume()); err != nil {
		return "", err
	}
	directory, err := os.MkdirTemp(walVolume(), walDirectoryPrefix)
	if err != nil {
		return "", err
	}
	return directory, errors.Join(p.own(directory), durable.SyncDir(walVolume()))
}

// removeDataDirectory removes a data directory that is no longer needed, with its WAL on the WAL
// volume. The WAL goes first, so that the link to it survives a crash and the removal can be repeated.
func (p *place) removeDataDirectory(data string) error { return removeWithWAL(data, p.data()) }

// removeWithWAL never removes the WAL of the live data directory.
func removeWithWAL(data, live string) error {
	target, _ := os.Readlink(filepath.Join(data, "pg_wal")) // pg_wal is usually no link
	current, _ := os.Readlink(filepath.Join(live, "pg_wal"))
	target, volume := filepath.Clean(target), filepath.Clean(walVolume())
	if walVolume() == "" || !strings.HasPrefix(target+"/", volume+"/") || target == filepath.Clean(current) {
		return os.RemoveAll(data)
	}
	if err := removeWAL(target); err != nil {
		return err
	}
	return os.RemoveAll(data)
}

// removeWAL removes a directory that the guard created. The directory of an adopted database may be
// the volume's root or hold other files, so only PostgreSQL's own entries are removed from it.
func removeWAL(directory string) error {
	if strings.HasPrefix(filepath.Base(directory), walDirectoryPrefix) {
		return os.RemoveAll(directory)
	}
	entries, err := os.ReadDir(directory)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if walEntry.MatchString(entry.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(directory, entry.Name())))
		}
	}
	return err
}

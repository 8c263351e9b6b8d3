package postgresql

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/internal/durable"
)

// walDirectoryPrefix starts the name of each WAL directory that the guard creates on a WAL volume.
// Every base backup gets its own, because the data directory that it replaces still needs its WAL.
const walDirectoryPrefix = "tripod-wal-"

// walEntry matches what PostgreSQL keeps in pg_wal: segments, history files and two subdirectories. It also matches writeTestFile.
var walEntry = regexp.MustCompile(`^([0-9A-F]{24}(\..+)?|[0-9A-F]{8}\.history|archive_status|summaries|` + writeTestFile + `)$`)

// writeTestFile is in pg_wal if that is on a separate volume.
const writeTestFile = "tripod-write-test"

// walVolume is the mount path of a separate volume for WAL, or is empty.
func walVolume() string { return os.Getenv(parameters.WALVolumeVariable) }

// testWALVolume overwrites one block on a separate WAL volume, and waits until the storage has it.
// It may be called at any moment.
func (p *volumeFiles) testWALVolume() error {
	if sameFileSystem(p.data("pg_wal"), p.volume.Path()) {
		return nil
	}
	file, err := os.OpenFile(p.data("pg_wal", writeTestFile), os.O_CREATE|os.O_WRONLY|syscall.O_DSYNC|syscall.O_NOFOLLOW, 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the data directory has not been created yet, or is being replaced
	} else if err != nil {
		return err
	}
	if user := p.cfg.User; user != nil { // pg_rewind reads and writes every file in pg_wal
		if info, statErr := file.Stat(); statErr == nil && info.Size() == 0 {
			err = file.Chown(int(user.Uid), int(user.Gid))
		}
	}
	_, writeErr := file.Write(make([]byte, 512))
	return errors.Join(err, writeErr, file.Close())
}

// createWALDirectory creates an empty directory on the WAL volume for a new base backup.
func (p *volumeFiles) createWALDirectory() (string, error) {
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
func (p *volumeFiles) removeDataDirectory(data string) error { return removeWithWAL(data, p.data()) }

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

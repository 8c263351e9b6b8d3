// Package volume keeps the guard's memory beside the data it is about.
package volume

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/internal/durable"
)

// Volume is a folder that one guard holds exclusively.
type Volume struct {
	dir  string
	lock *os.File

	mu sync.Mutex
	// saved is the content of the state file if that is known to be durable.
	saved string
}

// Open takes the volume, or fails at once when another guard holds it: two
// databases on one copy are two writers.
func Open(dir string) (*Volume, error) {
	if err := os.MkdirAll(filepath.Join(dir, "tripod"), 0o711); err != nil {
		return nil, openError(dir, err)
	}
	lock, err := os.OpenFile(filepath.Join(dir, "tripod", "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, openError(dir, err)
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		lock.Close()
		return nil, fmt.Errorf("volume %s is locked by another tripod-guard process, which must be stopped first: %w", dir, err)
	}
	dirmode.UndoFSGroup(filepath.Join(dir, "tripod"))
	return &Volume{dir: dir, lock: lock}, nil
}

func openError(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		return fmt.Errorf("UID %d cannot write to volume %s. Set fsGroup in the pod's security context. If the storage ignores fsGroup, "+
			"change the owner of the volume's files, as docs/non-root.md describes: %w", os.Geteuid(), dir, err)
	}
	return fmt.Errorf("cannot open volume %s: %w", dir, err)
}

// Close gives the volume back.
func (v *Volume) Close() error { return v.lock.Close() }

// Path joins names to the volume's folder.
func (v *Volume) Path(names ...string) string {
	return filepath.Join(append([]string{v.dir}, names...)...)
}

func (v *Volume) state() string { return v.Path("tripod", "state.json") }

// Load reads the memory into m; an empty volume leaves m as it is.
func (v *Volume) Load(m any) error {
	b, err := os.ReadFile(v.state())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read tripod-guard's state from the volume: %w", err)
	}
	if err := json.Unmarshal(b, m); err != nil {
		return fmt.Errorf("tripod-guard's state file %s is damaged; restore it, or re-clone the database into an empty volume: %w", v.state(), err)
	}
	return nil
}

// Peek is Load of a volume that a guard may hold.
func Peek(dir string, m any) error { return (&Volume{dir: dir}).Load(m) }

// Forget removes the guard's folder, the memory first: after a crash, a memory has all its files.
func (v *Volume) Forget() error {
	if err := errors.Join(os.RemoveAll(v.state()), durable.SyncDir(v.Path("tripod"))); err != nil {
		return err
	}
	return os.RemoveAll(v.Path("tripod"))
}

// Save replaces the memory; it is durable on return. An unchanged memory costs no write, because a promotion saves it several times.
func (v *Volume) Save(m any) error {
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("cannot encode tripod-guard's state: %w", err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if stored, _ := os.ReadFile(v.state()); string(b) == v.saved && string(stored) == v.saved {
		return nil
	}
	v.saved = ""
	if err := durable.WriteFile(v.state(), b, 0o600); err != nil {
		return fmt.Errorf("cannot write tripod-guard's state to the volume: %w", err)
	}
	v.saved = string(b)
	return nil
}

// TestWrite overwrites one block of a file and waits until the storage has it.
func (v *Volume) TestWrite() error {
	file, err := os.OpenFile(v.Path("tripod", "write-test"), os.O_CREATE|os.O_WRONLY|syscall.O_DSYNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, 512))
	return errors.Join(err, file.Close())
}

package binlogarchive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/durable"
)

// position is what a replica remembers about a store, so that it retains the right files while that store is down.
type position struct {
	// Archived is the set of GTIDs at the end of the store's newest segment. It is empty if that is unknown.
	Archived string `json:"archived,omitempty"`
	// OverBudget is true since the archiver has stopped retaining a file that the store lacks.
	OverBudget bool `json:"overBudget,omitempty"`
}

// positions keeps the position of each store in a file.
type positions struct {
	file    string
	mu      sync.Mutex
	byStore map[string]position
	saved   []byte
}

// update lets change edit the positions, and saves them. They take effect even if the volume is full.
func (p *positions) update(change func(map[string]position) error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byStore == nil {
		var stored map[string]position
		p.saved, _ = nofollow.ReadFile(p.file)
		_ = json.Unmarshal(p.saved, &stored) // Without a position, the replica retains all files within the budget.
		p.byStore = map[string]position{}
		maps.Copy(p.byStore, stored)
	}
	changeErr := change(p.byStore)
	text, err := json.Marshal(p.byStore)
	if err == nil && !bytes.Equal(text, p.saved) {
		if err = errors.Join(os.MkdirAll(filepath.Dir(p.file), 0o755), durable.WriteFile(p.file, text, 0o600)); err == nil {
			p.saved = text
		}
	}
	return errors.Join(changeErr, err)
}

// needed returns the files that a store lacks. incomplete is true if the replica no longer has all of them.
func (d *Driver) needed(files []binlogFile, at position) (_ []binlogFile, incomplete bool, _ error) {
	archived, err := d.dialect.Format.ParseSet(at.Archived)
	if err != nil || len(archived) == 0 || len(files) == 0 {
		return files, false, nil
	}
	first, err := firstNeeded(d.dialect.Format, files, archived)
	return files[max(0, first):], first < 0, err
}

// withinBudget returns the newest files that fit. The server's current file always does.
func withinBudget(files []binlogFile, budget int64) (_ []binlogFile, size int64) {
	for i, file := range slices.Backward(files) {
		if size+file.info.Size() > budget && i < len(files)-1 {
			return files[i+1:], size
		}
		size += file.info.Size()
	}
	return files, size
}

// maxReserve limits the share of a large volume that the archiver leaves free.
const maxReserve = 2 << 30

// spareBytes returns the free space of a volume beyond a reserve of a tenth. It is negative if less than the reserve is free.
func spareBytes(volume string) (int64, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(volume, &stat); err != nil {
		return 0, fmt.Errorf("cannot read the free space of %s: %w", volume, err)
	}
	return int64(stat.Bavail)*stat.Frsize - min(int64(stat.Blocks)*stat.Frsize/10, maxReserve), nil
}

// Retain keeps a hard link to each binlog file that a store lacks. The server purges its binlog as if there were no archiver.
func (d *Driver) Retain(ctx context.Context, config archive.Config) error {
	files, obsolete, listErr := listBinlogs(d.data())
	spare, err := spareBytes(d.place.Volume)
	if err := errors.Join(listErr, err); err != nil {
		return err
	}
	affordable, _ := withinBudget(files, config.LogBudget)
	affordable = withinFreeSpace(affordable, spare)
	keep := 0
	err = d.positions.update(func(byStore map[string]position) error {
		maps.DeleteFunc(byStore, func(name string, _ position) bool {
			return !slices.ContainsFunc(config.Stores, func(s archive.Store) bool { return s.Name == name })
		})
		var errs []error
		for _, store := range config.Stores {
			at := byStore[store.Name]
			needed, incomplete, err := d.needed(files, at)
			at.OverBudget = len(needed) > len(affordable) || incomplete && at.OverBudget
			byStore[store.Name], keep, errs = at, max(keep, min(len(needed), len(affordable))), append(errs, err)
		}
		return errors.Join(errs...)
	})
	err = errors.Join(err, relink(slices.Concat(obsolete, files[:len(files)-keep]), files[len(files)-keep:]), d.removeStaleBackupFiles())
	if len(config.Stores) > 0 && !d.dialect.Format.StampsCommits {
		_, _ = d.observe(ctx) // This only adds a sample. Ship reports a failure.
	}
	return err
}

// RetainInterval is how often Retain must be called, or zero for the sidecar's default. Its samples set the resolution of MariaDB's commit times.
func (d *Driver) RetainInterval() time.Duration {
	if d.dialect.Format.StampsCommits {
		return 0
	}
	return time.Second
}

// withinFreeSpace leaves out as many of the oldest purged files as the volume needs to regain its reserve.
func withinFreeSpace(files []binlogFile, spare int64) []binlogFile {
	for len(files) > 0 && spare < 0 && files[0].purged {
		files, spare = files[1:], spare+files[0].info.Size()
	}
	return files
}

func relink(release, keep []binlogFile) error {
	var errs []error
	for _, file := range release {
		if err := os.Remove(file.linkPath()); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	for _, file := range keep {
		if !file.linked {
			if err := os.Link(file.path, file.linkPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, fmt.Errorf("the volume must support hard links: %w", err))
			}
		}
	}
	return errors.Join(errs...)
}

// retention records a store's new position, if there is one, and reports what the replica retains for that store.
func (d *Driver) retention(config archive.Config, store, archived string) (shipment archive.Shipment, _ error) {
	files, _, err := listBinlogs(d.data())
	err = errors.Join(err, d.positions.update(func(byStore map[string]position) error {
		at := byStore[store]
		if archived != "" {
			at.Archived = archived
		}
		byStore[store] = at
		needed, incomplete, err := d.needed(files, at)
		_, shipment.RetainedBytes = withinBudget(needed, config.LogBudget)
		shipment.BudgetExceeded = incomplete && at.OverBudget
		return err
	}))
	return shipment, err
}

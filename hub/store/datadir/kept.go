package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"tripod.dev/tripod/hub/store/admission"
	"tripod.dev/tripod/internal/durable"
)

// changesFile lists the keys that an excluded member wrote without the surviving one. The values stay encrypted.
const changesFile = "changes.json"

// keptDir holds a member's data from before an incarnation.
func keptDir(dataDir string, incarnation uint64) string {
	return fmt.Sprintf("%s.before-incarnation-%d", dataDir, incarnation)
}

// SaveChanges stores the keys that a member is about to lose by joining an incarnation.
func SaveChanges(dataDir string, incarnation uint64, changed []mvccpb.KeyValue) error {
	kept := keptDir(dataDir, incarnation)
	text, err := json.Marshal(changed)
	if err = errors.Join(err, os.MkdirAll(kept, 0o700), durable.SyncDir(filepath.Dir(kept))); err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(kept, changesFile), text, 0o600)
}

// SavedChanges reads the latest result of SaveChanges, or returns os.ErrNotExist.
func SavedChanges(dataDir string, current uint64) (changed []mvccpb.KeyValue, _ error) {
	for incarnation := current; incarnation > 1; incarnation-- {
		text, err := os.ReadFile(filepath.Join(keptDir(dataDir, incarnation), changesFile))
		if err == nil {
			err = json.Unmarshal(text, &changed)
		}
		if !errors.Is(err, os.ErrNotExist) {
			return changed, err
		}
	}
	return nil, os.ErrNotExist
}

// keepObsolete moves the data of an excluded member out of the data directory. It can be interrupted and repeated.
func keepObsolete(dataDir string) error {
	record, err := admission.Read(dataDir)
	if err != nil || record == nil || record.KeepBefore == 0 {
		return err
	}
	kept := keptDir(dataDir, record.KeepBefore)
	for _, name := range []string{"db", "raft", admission.AcquaintancesFile, BehindFile} {
		if _, err := os.Stat(filepath.Join(dataDir, name)); errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err := errors.Join(os.MkdirAll(kept, 0o700), durable.Rename(filepath.Join(dataDir, name), filepath.Join(kept, name))); err != nil {
			return fmt.Errorf("cannot move this hub member's obsolete data to %s: %w", kept, err)
		}
	}
	_, err = admission.Create(dataDir, admission.Record{Stage: admission.Unadmitted, Why: record.Why})
	return err
}

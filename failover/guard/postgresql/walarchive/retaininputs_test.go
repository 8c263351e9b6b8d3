package walarchive

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/internal/archive"
)

func TestRetainAsksTheDatabaseOnlyAfterARelevantChange(t *testing.T) {
	const limit = 100
	for name, c := range map[string]struct {
		change func(*driver, *archive.Config) error
		asks   bool
	}{
		"WAL within the limit": {change: func(d *driver, _ *archive.Config) error { return createFile(d.data("pg_wal", "2"), 40) }},
		"WAL over the limit":   {asks: true, change: func(d *driver, _ *archive.Config) error { return createFile(d.data("pg_wal", "2"), 41) }},
		"a checkpoint": {asks: true, change: func(d *driver, _ *archive.Config) error {
			return os.Chtimes(d.data("global", "pg_control"), time.Time{}, time.Now().Add(time.Minute))
		}},
		"a dropped slot": {asks: true, change: func(d *driver, _ *archive.Config) error {
			return os.RemoveAll(d.data("pg_replslot", d.slot(nil, "north").name))
		}},
		"an exceeded budget": {asks: true, change: func(d *driver, _ *archive.Config) error { return d.slot(nil, "north").markExceeded() }},
		"another store": {asks: true, change: func(_ *driver, config *archive.Config) error {
			config.Stores = append(config.Stores, archive.Store{Name: "south"})
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d, config := &driver{place: archiver.Place{Volume: t.TempDir()}}, archive.Config{Stores: []archive.Store{{Name: "north"}}}
			err := errors.Join(createFile(d.data("global", "pg_control"), 1), createFile(d.data("pg_wal", "1"), 60),
				createFile(d.data("pg_replslot", d.slot(nil, "north").name, "state"), 1))
			before := d.retainInputs(config, limit)
			if err := errors.Join(err, c.change(d, &config)); err != nil || before == "" {
				t.Fatalf("the first inputs are %q, and the error is %v", before, err)
			}
			if after := d.retainInputs(config, limit); (after != before) != c.asks {
				t.Errorf("the inputs were %q, and are now %q", before, after)
			}
		})
	}
}

func createFile(path string, size int) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, make([]byte, size), 0o600))
}

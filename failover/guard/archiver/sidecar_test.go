package archiver

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/test/s3store"
)

// fileDriver has no database. It stores one object for the log, and one for each backup.
type fileDriver struct {
	Driver
	primary  atomic.Bool
	retained atomic.Int32
}

func (d *fileDriver) Retain(_ context.Context, config archive.Config) error {
	d.retained.Store(int32(len(config.Stores)))
	return nil
}

func (d *fileDriver) Ship(ctx context.Context, _ archive.Config, b bucket.Bucket) (archive.Shipment, error) {
	if !d.primary.Load() {
		return archive.Shipment{}, nil
	}
	if err := b.Put(ctx, "log", strings.NewReader("commit")); err != nil {
		return archive.Shipment{Primary: true}, err
	}
	return archive.Shipment{Primary: true, ArchivedThrough: time.Now()}, nil
}

func (d *fileDriver) Backup(ctx context.Context, _ archive.Config, b bucket.Bucket) error {
	return b.Put(ctx, "backup/"+time.Now().Format(time.RFC3339Nano), strings.NewReader("data"))
}

func (d *fileDriver) List(ctx context.Context, b bucket.Bucket) (catalog archive.Catalog, _ error) {
	objects, err := b.List(ctx, "backup/")
	for _, o := range objects {
		catalog.Backups = append(catalog.Backups, archive.Backup{Name: o.Name, StartedAt: o.Modified, FinishedAt: o.Modified})
		catalog.Intervals = []archive.Interval{{From: objects[0].Modified, To: time.Now()}}
	}
	return catalog, err
}

type fixture struct {
	*testing.T
	driver       fileDriver
	config       archive.Config
	directory    string
	north, south *s3store.Server
}

func start(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{T: t, directory: t.TempDir(), north: s3store.Start(t, "north", true), south: s3store.Start(t, "south", false)}
	key, _ := archive.NewKey()
	f.config = archive.Config{Description: archive.Description{ID: archive.ID{Namespace: "pay", Dataset: "ledger", UID: "1"}, Image: "postgres:15"},
		Key: key, Stores: []archive.Store{f.north.Store, f.south.Store}, Window: day, MaxLag: 150 * time.Millisecond}
	sidecar := &Sidecar{Driver: &f.driver, ConfigFile: filepath.Join(f.directory, "config.json"), Volume: f.directory,
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Tick: 30 * time.Millisecond, ListInterval: 200 * time.Millisecond}
	done := make(chan struct{})
	go func() {
		defer close(done)
		sidecar.Run(t.Context())
	}()
	t.Cleanup(func() { <-done })
	f.await("the missing configuration is reported", func(s archive.Status) bool { return s.Error != "" })
	f.configure()
	return f
}

func (f *fixture) configure() {
	text, _ := json.Marshal(f.config)
	f.write(text)
}

func (f *fixture) write(text []byte) {
	if err := durable.WriteFile(filepath.Join(f.directory, "config.json"), text, 0o600); err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) await(what string, holds func(archive.Status) bool) (status archive.Status) {
	f.Helper()
	err := wait.PollUntilContextTimeout(f.Context(), 10*time.Millisecond, 25*time.Second, true, func(context.Context) (bool, error) {
		text, err := os.ReadFile(filepath.Join(f.directory, archive.StatusFile))
		status = archive.Status{}
		return errors.Join(err, json.Unmarshal(text, &status)) == nil && holds(status), nil
	})
	if err != nil {
		f.Fatalf("timed out until %s: %+v", what, status)
	}
	return status
}

// bothHave holds when both stores were listed after this call, and have that many backups.
func bothHave(backups int) func(archive.Status) bool {
	since := time.Now()
	return func(s archive.Status) bool {
		has := func(s archive.StoreStatus) bool { return s.ListedAt.After(since) && len(s.Catalog.Backups) == backups }
		return len(s.Stores) == 2 && has(s.Stores[0]) && has(s.Stores[1])
	}
}

func TestOnlyThePrimaryTakesABackupAndOnlyOne(t *testing.T) {
	f := start(t)
	for range 3 {
		f.await("a standby lists the empty stores", bothHave(0))
	}
	f.driver.primary.Store(true)
	var status archive.Status
	for range 4 {
		status = f.await("each store has one backup", bothHave(1))
	}
	if north, south := status.Stores[0].LockedDays, status.Stores[1].LockedDays; north != 1 || south != 0 {
		t.Errorf("the locks are %d and %d days, want 1 and 0", north, south)
	}
	f.config.Description.Image = "postgres:16"
	f.configure()
	b, _ := bucket.Open(f.south.Store, f.config.Description.ID, f.config.Key)
	f.await("the store describes the new image", func(archive.Status) bool {
		var stored archive.Description
		return b.GetJSON(t.Context(), archive.DescriptionFile, &stored) == nil && stored == f.config.Description
	})
}

func TestAHungStoreDelaysNoOther(t *testing.T) {
	f := start(t)
	f.north.Hang()
	f.driver.primary.Store(true)
	f.await("the other store has a backup", func(s archive.Status) bool { return len(s.Stores) == 2 && len(s.Stores[1].Catalog.Backups) == 1 })
	f.north.Restart()
	f.await("the store catches up", bothHave(1))
	f.north.Hang()
	f.config.Stores = nil
	f.configure()
	f.await("the log is released", func(s archive.Status) bool { return len(s.Stores) == 0 && f.driver.retained.Load() == 0 })
}

func TestABadConfigurationDamagesNoArchive(t *testing.T) {
	f := start(t)
	f.driver.primary.Store(true)
	f.await("each store has one backup", bothHave(1))
	f.write([]byte("{"))
	since := f.await("the unreadable file is reported", func(s archive.Status) bool { return s.Error != "" }).ObservedAt
	f.await("archiving continues", func(s archive.Status) bool { return s.Stores[0].ArchivedThrough.After(since) })

	original, _ := bucket.Open(f.north.Store, f.config.Description.ID, f.config.Key)
	f.config.Key, _ = archive.NewKey()
	f.configure()
	f.await("the other key is refused", func(s archive.Status) bool {
		return s.Error == "" && strings.Contains(s.Stores[0].ShipError, bucket.ErrUndecryptable.Error())
	})
	for _, name := range []string{"log", archive.DescriptionFile} {
		content, err := original.Get(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		content.Close()
	}
}

package archive

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestASummaryIsBoundedAndPrintable(t *testing.T) {
	store := StoreStatus{Name: "north", ShipError: "\x1b[2J" + strings.Repeat("é", 1000),
		Catalog: Catalog{Backups: []Backup{{Name: "old"}, {Name: "new"}}, Intervals: slices.Repeat([]Interval{{Gap: strings.Repeat("x", 300)}}, 20)}}
	text, _ := json.Marshal(Status{Stores: slices.Repeat([]StoreStatus{store}, 9)})
	status, err := ParseStatus(text)
	if err != nil {
		t.Fatal(err)
	}
	got := status.Stores[0]
	if len(status.Stores) != maxStores || len(got.Catalog.Intervals) != maxIntervals || len(got.Catalog.Backups) != 1 || got.Catalog.Backups[0].Name != "new" ||
		len(got.ShipError) > maxTextLength || strings.Contains(got.ShipError, "\x1b") || len(got.Catalog.Intervals[0].Gap) > maxTextLength/2 {
		t.Errorf("got %+v", status)
	}
}

func TestOnlyAFreshRegularStatusFileIsReported(t *testing.T) {
	now := time.Now()
	write := func(status Status) func(string) error {
		text, _ := json.Marshal(status)
		return func(file string) error { return os.WriteFile(file, text, 0o600) }
	}
	outside := filepath.Join(t.TempDir(), "status.json")
	if err := write(Status{ObservedAt: now})(outside); err != nil {
		t.Fatal(err)
	}
	for name, create := range map[string]func(file string) error{
		"fresh":    write(Status{ObservedAt: now.Add(-10 * time.Second)}),
		"outdated": write(Status{ObservedAt: now.Add(-time.Minute)}),
		"future":   write(Status{ObservedAt: now.Add(time.Hour)}),
		"huge":     write(Status{ObservedAt: now, Error: strings.Repeat("x", maxStatusBytes)}),
		"missing":  func(string) error { return nil },
		"fifo":     func(file string) error { return syscall.Mkfifo(file, 0o600) },
		"symlink":  func(file string) error { return os.Symlink(outside, file) },
	} {
		volume := t.TempDir()
		file := filepath.Join(volume, StatusFile)
		if err := os.Mkdir(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := create(file); err != nil {
			t.Fatal(err)
		}
		if summary := ReadSummary(volume, now); (summary != nil) != (name == "fresh") {
			t.Errorf("%s: got %q", name, summary)
		}
	}
}

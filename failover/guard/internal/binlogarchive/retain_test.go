package binlogarchive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

func TestRetentionDropsPurgedFilesForSpaceAndAfterAReset(t *testing.T) {
	d := New(Dialect{Format: Format{ParseSet: gtidset.Parse, StampsCommits: true}}, archiver.Place{Volume: t.TempDir()})
	write := func(names ...string) {
		for _, name := range names {
			if err := errors.Join(os.MkdirAll(d.data(), 0o700), os.WriteFile(filepath.Join(d.data(), name), make([]byte, 100), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	retain := func() []binlogFile {
		err := d.Retain(t.Context(), archive.Config{Stores: []archive.Store{{Name: "north"}}, LogBudget: 300})
		files, obsolete, listErr := listBinlogs(d.data())
		if err := errors.Join(err, listErr); err != nil || len(obsolete) > 0 {
			t.Fatal(obsolete, err)
		}
		return files
	}
	require := func(files []binlogFile, want ...int64) {
		t.Helper()
		if !slices.EqualFunc(files, want, func(f binlogFile, number int64) bool { return f.number == number && f.linked }) {
			t.Errorf("the retained files are %v, want %v", files, want)
		}
	}
	write("binlog.000001", "binlog.000002", "binlog.000003", "binlog.000004")
	retain()
	for _, name := range []string{"binlog.000001", "binlog.000002", "binlog.000003"} {
		os.Remove(filepath.Join(d.data(), name))
	}
	require(retain(), 2, 3, 4)
	require(withinFreeSpace(retain(), -1), 3, 4)
	require(withinFreeSpace(retain(), -1000), 4)
	os.Remove(filepath.Join(d.data(), "binlog.000004"))
	write("binlog.000001")
	require(retain(), 1)
}

func TestFetchLeavesAForeignDataDirectoryAlone(t *testing.T) {
	d := New(Dialect{}, archiver.Place{Volume: t.TempDir()})
	if err := errors.Join(d.claimVolume(), d.claimVolume()); err != nil {
		t.Fatal(err)
	}
	table := filepath.Join(d.data(), "ibdata1")
	if err := errors.Join(os.RemoveAll(filepath.Join(d.place.Volume, restoreDirectory)), os.WriteFile(table, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	err := d.claimVolume()
	if _, statErr := os.Stat(table); err == nil || statErr != nil {
		t.Error(err, statErr)
	}
}

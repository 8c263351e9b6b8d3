package mysqlfamily

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tripod.dev/tripod/internal/archive"
)

func TestTheFilesOfADeadArchiverAreDeleted(t *testing.T) {
	volume := t.TempDir()
	link, binlog, part := "data/"+RetainedBinlogs+".000001", "data/binlog.000002", ArchiverBackups+"/north/part-0"
	for _, name := range []string{link, binlog, part, archive.StatusFile} {
		path := filepath.Join(volume, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, silence := range []time.Duration{time.Minute, archiverTimeout + time.Minute} {
		err, alive := pruneArchiverFiles(volume, time.Now().Add(silence)), silence < archiverTimeout
		for name, want := range map[string]bool{link: alive, part: alive, binlog: true} {
			if got := Exists(filepath.Join(volume, name)); got != want || err != nil {
				t.Errorf("after %v without a report, %s exists: %v (%v)", silence, name, got, err)
			}
		}
	}
}

func TestAReleaseRemovesTheArchiversDirectoryButNoSchema(t *testing.T) {
	for file, stays := range map[string]bool{"status.json": false, "db.opt": true} {
		directory := filepath.Join(t.TempDir(), "archiver")
		err := errors.Join(os.Mkdir(directory, 0o700), os.WriteFile(filepath.Join(directory, file), nil, 0o600), removeArchiverDirectory(filepath.Dir(directory)))
		if err != nil || Exists(directory) != stays {
			t.Errorf("the directory with %s exists: %v (%v)", file, Exists(directory), err)
		}
	}
}

package scenario

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"
	"time"
)

const raceReportHeader = "WARNING: DATA RACE"

// hasRaceDetector reports whether the hub under test was built with -race, as `make test-race-scenarios` does.
func hasRaceDetector(t *testing.T) bool {
	info, err := buildinfo.ReadFile(filepath.Join(binDir(t), "tripod-hub"))
	return err == nil && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// raceLogs keeps log files open, because a kubelet deletes the logs of a pod that is gone.
type raceLogs map[string]*os.File

func (logs raceLogs) openNew(directories []string) {
	for _, directory := range directories {
		_ = filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error { // Files come and go during the walk.
			if err == nil && entry.Type().IsRegular() && logs[path] == nil {
				if file, err := os.Open(path); err == nil {
					logs[path] = file
				}
			}
			return nil
		})
	}
}

// reports closes the logs, and returns the first report of the race detector in each, by path.
func (logs raceLogs) reports(t *testing.T) map[string]string {
	found := map[string]string{}
	for path, file := range logs {
		text, err := io.ReadAll(file)
		noError(t, err)
		noError(t, file.Close())
		if start := bytes.Index(text, []byte(raceReportHeader)); start >= 0 {
			found[path] = string(text[start:min(len(text), start+8000)])
		}
	}
	return found
}

// failOnDataRaces fails the test at its end if the race detector has reported anything in the log of a process or a pod.
func failOnDataRaces(t *testing.T, f *Fleet) {
	var directories []string
	for _, c := range f.Lab.Centers() {
		directories = append(directories, filepath.Join(f.Lab.Folder(c.Name), "logs"))
	}
	logs, done := raceLogs{}, make(chan struct{})
	go func(ctx context.Context) {
		defer close(done)
		ticker := time.NewTicker(time.Second)
		defer ticker.Stop()
		for ctx.Err() == nil {
			logs.openNew(directories)
			<-ticker.C
		}
	}(t.Context())
	t.Cleanup(func() {
		<-done
		if logs.openNew(directories); len(logs) == 0 {
			t.Errorf("there is no log in %v", directories)
		}
		for path, report := range logs.reports(t) {
			t.Errorf("%s:\n%s", path, report)
		}
	})
}

func TestARaceReportIsFoundInTheLogOfADeletedPod(t *testing.T) {
	directory, logs := t.TempDir(), raceLogs{}
	racy := filepath.Join(directory, "racy.log")
	noError(t, os.WriteFile(filepath.Join(directory, "quiet.log"), []byte("started\n"), 0o600))
	noError(t, os.WriteFile(racy, nil, 0o600))
	logs.openNew([]string{directory})
	noError(t, os.WriteFile(racy, []byte("started\n"+raceReportHeader+"\n"), 0o600))
	noError(t, os.Remove(racy))
	if reports := logs.reports(t); len(reports) != 1 || reports[racy] == "" {
		t.Errorf("the reports are %q, want one in %s", reports, racy)
	}
}

package scenario

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// plantedBug replaces a text in one source file of a program. Only a build with an overlay sees the change.
type plantedBug struct{ program, file, old, new string }

var (
	guardDoesNotSync      = plantedBug{"tripod-guard", "internal/durable/durable.go", "next.Sync(), ", ""}
	postgreSQLDoesNotSync = plantedBug{"tripod-guard", "failover/guard/postgresql/configuration.go", `"fsync": "on"`, `"fsync": "off"`}
	hubDoesNotSync        = plantedBug{"tripod-hub", "hub/store/raftlog/logfiles.go", "return fileutil.Fdatasync(l.data)", "_ = fileutil.Fdatasync; return nil"}
)

// This test needs no lab, so it reports at once that a change has moved a bug's place.
func TestThePlantedBugsFitTheSource(t *testing.T) {
	for _, bug := range []plantedBug{guardDoesNotSync, postgreSQLDoesNotSync, hubDoesNotSync} {
		bug.source(t)
	}
}

// source returns the file with the bug.
func (b plantedBug) source(t *testing.T) []byte {
	t.Helper()
	text := readText(t, filepath.Join(folder, b.file))
	if n := strings.Count(text, b.old); n != 1 {
		t.Fatalf("%s contains %q %d times, want once", b.file, b.old, n)
	}
	return []byte(strings.Replace(text, b.old, b.new, 1))
}

// programsWithBugs returns a directory with the lab's programs, of which each bug's is built with that bug.
func programsWithBugs(t *testing.T, bugs ...plantedBug) string {
	t.Helper()
	bin, root, scratch := binDir(t), must(t)(filepath.Abs(folder)), t.TempDir()
	programs := must(t)(os.MkdirTemp(bin, "planted-"))
	t.Cleanup(func() { os.RemoveAll(programs) })
	entries, err := os.ReadDir(bin)
	noError(t, err)
	for _, e := range entries {
		if e.Type().IsRegular() {
			noError(t, os.Link(filepath.Join(bin, e.Name()), filepath.Join(programs, e.Name())))
		}
	}
	for _, bug := range bugs {
		changed, overlay, program := filepath.Join(scratch, "changed.go"), filepath.Join(scratch, "overlay.json"), filepath.Join(programs, bug.program)
		replacements, err := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, bug.file): changed}})
		noError(t, err)
		noError(t, os.WriteFile(overlay, replacements, 0o600))
		noError(t, os.WriteFile(changed, bug.source(t), 0o600))
		noError(t, os.Remove(program))
		build := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlay, "-ldflags", "-s -w", "-o", program, "./cmd/"+bug.program)
		build.Dir, build.Env = root, append(os.Environ(), "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build %s with a bug: %v: %s", bug.program, err, out)
		}
	}
	return programs
}

package stored

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/released"
)

// releases returns the directories of test/released that have the file, by commit. While a release is being recorded, it is the only one.
func releases(t *testing.T, file string) map[string]string {
	t.Helper()
	if output := os.Getenv(released.FolderVariable); output != "" {
		if _, err := os.Stat(filepath.Join(output, file)); err != nil {
			store(t, output)
		}
		return map[string]string{filepath.Base(output): output}
	}
	paths, err := filepath.Glob(filepath.Join(root, "test", "released", "*", file))
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	for _, path := range paths {
		found[filepath.Base(filepath.Dir(path))] = filepath.Dir(path)
	}
	if len(found) == 0 {
		t.Fatalf("no release has a %s", file)
	}
	return found
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// run is what the command prints; it may fail only if failing is expected by its caller.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, code := try(t, name, args...)
	if code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s", filepath.Base(name), strings.Join(args, " "), code, out)
	}
	return out
}

// try is what the command prints, and its exit code.
func try(t *testing.T, name string, args ...string) (string, int) {
	t.Helper()
	var out, errors bytes.Buffer
	command := exec.CommandContext(t.Context(), name, args...)
	command.Stdout, command.Stderr = &out, &errors
	if err := command.Run(); err != nil && command.ProcessState == nil {
		t.Fatal(err)
	}
	if code := command.ProcessState.ExitCode(); code != 0 {
		return out.String() + errors.String(), code
	}
	return out.String(), 0
}

// programsVariable names a folder of programs to test instead of today's.
const programsVariable = "TRIPOD_PROGRAMS"

// programs is the folder of today's programs, which are built if they are older.
var programs = sync.OnceValues(func() (string, error) {
	if folder := os.Getenv(programsVariable); folder != "" {
		return folder, nil
	}
	if out, err := exec.Command("make", "-C", root, "programs").CombinedOutput(); err != nil {
		return "", fmt.Errorf("make programs: %w\n%s", err, out)
	}
	return filepath.Join(root, "bin"), nil
})

func program(t *testing.T, name string) string {
	t.Helper()
	folder, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(folder, name)
	// The call also makes go test discard a cached result when the program changes.
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
	return path
}

// member is a hub member that runs today's program in dir, where its configuration is.
func member(t *testing.T, dir string) *hubprocess.Member {
	t.Helper()
	m := &hubprocess.Member{
		Program: program(t, "tripod-hub"), Address: address,
		Config: filepath.Join(dir, "hub.yaml"), Data: filepath.Join(dir, "data"), Log: filepath.Join(dir, "hub.log"),
	}
	t.Cleanup(func() {
		m.Stop()
		if t.Failed() {
			t.Logf("log of the hub:\n%s", m.Tail())
		}
	})
	return m
}

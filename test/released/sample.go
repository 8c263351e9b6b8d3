package released

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

// Sample holds a file that a program stores. Today's readers open what each release has
// written; for a new release today's writer makes it.
func Sample(t *testing.T, file string, write func(t *testing.T) []byte, open func(t *testing.T, content []byte)) {
	t.Helper()
	if folder := os.Getenv(FolderVariable); folder != "" {
		if err := errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, file), write(t), 0o644)); err != nil {
			t.Fatal(err)
		}
		return
	}
	files, err := fs.Glob(releases, "*/"+file)
	if err != nil || len(files) == 0 {
		t.Fatalf("no release has a file %s: `make release-surface` writes one (%v)", file, err)
	}
	for _, name := range files {
		t.Run(path.Dir(name), func(t *testing.T) {
			content, err := fs.ReadFile(releases, name)
			if err != nil {
				t.Fatal(err)
			}
			open(t, content)
		})
	}
}

// SampleObject is Sample for a Kubernetes object or a list of them, stored as YAML.
func SampleObject[T any](t *testing.T, file string, write func(t *testing.T) T, open func(t *testing.T, stored T)) {
	t.Helper()
	Sample(t, file, func(t *testing.T) []byte {
		text, err := yaml.Marshal(write(t))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}, func(t *testing.T, content []byte) {
		var stored T
		if err := yaml.UnmarshalStrict(content, &stored); err != nil {
			t.Fatal(err)
		}
		open(t, stored)
	})
}

// SampleDirectory is Sample for a directory, stored as a tar.xz archive with owners and
// permissions. write returns the directory to archive. open calls extract to unpack the
// archive into an existing directory.
func SampleDirectory(t *testing.T, file string, write func(t *testing.T) (dir string), open func(t *testing.T, extract func(into string))) {
	t.Helper()
	Sample(t, file, func(t *testing.T) []byte {
		return Pipe(t, nil, "tar", "--create", "--xz", "--sparse", "--directory", write(t), ".")
	}, func(t *testing.T, content []byte) {
		open(t, func(into string) { Pipe(t, content, "tar", "--extract", "--xz", "--touch", "--directory", into) })
	})
}

// Equal fails the test if the value that was read from a sample differs from want.
func Equal[T any](t *testing.T, got, want T, options ...cmp.Option) {
	t.Helper()
	if diff := cmp.Diff(want, got, options...); diff != "" {
		t.Errorf("unexpected result for the release's sample (-want +got):\n%s", diff)
	}
}

// Pipe runs a command with input on its standard input and returns its standard output.
func Pipe(t *testing.T, input []byte, name string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	command := exec.CommandContext(t.Context(), name, args...)
	command.Stdin, command.Stderr = bytes.NewReader(input), &stderr
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, &stderr)
	}
	return output
}

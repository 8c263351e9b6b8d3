package durable_test

import (
	"bytes"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"tripod.dev/tripod/internal/durable"
)

var writers = map[string]func(path string, data []byte) error{
	"in turns":     func(path string, data []byte) error { return durable.WriteFile(path, data, 0o600) },
	"concurrently": durable.WriteConcurrently,
}

func TestAFileIsReplacedWholeAndStaysPrivate(t *testing.T) {
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state")
			for _, text := range []string{"a long text", "short"} {
				if err := write(path, []byte(text)); err != nil {
					t.Fatal(err)
				}
			}
			if got := alone(t, path); got.Mode() != 0o600 || got.Size() != int64(len("short")) {
				t.Errorf("the file has mode %v and %d bytes", got.Mode(), got.Size())
			}
		})
	}
}

func TestAWriteThatFailsLeavesNothing(t *testing.T) {
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state")
			if err := os.Mkdir(path, 0o700); err != nil {
				t.Fatal(err)
			}
			if err := write(path, []byte("text")); err == nil || !alone(t, path).IsDir() {
				t.Errorf("a write over a folder ends with %v", err)
			}
		})
	}
}

func TestConcurrentWritersDoNotMix(t *testing.T) {
	const size = 1 << 16
	path := filepath.Join(t.TempDir(), "state")
	var writing sync.WaitGroup
	for _, letter := range []byte("abcdefgh") {
		writing.Go(func() {
			if err := durable.WriteConcurrently(path, bytes.Repeat([]byte{letter}, size)); err != nil {
				t.Error(err)
			}
			if got, err := os.ReadFile(path); err != nil || len(got) != size || bytes.Count(got, got[:1]) != size {
				t.Errorf("the file of %d bytes is not one writer's: %v", len(got), err)
			}
		})
	}
	writing.Wait()
}

// alone describes path, and fails if its folder holds anything else.
func alone(t *testing.T, path string) os.FileInfo {
	t.Helper()
	if entries, err := os.ReadDir(filepath.Dir(path)); err != nil || len(entries) != 1 {
		t.Fatalf("the folder holds %v: %v", entries, err)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info
}

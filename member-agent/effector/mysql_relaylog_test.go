package effector_test

import (
	"path/filepath"
	"testing"

	"tripod.dev/tripod/test/pagecache"
)

// A killed process loses no write, so this test asks the kernel which pages a power loss would take.
func TestMySQLStandbyFlushesBeforeItAcknowledges(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2").form()
	must(t, f.root("north-2").Exec(t.Context(), "SET GLOBAL max_relay_log_size = 4096, GLOBAL relay_log_purge = OFF"))
	client, checked := f.client("north-1"), map[string]bool{}
	for n := range 100 {
		before, _ := filepath.Glob(f.volume("north-2", "data", "relay.0*"))
		must(t, f.transfer(t.Context(), client, ""))
		for _, path := range before {
			if checked[path] = true; pagecache.Unflushed(t, path) > 0 {
				t.Fatalf("transfer %d was acknowledged before %s was flushed", n, filepath.Base(path))
			}
		}
	}
	if len(checked) < 5 {
		t.Errorf("the relay log had only %d files, so too few rotations were tested", len(checked))
	}
}

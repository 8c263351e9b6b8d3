package effector_test

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/bench/report"
)

var takeoverMiB = flag.Int("takeover-mib", 0, "measure the takeover of an empty database and of one of this size, as `make bench-takeover` does")

// TestBenchTakeover measures from the original server's SIGTERM to the first write under the guard.
func TestBenchTakeover(t *testing.T) {
	if *takeoverMiB == 0 {
		t.Skip("`make bench-takeover` runs it")
	}
	for _, driver := range []string{"mysql", "mariadb"} {
		for _, size := range []int{0, *takeoverMiB} {
			name := fmt.Sprintf("%s/%dMiB", driver, size)
			t.Run(name, func(t *testing.T) {
				f := newTakeoverRig(t, driver, imageLayout{"official", ".", "skip-log-bin\ninnodb_buffer_pool_size=512M\ninnodb_log_file_size=256M"})
				original := f.startOriginal("north-1")
				must(t, original.root.All(t.Context(), createTransfers, "CREATE TABLE ledger.bulk (id int PRIMARY KEY, content longblob)"))
				f.plan(original)
				for id := range size / 4 {
					must(t, original.root.Exec(t.Context(), "INSERT INTO ledger.bulk VALUES (?, repeat(repeat('x', 4096), 1024))", id))
				}
				must(t, original.container().PrepareShutdown(t.Context()))
				began := time.Now()
				must(t, original.container().Stop(t.Context()))
				<-original.exited
				f.comeBack("north-1")
				f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
				f.transfers("north-1", 1)
				must(t, report.Row{Bench: "takeover/" + name, Ours: time.Since(began).Seconds(), Unit: "s", Better: report.Lower, Goal: new(30.0)}.Print(os.Stdout))
			})
		}
	}
}

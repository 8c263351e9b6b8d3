package effector_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/internal/verify"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/bench/report"
)

var verifyBenchMegabytes = flag.Int("verify-bench", 0, "size in `MB` of each table of `make bench-verify`; 0 skips the benchmark")

const (
	benchRowBytes        = 1000
	benchSlowdownPercent = 10
	benchWarmUp          = 3 * time.Second
	// Between two snapshots the verification rests for benchSettle and benchRest. The first still
	// counts as part of it, because the databases then remove the row versions that it has kept.
	benchSettle = 300 * time.Millisecond
	benchRest   = 1200 * time.Millisecond
	// benchWrittenRows are the rows that clients update. The changed row is not among them.
	benchWrittenRows = 5000
)

// TestBenchVerify changes a row near the end of a table on the replica, and measures four clients that
// write to that table as fast as they can while a verification with default settings finds the row.
func TestBenchVerify(t *testing.T) {
	if *verifyBenchMegabytes == 0 {
		t.Skip("`make bench-verify` runs it")
	}
	for _, family := range []string{"postgresql", "mariadb"} {
		t.Run(family, func(t *testing.T) {
			parameters := map[string]string{"shared_buffers": "256MB", "max_wal_size": "8GB"}
			if family == "mariadb" {
				parameters = map[string]string{"innodb_buffer_pool_size": "256M", "innodb_log_file_size": "1G"}
			}
			r := newVerifyRig(t, family, parameters)
			rows := max(2*benchWrittenRows, *verifyBenchMegabytes<<20/benchRowBytes)
			r.loadBenchTable(rows)
			// PostgreSQL adds row versions to the last page, and its full-page image would undo a change there.
			changed := rows - 100
			r.changeOnReplica(map[string]string{"bench": fmt.Sprintf("note-%d.", changed)}, false)
			t.Run("no-primary-key", func(*testing.T) { r.measureVerify(family+"/no-primary-key", "") })
			// MariaDB rebuilds the table on each copy from its own rows, and PostgreSQL only adds an index.
			r.run(r.db, "ALTER TABLE bench ADD PRIMARY KEY (id)")
			t.Run("primary-key", func(*testing.T) { r.measureVerify(family+"/primary-key", fmt.Sprint("id = ", changed)) })
		})
	}
}

func (r *verifyRig) loadBenchTable(rows int) {
	const batch = 20000
	r.run(r.db, "CREATE TABLE bench (id int NOT NULL, n int, note varchar(40), filler varchar(1000))", "CREATE INDEX bench_id ON bench (id)")
	for first := 1; first <= rows; first += batch {
		r.run(r.db, "INSERT INTO bench SELECT seq, 0, concat('note-', seq, '.'), repeat(md5(concat(seq)), 31) FROM "+r.series(first, min(rows, first+batch-1)))
	}
	if r.mariadb {
		r.run(r.db, "ANALYZE TABLE bench")
	} else {
		r.run(r.db, "ANALYZE bench")
	}
}

// measureVerify measures the baseline in rests between the verification's snapshots. Checkpoints and
// autovacuum change the write rate by more than the verification does, and so they hit both alike.
func (r *verifyRig) measureVerify(name, key string) {
	r.awaitReplay()
	commits, stop := r.writers(benchWrittenRows, slices.Repeat([]string{"UPDATE bench SET n = n + 1 WHERE id = $n"}, 4)...)
	defer stop()
	var idleCommits int64
	var idle time.Duration
	replica := r.guardOf("north-2")
	resting := func(ctx context.Context, request *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error) {
		if request.GetStep() == agentv1.VerifyStep_VERIFY_STEP_PREPARE { // no snapshot is open
			<-time.After(benchSettle)
			before, started := commits.Load(), time.Now()
			<-time.After(benchRest)
			idleCommits, idle = idleCommits+commits.Load()-before, idle+time.Since(started)
		}
		return replica(ctx, request)
	}
	<-time.After(benchWarmUp)
	before, started := commits.Load(), time.Now()
	result := verify.Compare(r.t.Context(), r.guardOf("north-1"), resting, verify.Options{})
	during := (time.Since(started) - idle).Seconds()
	rateDuring, rateIdle := float64(commits.Load()-before-idleCommits)/during, float64(idleCommits)/idle.Seconds()
	found := len(result.Differences) == 1 && result.Err == nil &&
		result.Differences[0].Table == r.table("bench") && strings.Contains(result.Differences[0].KeyRange, key)
	r.t.Logf("%.1f writes per second during the verification and %.1f between its snapshots; differences: %+v", rateDuring, rateIdle, result.Differences)
	must(r.t, report.Row{Bench: "verify/" + name + "/duration", Ours: during, Unit: "s", Better: report.Lower,
		Counts: map[string]int{"tableMB": *verifyBenchMegabytes}}.Print(os.Stdout))
	must(r.t, report.Row{Bench: "verify/" + name + "/slowdown", Ours: 100 * (1 - rateDuring/rateIdle), Unit: "%", Better: report.Lower,
		Goal: new(float64(benchSlowdownPercent)), Incomplete: !found || *verifyBenchMegabytes < 1024}.Print(os.Stdout))
	if !found {
		var planted int
		must(r.t, r.superuser("north-2", false).QueryRow("SELECT count(*) FROM bench WHERE note LIKE '#%'").Scan(&planted))
		r.t.Errorf("the replica has %d changed rows, and the report is %+v", planted, result)
	}
}

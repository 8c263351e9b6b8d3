package effector_test

import (
	"bytes"
	"context"
	"database/sql"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/verify"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var allVerifyTests = flag.Bool("verify", false, "run every test of replica verification, as `make test-verify` does")

func slowVerifyTest(t *testing.T) {
	if !*allVerifyTests {
		t.Skip("`make test-verify` runs it")
	}
}

// verifyRig is a primary and a synchronous replica of either database family.
type verifyRig struct {
	*fleet
	mariadb bool
	// db is a superuser's connection pool to north-1.
	db *sql.DB
}

func newVerifyRig(t *testing.T, family string, parameters map[string]string) *verifyRig {
	r := &verifyRig{fleet: newFleet(t, "north-1", "north-2"), mariadb: family == "mariadb"}
	r.commit(func() {
		if r.mariadb {
			r.driver, r.guardFlags = family, []string{"--driver=mariadb", "--user=nobody", "--programs=" + *mariadbPrograms}
		}
		r.primary, r.epoch, r.syncSet, r.parameters = "north-1", 1, []string{"north-1"}, parameters
	})
	r.comeBack("north-1")
	r.comeBack("north-2")
	wait(t, 5*time.Minute, "north-1 is the primary", func() bool {
		return r.direct("north-1", agentv1.Verb_VERB_PROMOTE, time.Minute, nil).GetOutcome() == agentv1.Outcome_OUTCOME_DONE
	})
	r.db = r.superuser("north-1", true)
	r.awaitStreaming()
	r.commit(func() { r.syncSet = []string{"north-1", "north-2"} })
	r.must("north-1", agentv1.Verb_VERB_SET_SYNC_SET, nil)
	return r
}

func (r *verifyRig) awaitStreaming() {
	r.t.Helper()
	wait(r.t, 5*time.Minute, "north-2 streams", func() bool { return r.observed("north-2").GetState() == "Streaming" })
}

// superuser connects over the local socket. Without logged, a MariaDB keeps writes out of its binlog.
func (r *verifyRig) superuser(name string, logged bool) *sql.DB {
	run := filepath.Join(r.centers[name].dir, "volume", "run")
	_, port, _ := net.SplitHostPort(r.centers[name].address)
	driver, source := "pgx", fmt.Sprintf("host=%s port=%s user=postgres dbname=ledger default_query_exec_mode=simple_protocol", run, port)
	if r.mariadb {
		driver, source = "mysql", fmt.Sprintf("root@unix(%s/mariadb.sock)/ledger", run)
		if !logged {
			source += "?autocommit=" + url.QueryEscape("1, "+server.Unlogged)
		}
		must(r.t, mysql.SetLogger(&mysql.NopLogger{}))
	}
	db, err := sql.Open(driver, source)
	must(r.t, err)
	db.SetMaxIdleConns(16)
	r.t.Cleanup(func() { db.Close() })
	return db
}

func (r *verifyRig) run(db *sql.DB, statements ...string) {
	r.t.Helper()
	for _, statement := range statements {
		if _, err := db.ExecContext(r.t.Context(), statement); err != nil {
			r.t.Fatalf("%s: %v", statement, err)
		}
	}
}

// series selects the numbers from..to as the column seq.
func (r *verifyRig) series(from, to int) string {
	if r.mariadb {
		return fmt.Sprintf("seq_%d_to_%d", from, to)
	}
	return fmt.Sprintf("generate_series(%d, %d) seq", from, to)
}

// table is a table's name in a report.
func (r *verifyRig) table(name string) string {
	if r.mariadb {
		return "ledger." + name
	}
	return "ledger.public." + name
}

// guardOf sends requests as the hub does, at the epoch that is current now.
func (r *verifyRig) guardOf(name string) verify.Copy {
	r.mu.Lock()
	role := r.roleLocked(name)
	r.mu.Unlock()
	return func(ctx context.Context, request *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error) {
		return verify.ResponseOf(name, r.centers[name].effector.Carry(ctx, &agentv1.Directive{Incarnation: 1, Epoch: role.GetEpoch(), Dataset: dataset,
			Verb: agentv1.Verb_VERB_VERIFY, Role: role, DeadlineMillis: time.Minute.Milliseconds(), Verify: request}))
	}
}

// smallChunks makes small tables span many chunks.
func smallChunks(next verify.Copy) verify.Copy {
	return func(ctx context.Context, request *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error) {
		response, err := next(ctx, request)
		for _, table := range response.GetTables() {
			table.ChunkSize = max(700, table.GetChunkSize()/128)
		}
		return response, err
	}
}

// afterStep calls hook after each successful request of a step.
func afterStep(next verify.Copy, step agentv1.VerifyStep, hook func(*agentv1.VerifyRequest)) verify.Copy {
	return func(ctx context.Context, request *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error) {
		response, err := next(ctx, request)
		if err == nil && request.GetStep() == step {
			hook(request)
		}
		return response, err
	}
}

var unthrottled = verify.Options{DutyPercent: 100, RetryDelay: 200 * time.Millisecond}

func (r *verifyRig) compare() verify.Report {
	return verify.Compare(r.t.Context(), smallChunks(r.guardOf("north-1")), r.guardOf("north-2"), unthrottled)
}

func (r *verifyRig) requireEqual() verify.Report {
	r.t.Helper()
	report := r.compare()
	if !report.Equal() {
		r.t.Fatalf("the replica is not reported as equal: %+v", report)
	}
	return report
}

// requireDifferences takes text that each table's finding must contain.
func (r *verifyRig) requireDifferences(report verify.Report, want map[string]string) {
	r.t.Helper()
	for table, text := range want {
		if !slices.ContainsFunc(report.Differences, func(f verify.Finding) bool {
			return f.Table == r.table(table) && strings.Contains(f.KeyRange+": "+f.Message, text)
		}) {
			r.t.Errorf("no difference in table %s contains %q", table, text)
		}
	}
	if r.t.Failed() || report.Err != nil || len(report.Differences) != len(want) {
		r.t.Fatalf("want differences in %d tables, got %+v", len(want), report)
	}
}

// writers runs each statement in a loop, with a random number in place of $n, until stop is called.
func (r *verifyRig) writers(numbers int, statements ...string) (commits *atomic.Int64, stop func()) {
	commits = new(atomic.Int64)
	var stopped atomic.Bool
	var running sync.WaitGroup
	for _, script := range statements {
		running.Go(func() {
			for !stopped.Load() {
				for statement := range strings.SplitSeq(strings.ReplaceAll(script, "$n", fmt.Sprint(1+rand.IntN(numbers))), ";;") {
					if _, err := r.db.ExecContext(r.t.Context(), statement); err == nil {
						commits.Add(1)
					} else if !stopped.Load() && r.t.Context().Err() == nil {
						r.t.Errorf("%s: %v", statement, err)
						return
					}
				}
			}
		})
	}
	stop = func() { stopped.Store(true); running.Wait() }
	r.t.Cleanup(stop)
	wait(r.t, time.Minute, "the writers commit", func() bool { return commits.Load() > 10 })
	return commits, stop
}

// awaitReplay returns when north-2 shows everything that north-1 has committed.
func (r *verifyRig) awaitReplay() {
	r.t.Helper()
	position, reached := "SELECT pg_current_wal_flush_lsn()::text", "SELECT pg_last_wal_replay_lsn() >= '%s'"
	if r.mariadb {
		position, reached = "SELECT @@gtid_binlog_pos", "SELECT MASTER_GTID_WAIT('%s', 1) = 0"
	}
	must(r.t, r.db.QueryRow(position).Scan(&position))
	replica := r.superuser("north-2", false)
	defer replica.Close()
	wait(r.t, 5*time.Minute, "north-2 has replayed "+position, func() (done bool) {
		return replica.QueryRow(fmt.Sprintf(reached, position)).Scan(&done) == nil && done
	})
}

// changeOnReplica overwrites the first character of a marker, which one row of the table holds in
// its column note, on north-2 alone. For PostgreSQL it edits the stopped replica's files.
func (r *verifyRig) changeOnReplica(markers map[string]string, keepPageChecksums bool) {
	r.t.Helper()
	if r.mariadb {
		r.awaitReplay()
		for table, marker := range markers {
			r.run(r.superuser("north-2", false), fmt.Sprintf("UPDATE %s SET note = '#%s' WHERE note = '%s'", table, marker[1:], marker))
		}
		return
	}
	files := map[string]string{}
	for table, marker := range markers {
		var file string
		var userTable bool
		must(r.t, r.db.QueryRow("SELECT pg_relation_filepath(oid), relkind = 'r' AND relnamespace = 'public'::regnamespace FROM pg_class WHERE oid = $1::regclass",
			table).Scan(&file, &userTable))
		files[file] = marker
		// A full-page image would repair the page. PostgreSQL logs one when it sets hint bits, and when autovacuum marks the page
		// all-visible, which this VACUUM cannot do until the replica's feedback has passed the page's rows.
		if r.run(r.db, "VACUUM FREEZE "+table); userTable {
			r.run(r.db, "ALTER TABLE "+table+" SET (autovacuum_enabled = false)")
		}
	}
	r.run(r.db, "CHECKPOINT")
	r.awaitReplay()
	r.run(r.superuser("north-2", false), "CHECKPOINT")
	r.whileReplicaIsStopped(func(data string) {
		if !keepPageChecksums {
			must(r.t, exec.Command(filepath.Join(programs(), "pg_checksums"), "--disable", "--no-sync", data).Run())
		}
		for file, marker := range files {
			overwriteMarker(r.t, filepath.Join(data, file), marker)
		}
	})
}

// whileReplicaIsStopped shuts north-2 down cleanly, lets edit change its data directory, and restarts it.
func (r *verifyRig) whileReplicaIsStopped(edit func(data string)) {
	c := r.centers["north-2"]
	must(r.t, syscall.Kill(below(c.guard.Process.Pid)[0], syscall.SIGTERM))
	must(r.t, c.guard.Wait())
	c.guard = nil
	edit(filepath.Join(c.dir, "volume", "data"))
	r.waitState("north-2", "Unknown")
	r.comeBack("north-2")
	r.awaitStreaming()
}

func overwriteMarker(t *testing.T, path, marker string) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	defer file.Close()
	for page, offset := make([]byte, 8192), int64(0); ; offset += 8192 {
		if offset == 1<<30 { // PostgreSQL continues a table in the files NAME.1, NAME.2 and so on
			name, segment, _ := strings.Cut(filepath.Base(path), ".")
			n, _ := strconv.Atoi(segment)
			overwriteMarker(t, filepath.Join(filepath.Dir(path), fmt.Sprintf("%s.%d", name, n+1)), marker)
			return
		}
		_, err := file.ReadAt(page, offset)
		must(t, err)
		if at := bytes.Index(page, []byte(marker)); at >= 0 {
			_, err := file.WriteAt([]byte("#"), offset+int64(at))
			must(t, err)
			return
		}
	}
}

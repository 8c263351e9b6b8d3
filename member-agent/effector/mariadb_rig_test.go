package effector_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var wholeMariaDB = flag.Bool("mariadb", false, "run every test of MariaDB, as `make test-mariadb` does")

var (
	mariadbPrograms = flag.String("mariadb-programs", "/usr", "the directory above bin and sbin of the MariaDB under test")
	newerMariaDB    = flag.String("newer-mariadb", "", "the same for a newer series, as test/mariadb/programs.sh prints it")
)

func beyondCI(t *testing.T) {
	if !*wholeMariaDB {
		t.Skip("`make test-mariadb` runs it")
	}
	inParallel(t)
}

// parallelTests holds the tests that have called inParallel.
var parallelTests sync.Map

// inParallel is t.Parallel for helpers, and may be called repeatedly. These tests mostly wait for their databases.
func inParallel(t *testing.T) {
	if _, already := parallelTests.LoadOrStore(t, true); !already {
		t.Parallel()
	}
}

// mariadbs is a fleet of real MariaDB or MySQL servers, with a table of transfers.
type mariadbs struct {
	*fleet
	programs string
	books    sync.Mutex
	sent     int
	// told are the transfers that a client was told of.
	told []int
}

// newMariaDBs has a guard running in each center, and has granted north-1 the first epoch.
func newMariaDBs(t *testing.T, names ...string) *mariadbs {
	return newSemisyncFleet(t, server.Name, *mariadbPrograms, names)
}

func newSemisyncFleet(t *testing.T, driver, programs string, names []string, guardFlags ...string) *mariadbs {
	f := &mariadbs{fleet: newFleet(t, names...), programs: programs}
	f.commit(func() {
		f.driver, f.guardFlags = driver, append([]string{"--driver=" + driver, "--user=nobody", "--programs=" + programs}, guardFlags...)
		f.primary, f.epoch, f.syncSet = "north-1", 1, []string{"north-1"}
		f.parameters = map[string]string{"innodb_buffer_pool_size": "32M", "max_connections": "40"}
	})
	for _, name := range names {
		f.comeBack(name)
	}
	return f
}

// formedMariaDBs has north-1 wait for north-2; others follow.
func formedMariaDBs(t *testing.T, others ...string) *mariadbs {
	return newMariaDBs(t, append([]string{"north-1", "north-2"}, others...)...).form(others...)
}

func (f *mariadbs) form(others ...string) *mariadbs {
	t := f.t
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	must(t, f.client("north-1").Exec(t.Context(), "CREATE TABLE ledger.transfer (id int PRIMARY KEY)"))
	for _, name := range append(others, "north-2") {
		f.waitState(name, "Streaming")
	}
	f.awaits("north-2")
	return f
}

// awaits commits a sync set, and has the primary carry it out.
func (f *mariadbs) awaits(standbys ...string) {
	f.t.Helper()
	f.commit(func() { f.syncSet = append([]string{f.primary}, standbys...) })
	var o *agentv1.DatasetObservation
	wait(f.t, time.Minute, "the primary is observed after the change", func() bool { // The hub also repeats the directive if that query times out.
		o = f.must(f.primary, agentv1.Verb_VERB_SET_SYNC_SET, nil).GetObservation()
		return o.GetState() != "Unknown"
	})
	if !slices.Equal(o.GetAcknowledges(), standbys[:min(1, len(standbys))]) {
		f.t.Fatalf("%s is told to wait for %v, and reports %v", f.primary, standbys, o)
	}
}

// failOver gives name the next epoch.
func (f *mariadbs) failOver(name string, standbys ...string) *agentv1.DirectiveResult {
	f.t.Helper()
	f.commit(func() { f.primary, f.epoch, f.syncSet = name, f.epoch+1, append([]string{name}, standbys...) })
	return f.must(name, agentv1.Verb_VERB_PROMOTE, nil)
}

func (f *mariadbs) open(login server.Login) *server.Client {
	c := server.Open(login)
	f.t.Cleanup(c.Close)
	return c
}

func (f *mariadbs) client(name string) *server.Client {
	return f.open(server.Login{Address: f.centers[name].address, User: passwords["client-user"], Password: passwords["client-password"], Logged: true})
}

// setAsGuard begins a SET GLOBAL that the guard's module allows.
const setAsGuard = "SET " + server.GuardVariable + " = 1, GLOBAL "

// setUnlogged keeps the session's writes out of the binlog, which the guard's module allows only to a session that poses as the guard.
const setUnlogged = "SET " + server.Unlogged

// root is a person in the database's container.
func (f *mariadbs) root(name string) *server.Client {
	return f.open(server.Login{Address: filepath.Join(f.centers[name].dir, "volume", "run", f.driver+".sock"), Local: true, User: "root", Logged: true})
}

// transfer sends the next one, and notes it if the client is told that it is done.
func (f *mariadbs) transfer(ctx context.Context, c *server.Client, prefix string) error {
	f.books.Lock()
	f.sent++
	id := f.sent
	f.books.Unlock()
	err := c.Exec(ctx, prefix+"INSERT INTO ledger.transfer VALUES (?)", id)
	if err == nil {
		f.books.Lock()
		f.told = append(f.told, id)
		f.books.Unlock()
	}
	return err
}

func (f *mariadbs) transfers(name string, n int) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 30*time.Second)
	defer cancel()
	c := f.client(name)
	defer c.Close()
	for range n {
		must(f.t, f.transfer(ctx, c, ""))
	}
}

// busy has four clients make transfers until their database ends; ended waits for that.
func (f *mariadbs) busy(name string) (ended func()) {
	var clients sync.WaitGroup
	c, before := f.client(name), len(f.acknowledged())
	for range 4 {
		clients.Go(func() {
			for f.transfer(f.t.Context(), c, "") == nil {
				continue
			}
		})
	}
	wait(f.t, 30*time.Second, "transfers in "+name, func() bool { return len(f.acknowledged()) > before+40 })
	return clients.Wait
}

func (f *mariadbs) acknowledged() []int {
	f.books.Lock()
	defer f.books.Unlock()
	return slices.Clone(f.told)
}

// stuck sends a transfer, and returns when its commit waits for the standby.
func (f *mariadbs) stuck(name, prefix string) (answer chan error) {
	f.t.Helper()
	answer = make(chan error, 1)
	c, root := f.client(name), f.root(name)
	go func() { answer <- f.transfer(f.t.Context(), c, prefix) }()
	wait(f.t, 10*time.Second, "a commit waits in "+name, func() bool {
		if len(answer) > 0 {
			f.t.Fatalf("the commit did not wait: %v", <-answer)
		}
		row, _ := root.Row(f.t.Context(), "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'")
		return row.Int("Value") > 0
	})
	return answer
}

// shown are the transfers that a client can read.
func (f *mariadbs) shown(name string) (ids []int, err error) {
	c := f.client(name)
	defer c.Close()
	rows, err := c.Rows(f.t.Context(), "SELECT id FROM ledger.transfer ORDER BY id")
	for _, row := range rows {
		id, _ := strconv.Atoi(row["id"])
		ids = append(ids, id)
	}
	return ids, err
}

// agree waits until the copies show the same, and fails if a transfer that a client was told of is missing.
func (f *mariadbs) agree(primary string, others ...string) {
	f.t.Helper()
	ids, err := f.shown(primary)
	must(f.t, err)
	for _, id := range f.acknowledged() {
		if _, found := slices.BinarySearch(ids, id); !found {
			f.t.Fatalf("acknowledged transfer %d is missing in %s", id, primary)
		}
	}
	for _, name := range others {
		wait(f.t, 30*time.Second, fmt.Sprintf("%s shows the %d transfers of %s", name, len(ids), primary), func() bool {
			theirs, _ := f.shown(name)
			return slices.Equal(theirs, ids)
		})
	}
}

// value is the first column of a query's first row, for a person in the database's container.
func (f *mariadbs) value(name, query string) string {
	c := f.root(name)
	defer c.Close()
	row, err := c.Row(f.t.Context(), "SELECT ("+query+") AS value")
	if err != nil {
		return err.Error()
	}
	return row["value"]
}

// awaitValue waits until a query answers want.
func (f *mariadbs) awaitValue(name, query, want string) {
	f.t.Helper()
	var got string
	defer func() {
		if got != want {
			f.t.Logf("the last answer was %q", got)
		}
	}()
	wait(f.t, time.Minute, fmt.Sprintf("%s answers %q to %s", name, want, query), func() bool { got = f.value(name, query); return got == want })
}

// awaitCheck waits until a preflight check reports the problem, or passes if that is empty.
func (f *mariadbs) awaitCheck(name, check, problem string) {
	f.t.Helper()
	wait(f.t, 2*time.Minute, fmt.Sprintf("check %s of %s says %q", check, name, problem), func() bool {
		return slices.ContainsFunc(f.observed(name).GetChecks(), func(c *agentv1.CopyCheck) bool {
			return c.GetName() == check && strings.Contains(c.GetProblem(), problem) && (problem == "") == (c.GetProblem() == "")
		})
	})
}

// restart cuts a center's power, and waits until its replica streams again.
func (f *mariadbs) restart(name string) {
	f.t.Helper()
	f.powerOff(name)
	wait(f.t, 30*time.Second, "the guard of "+name+" is missed", func() bool { return !f.observed(name).GetGuardKnown() })
	f.comeBack(name)
	f.waitState(name, "Streaming")
}

// switchOver moves the primary role in order, and has the new primary wait for the old one.
func (f *mariadbs) switchOver(from, to string) {
	f.t.Helper()
	closed := f.must(from, agentv1.Verb_VERB_CLOSE, nil)
	f.must(to, agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = closed.GetObservation().GetPositionBytes() })
	f.failOver(to, from)
	f.waitState(from, "Streaming")
	f.awaits(from)
}

// drill runs a drill's copy of a standby, and returns what it has measured.
func (f *mariadbs) drill(name string) (measured struct{ Tables, Rows int }) {
	f.t.Helper()
	standby, result := f.centers[name], filepath.Join(f.dir, "result")
	drill := exec.Command("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", guardBinary, "drill", "--source", standby.address, "--user=nobody",
		"--programs="+f.programs, "--volume", filepath.Join(f.dir, "drill"), "--secrets", filepath.Join(standby.dir, "secrets"),
		"--result", result, "--timeout", "120s")
	drill.Env = append(os.Environ(), "TRIPOD_DRIVER="+f.driver)
	if out, err := drill.CombinedOutput(); err != nil {
		f.t.Fatalf("drill: %v\n%s", err, out)
	}
	text, err := os.ReadFile(result)
	must(f.t, err)
	must(f.t, json.Unmarshal(text, &measured))
	return measured
}

func (f *mariadbs) keptAside(name, pattern string) {
	f.t.Helper()
	found, _ := filepath.Glob(filepath.Join(f.centers[name].dir, "volume", "tripod", "aside", "epoch-*", pattern))
	if len(found) == 0 {
		f.t.Fatalf("%s has kept no %s aside", name, pattern)
	}
	if info, err := os.Stat(found[0]); err != nil || info.Size() == 0 {
		f.t.Fatalf("%s is empty: %v", found[0], err)
	}
}

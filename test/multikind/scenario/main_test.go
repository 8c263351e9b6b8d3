package scenario

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/cgroup"
	"tripod.dev/tripod/test/multikind/lab"
)

// The scenarios share one lab, booted by the first of them and taken away at
// the end. They run one after the other, and each starts by repairing whatever
// the one before it broke.
var shared struct {
	once  sync.Once
	fleet *Fleet
	err   error
	// recorder has what came of them; played is the one that runs now.
	recorder Recorder
	played   *Outcome
}

// Without -run a slice of the scenarios is played, with -all every one.
var (
	all     = flag.Bool("all", false, "play every scenario, not only those of `make test`")
	results = flag.String("results", "", "`directory` for result.json")
)

// labName is the lab's name: `scenario`, or what TRIPOD_LAB_NAME says, so that
// two people on one machine have a lab each.
func labName() string {
	return cmp.Or(os.Getenv("TRIPOD_LAB_NAME"), "scenario")
}

// binDir is the directory of the binaries under test.
func binDir(t *testing.T) string {
	t.Helper()
	return must(t)(filepath.Abs(cmp.Or(os.Getenv("TRIPOD_PROGRAMS"), "../../../bin")))
}

func TestMain(m *testing.M) {
	flag.Parse()
	shared.recorder.Folder = *results
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-interrupts
		signal.Ignore(syscall.SIGPIPE) // The same signal has ended the process that reads the output.
		removeLab()
		os.Exit(1)
	}()
	code := m.Run()
	if (shared.fleet != nil || shared.err != nil) && !removeLab() {
		code = max(code, 1)
	}
	os.Exit(code)
}

// removeLab removes the shared lab, unless TRIPOD_KEEP_LAB is set. It reports whether that has worked.
func removeLab() bool {
	if os.Getenv("TRIPOD_KEEP_LAB") != "" {
		return true
	}
	err := lab.Down(context.Background(), "", labName(), func(string) {})
	if err != nil {
		fmt.Fprintln(os.Stderr, "remove the lab:", err)
	}
	return err == nil
}

// record skips a scenario that is not wanted now, and writes down what comes of the
// others when they have ended.
func record(t *testing.T) {
	t.Helper()
	named := flag.Lookup("test.run").Value.String() != ""
	switch {
	case testing.Short():
		t.Skip("the lab takes minutes: not with -short")
	case !*all && !named && !InSlice(t.Name()):
		t.Skip("`make scenarios` runs it")
	}
	keepFromStarving(t)
	start := time.Now()
	played := &Outcome{Test: t.Name(), Round: shared.recorder.Round(t.Name())}
	shared.played = played
	t.Cleanup(func() {
		played.Passed, played.Duration = !t.Failed() && !t.Skipped(), seconds(time.Since(start).Round(100*time.Millisecond))
		t.Attr("figures", played.Figures())
		if err := shared.recorder.Add(*played); err != nil {
			t.Error(err)
		}
	})
}

// fleet returns the shared fleet with the ledger deployed, repaired.
func fleet(t *testing.T) *Fleet {
	t.Helper()
	return fleetOf(t, lab.Config{})
}

// fleetWithWorkers is fleet for scenarios in which a database's node or volume fails.
func fleetWithWorkers(t *testing.T) *Fleet {
	t.Helper()
	return fleetOf(t, withWorkers(lab.Config{}))
}

// fleetOf is fleet with the Workers, Volume and Profile of config. It replaces a shared lab that has others.
func fleetOf(t *testing.T, config lab.Config) *Fleet {
	t.Helper()
	f := repairedFleet(t, config)
	d, err := f.Dataset(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := f.AwaitNoLossBeside(t.Context(), d.Status.Primary); err != nil {
		t.Fatal(err)
	}
	return f
}

// repairedFleet does not wait until the circuit breaker has forgotten the previous scenario's lost center.
func repairedFleet(t *testing.T, config lab.Config) *Fleet {
	t.Helper()
	record(t)
	start := time.Now()
	tell := func(line string) { fmt.Printf("%7.1fs  %s\n", time.Since(start).Seconds(), line) }
	if f := shared.fleet; f != nil && (f == onMariaDB || f == onMySQL || f == withoutLedger ||
		f.config.Volume != config.Volume || f.config.Profile != config.Profile || !maps.Equal(f.config.Workers, config.Workers)) {
		discardLab(t)
	}
	shared.once.Do(func() {
		config.Name, config.BinDir, config.Nodes = labName(), binDir(t), lab.NodesReal
		shared.fleet, shared.err = Boot(t.Context(), config, tell)
		if shared.err == nil {
			shared.err = shared.fleet.Deploy(t.Context())
		}
	})
	if shared.err != nil {
		t.Fatalf("boot the fleet: %v", shared.err)
	}
	f := shared.fleet
	f.handTo(t, tell)
	if err := f.AwaitClusters(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := f.AwaitApplication(t.Context(), 3*time.Minute); err != nil {
		t.Fatal(err)
	}
	return f
}

// business opens the ledger for a scenario and starts its clients.
func business(t *testing.T, f *Fleet) *Business {
	t.Helper()
	// The journals of all scenarios on one lab are audited together: the
	// database remembers the transfers of the scenarios before.
	b, err := f.OpenBusiness(t.Context(), filepath.Join(f.Lab.Folder(""), "journals"), fmt.Sprintf("%s-%d", t.Name(), time.Now().Unix()))
	if err != nil {
		t.Fatalf("open the ledger: %v", err)
	}
	b.Start(t.Context())
	measured(t, b, "pay")
	return b
}

// measured ends the traffic with the test, records what the clients saw, and compares it with
// what the hub has reported of the application ledger in a namespace.
func measured(t *testing.T, b *Business, namespace string) {
	t.Helper()
	played, compare := shared.played, observeHub(t, b, namespace)
	t.Cleanup(func() {
		if err := b.Stop(); err != nil {
			t.Errorf("stop the traffic: %v", err)
		}
		compare()
		played.measure(b.longest, b.audited)
	})
}

// audit fails the test when the ledger's audit finds a violation.
func audit(t *testing.T, b *Business) {
	t.Helper()
	report, err := b.AwaitCopies(t.Context(), 2*time.Minute)
	if err != nil {
		t.Fatalf("audit the ledger: %v", err)
	}
	t.Logf("audit: %+v", report)
	if err := report.Err(); err != nil {
		t.Error(err)
	}
}

// keepFromStarving gives the test's process a CPU share like that of the lab, until the test ends.
func keepFromStarving(t *testing.T) {
	if leave, err := cgroup.JoinClients(); err != nil {
		t.Logf("a busy lab may starve this test of CPU time: %v", err)
	} else {
		t.Cleanup(leave)
	}
}

// handTo prepares a shared fleet for the next test.
func (f *Fleet) handTo(t *testing.T, tell func(line string)) {
	t.Helper()
	f.tell = tell
	t.Cleanup(func() { f.explainFailure(t) })
	if hasRaceDetector(t) {
		failOnDataRaces(t, f)
	}
	if err := f.Repair(t.Context()); err != nil {
		t.Fatalf("repair the fleet: %v", err)
	}
}

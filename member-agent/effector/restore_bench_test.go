package effector_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/s3store"
)

var restoreBenchMegabytes = flag.Int("restore-bench", 0, "size in `MB` of the databases of `make bench-restore`; 0 skips the benchmark")

// defaultMaxLag is the default of a BackupPolicy's maxLagSeconds.
const defaultMaxLag = 30 * time.Second

// TestBenchRestore prints the rows of `make bench-restore`. Its subtests are named <group>-<database>. Those that mostly wait run in parallel.
func TestBenchRestore(t *testing.T) {
	if *restoreBenchMegabytes == 0 {
		t.Skip("`make bench-restore` runs it")
	}
	const failovers, restores, cellRestores = 20, 50, 20
	journal := map[string]int{"failovers": failovers, "restores": restores}
	t.Run("journal-postgresql", func(t *testing.T) {
		inParallel(t)
		defer printAudit(t, "restore/journal/postgresql", journal)
		testWALRestoresMatchTheJournal(t, failovers, restores)
	})
	t.Run("lag-postgresql", benchWALLag)
	t.Run("size-postgresql", benchPostgreSQLSize)
	for driver, newFleet := range map[string]func(*testing.T, ...string) *mariadbs{"mariadb": newMariaDBs, "mysql": newMySQLs} {
		t.Run("journal-"+driver, func(t *testing.T) {
			inParallel(t)
			defer printAudit(t, "restore/journal/"+driver, journal)
			testRestoresMatchTheJournal(t, newFleet, failovers, restores)
		})
		t.Run("lag-"+driver, func(t *testing.T) {
			inParallel(t)
			benchBinlogLag(newFleet(t, "north-1", "north-2").form())
		})
		t.Run("size-"+driver, func(t *testing.T) { benchBinlogSize(t, driver, newFleet) })
	}
	t.Run("cells-postgresql", func(t *testing.T) {
		defer printAudit(t, "restore/cells/balances", map[string]int{"restores": cellRestores})
		pause := testCellRestores(t, cellRestores)
		printRow(t, report.Row{Bench: "restore/cells/pause/max", Ours: pause.Seconds() * 1000, Unit: "ms", Better: report.Lower, Rounds: cellRestores, Goal: new(200.0)})
	})
}

func printRow(t *testing.T, row report.Row) { must(t, row.Print(os.Stdout)) }

// printAudit reports whether a test has failed. The tests stop at the first restore that differs.
func printAudit(t *testing.T, name string, counts map[string]int) {
	row := report.Row{Bench: name, Unit: "failed audits", Better: report.Lower, Goal: new(0.0), Rounds: counts["restores"], Counts: counts}
	if t.Failed() {
		row.Ours = 1
	}
	if !t.Skipped() {
		printRow(t, row)
	}
}

// lagBench has two stores, and the sidecar's command with its default timing.
type lagBench struct {
	*fleet
	name         string
	hung         *s3store.Server
	healthy      bucket.Bucket
	list         func() archive.Catalog
	write        func()
	closeSegment func()
	// segments returns the objects with archived log in the healthy store, the oldest first.
	segments func() []string
}

const healthyStore = 1

func benchWALLag(t *testing.T) {
	inParallel(t)
	a := newWALArchive(newFleet(t, "north-1", "north-2"), s3store.Start(t, "north", false), s3store.Start(t, "south", false))
	a.formPair()
	a.config.MaxLag = defaultMaxLag
	a.startSidecarCommand("north-1")
	hung := a.servers[0]
	a.stores = a.stores[healthyStore:]
	lagBench{fleet: a.fleet, name: "postgresql", hung: hung, healthy: a.stores[0], list: a.catalog,
		write: func() { a.insert("north-1", 1) }, closeSegment: func() { a.fillSegments("north-1", 1) },
		segments: func() []string { return a.objects("pgbackrest/archive/", "0000*.zst") }}.run()
}

func benchBinlogLag(f *mariadbs) {
	a := newBinlogArchive(f, "north", "south")
	a.config.MaxLag = defaultMaxLag
	a.startSidecar("north-1")
	store, root := a.stores[healthyStore], a.root("north-1")
	lagBench{fleet: a.fleet, name: a.driver, hung: a.servers[0], healthy: store, list: func() archive.Catalog { return a.catalog(store) },
		write: func() { a.transfers("north-1", 1) }, closeSegment: func() { must(a.t, root.Exec(a.t.Context(), "FLUSH BINARY LOGS")) },
		segments: func() []string { return a.objects(store, "binlog/", ".zst") }}.run()
}

func (b lagBench) run() {
	const period = time.Minute
	for store := range healthyStore + 1 {
		b.awaitStatus("north-1", store, "the first base backup", func(s archive.StoreStatus) bool { return !s.Catalog.NeedsBackup() })
	}
	b.hung.Hang()
	var lags []float64
	for started := time.Now(); time.Since(started) < period; <-time.After(500 * time.Millisecond) {
		if b.write(); len(lags)%20 == 0 {
			b.closeSegment()
		}
		intervals := b.list().Intervals
		lags = append(lags, time.Since(intervals[len(intervals)-1].To).Seconds())
	}
	printRow(b.t, report.Row{Bench: "restore/lag/" + b.name + "/max", Ours: slices.Max(lags), Unit: "s", Better: report.Lower, Rounds: len(lags),
		Goal: new(defaultMaxLag.Seconds())})

	// The worst moment is just after the sidecar has listed the store.
	now := time.Now()
	b.awaitStatus("north-1", healthyStore, "a new listing", func(s archive.StoreStatus) bool { return s.ListedAt.After(now) })
	segments := b.segments()
	must(b.t, b.healthy.Delete(b.t.Context(), segments[len(segments)-3]))
	deleted := time.Now()
	b.awaitStatus("north-1", healthyStore, fmt.Sprint("a gap among ", segments), func(s archive.StoreStatus) bool {
		return slices.ContainsFunc(s.Catalog.Intervals, func(in archive.Interval) bool { return in.Gap != "" })
	})
	printRow(b.t, report.Row{Bench: "restore/missing-segment/" + b.name, Ours: time.Since(deleted).Seconds(), Unit: "s", Better: report.Lower, Goal: new(60.0)})
}

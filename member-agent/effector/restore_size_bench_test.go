package effector_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/report/stats"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/s3store"
)

const (
	// Eight rows of this size fill a page of PostgreSQL.
	fillerBytes   = 960
	rowsPerMB     = 1024
	pgbenchScale  = 10
	pgbenchClient = 4
	// transactionsPerMB of pgbench follow the base backup, and are replayed by each restore.
	transactionsPerMB = 20
	peerName          = "PostgreSQL with pgBackRest"
)

var sizeParameters = map[string]string{"shared_buffers": "256MB", "max_wal_size": "2GB"}

// filler returns seeded hexadecimal text, which compresses to half its size.
func filler() func() string {
	random, raw := rand.NewChaCha8([32]byte{}), make([]byte, fillerBytes/2)
	return func() string {
		_, _ = random.Read(raw) // It never fails.
		return hex.EncodeToString(raw)
	}
}

// ledgerURL suits both libpq and pgx.
func ledgerURL(address string) string {
	return fmt.Sprintf("postgres://%s@%s/ledger?sslmode=require", url.UserPassword("ledger", passwords["client-password"]), address)
}

// archivedServer is Tripod's or the peer's PostgreSQL.
type archivedServer struct {
	t                   *testing.T
	name, url, programs string
	startArchiving      func()
	// archiveAll returns when the present moment can be restored.
	archiveAll func()
	restore    func(time.Time) (url string, remove func())

	megabytes int
	target    time.Time
}

func (s *archivedServer) Name() string { return s.name }

func (s *archivedServer) pgbench(args ...string) string {
	out, err := exec.Command(filepath.Join(s.programs, "pgbench"), append(args, s.url)...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("pgbench: %v: %s", err, out)
	}
	return string(out)
}

func (s *archivedServer) connect(url string) *pgx.Conn {
	conn, err := pgx.Connect(s.t.Context(), url)
	must(s.t, err)
	return conn
}

// prepare loads the tables, takes a base backup, and archives the transactions up to the target.
func (s *archivedServer) prepare(megabytes int) {
	s.megabytes = megabytes
	s.pgbench("--initialize", fmt.Sprint("--scale=", pgbenchScale))
	conn, next, id := s.connect(s.url), filler(), 0
	defer conn.Close(s.t.Context())
	_, err := conn.Exec(s.t.Context(), "BEGIN; CREATE TABLE bulk (id int, filler text)")
	must(s.t, err)
	// Frozen rows leave no work for autovacuum, which would disturb the measurements.
	rows := readerFunc(func() string {
		if id++; id > megabytes*rowsPerMB {
			return ""
		}
		return fmt.Sprint(id, "\t", next(), "\n")
	})
	_, err = conn.PgConn().CopyFrom(s.t.Context(), rows, "COPY bulk FROM STDIN (FREEZE)")
	must(s.t, err)
	_, err = conn.Exec(s.t.Context(), "ALTER TABLE bulk SET (autovacuum_enabled = off); COMMIT")
	must(s.t, err)
	s.startArchiving()
	s.pgbench("--no-vacuum", fmt.Sprint("--client=", pgbenchClient), fmt.Sprint("--transactions=", megabytes*transactionsPerMB/pgbenchClient))
	s.target = time.Now()
	s.archiveAll()
}

// readerFunc yields lines until the function returns an empty one.
type readerFunc func() string

func (f readerFunc) Read(p []byte) (n int, _ error) {
	for len(p)-n > 2*fillerBytes {
		line := f()
		if line == "" {
			return n, io.EOF
		}
		n += copy(p[n:], line)
	}
	return n, nil
}

// timeRestore returns the seconds until a client has written to the restored database.
func timeRestore(ctx context.Context, s *archivedServer) (float64, error) {
	syscall.Sync()
	started := time.Now()
	url, remove := s.restore(s.target)
	defer remove()
	conn := s.connect(url)
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "CREATE TABLE written ()"); err != nil {
		return 0, err
	}
	elapsed := time.Since(started)
	var rows, transactions int
	err := conn.QueryRow(ctx, "SELECT (SELECT count(*) FROM bulk), count(*) FROM pgbench_history").Scan(&rows, &transactions)
	if err == nil && (rows != s.megabytes*rowsPerMB || transactions != s.megabytes*transactionsPerMB) {
		err = fmt.Errorf("the restore has %d rows and %d transactions", rows, transactions)
	}
	return elapsed.Seconds(), err
}

var pgbenchProgress = regexp.MustCompile(`progress: \S+ s, (\S+) tps`)

// commitRate leaves out the first ten seconds, in which the sidecar has nothing to upload yet.
func commitRate(_ context.Context, s *archivedServer) (float64, error) {
	syscall.Sync()
	out := s.pgbench("--no-vacuum", fmt.Sprint("--client=", pgbenchClient), "--time=31", "--progress=10")
	s.archiveAll()
	var rates []float64
	for _, match := range pgbenchProgress.FindAllStringSubmatch(out, -1)[1:] {
		rate, err := strconv.ParseFloat(match[1], 64)
		if err != nil {
			return 0, err
		}
		rates = append(rates, rate)
	}
	return stats.Mean(rates), nil
}

func (a *walArchive) startSidecarCommand(name string) {
	place := a.place(a.centers[name].dir, a.centers[name].address)
	a.startArchiveCommand(name, a.config, "--programs", place.Programs, "--port", fmt.Sprint(place.Port), "--secrets", place.Secrets, "--scratch", place.Scratch)
}

func newArchivedDataset(t *testing.T) *archivedServer {
	a := newWALArchive(newFleet(t, "north-1"), s3store.Start(t, "north", false))
	a.config.MaxLag, a.config.LogBudget = defaultMaxLag, 8<<30
	a.formPrimary(sizeParameters)
	return &archivedServer{t: t, name: "Tripod", url: ledgerURL(a.centers["north-1"].address), programs: a.serverPrograms(),
		startArchiving: func() {
			a.startSidecarCommand("north-1")
			a.awaitStatus("north-1", 0, "the base backup", func(s archive.StoreStatus) bool { return !s.Catalog.NeedsBackup() })
		},
		archiveAll: func() {
			now := time.Now()
			a.awaitStatus("north-1", 0, "a shipment", func(s archive.StoreStatus) bool { return s.ArchivedThrough.After(now) })
		},
		restore: func(target time.Time) (string, func()) {
			directory, err := os.MkdirTemp(a.dir, "restore-")
			must(t, errors.Join(err, os.Chmod(directory, 0o755)))
			address := freeport.Addresses(t, 1)[0]
			place := a.place(directory, address)
			pod := restorePod{directory: directory, port: place.Port, fetchPrograms: place.Programs, servePrograms: a.serverPrograms()}
			_, stop := a.runRestorePod(pod, a.stores[0], archive.Target{Time: target})
			return ledgerURL(address), func() { stop(); must(t, os.RemoveAll(directory)) }
		}}
}

func benchPostgreSQLSize(t *testing.T) {
	measure := func(t *testing.T, megabytes int) (*archivedServer, peakMemory) {
		peaks := watchMemory(t)
		ours := newArchivedDataset(t)
		ours.prepare(megabytes)
		_, err := timeRestore(t.Context(), ours)
		must(t, err)
		return ours, peaks()
	}
	var small peakMemory
	t.Run("tenth", func(t *testing.T) { _, small = measure(t, *restoreBenchMegabytes/10) })
	ours, large := measure(t, *restoreBenchMegabytes)
	printMemory(t, "postgresql", small, large)

	p := startPlainPostgreSQL(t, ours.programs, s3store.Start(t, "peer", false).Store, sizeParameters)
	peer := &archivedServer{t: t, name: peerName, url: p.url(p.port), programs: ours.programs, startArchiving: p.startArchiving, archiveAll: p.archiveAll, restore: p.restore}
	peer.prepare(*restoreBenchMegabytes)
	for _, m := range []report.Measured[*archivedServer]{
		{Name: fmt.Sprintf("restore/duration/%dMB", *restoreBenchMegabytes), Unit: "s", Better: report.Lower, GoalRatio: 1.2, Measure: timeRestore},
		{Name: "restore/throughput", Unit: "commits/s", Better: report.Higher, GoalRatio: 0.95, Measure: commitRate},
	} {
		must(t, m.Run(t.Context(), report.Plan{Rounds: 3, Out: os.Stdout, Progress: t.Output()}, ours, peer))
	}
}

func benchBinlogSize(t *testing.T, driver string, newFleet func(*testing.T, ...string) *mariadbs) {
	measure := func(megabytes int) (memory peakMemory) {
		t.Run(fmt.Sprint(megabytes, "MB"), func(t *testing.T) {
			peaks := watchMemory(t)
			a := newBinlogArchive(newFleet(t, "north-1").withoutStandby(), "north")
			a.config.MaxLag = defaultMaxLag
			a.load(0, megabytes*9/10)
			a.startSidecar("north-1")
			a.awaitStatus("north-1", 0, "the base backup", func(s archive.StoreStatus) bool { return !s.Catalog.NeedsBackup() })
			a.load(megabytes*9/10, megabytes)
			a.transfers("north-1", 5)
			target := time.Now()
			a.awaitRestorable(a.stores[0], target.Add(2*time.Second))
			a.restoreWithCommands(a.stores[0], archive.Target{Time: target.Add(2 * time.Second)}).requireTransfers(a.current())
			memory = peaks()
		})
		return memory
	}
	printMemory(t, driver, measure(*restoreBenchMegabytes/10), measure(*restoreBenchMegabytes))
}

// load inserts one transaction for each megabyte.
func (a *binlogArchive) load(fromMegabyte, toMegabyte int) {
	c, next := a.client("north-1"), filler()
	must(a.t, c.Exec(a.t.Context(), "CREATE TABLE IF NOT EXISTS ledger.bulk (id int PRIMARY KEY, filler varchar(1000))"))
	for megabyte := fromMegabyte; megabyte < toMegabyte; megabyte++ {
		rows := make([]string, rowsPerMB)
		for i := range rows {
			rows[i] = fmt.Sprintf("(%d, '%s')", megabyte*rowsPerMB+i, next())
		}
		must(a.t, c.Exec(a.t.Context(), "INSERT INTO ledger.bulk VALUES "+strings.Join(rows, ",")))
	}
}

// peakMemory has the largest resident set in MB of each subcommand of tripod-guard.
type peakMemory map[string]float64

var highWaterMark = regexp.MustCompile(`VmHWM:\s+(\d+) kB`)

// watchMemory samples Tripod's processes until the returned function is called.
func watchMemory(t *testing.T) func() peakMemory {
	peaks := peakMemory{}
	ctx, cancel := context.WithCancel(t.Context())
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for ; ctx.Err() == nil; <-time.After(100 * time.Millisecond) {
			for _, pid := range below(os.Getpid()) {
				commandLine, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // The process may have ended.
				status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
				if argv, match := strings.Split(string(commandLine), "\x00"), highWaterMark.FindSubmatch(status); argv[0] == guardBinary && match != nil {
					kilobytes, _ := strconv.ParseFloat(string(match[1]), 64)
					peaks[argv[1]] = max(peaks[argv[1]], kilobytes/1024)
				}
			}
		}
	})
	return func() peakMemory { cancel(); sampling.Wait(); return peaks }
}

func printMemory(t *testing.T, driver string, small, large peakMemory) {
	for _, p := range []struct{ name, subcommand string }{{"guard", "run"}, {"archiver", "archive"}, {"restore", "restore"}} {
		before, after := small[p.subcommand], large[p.subcommand]
		if before == 0 || after == 0 {
			t.Fatalf("the memory of the %s was not measured", p.name)
		}
		printRow(t, report.Row{Bench: "restore/memory/" + driver + "/" + p.name, Ours: after, Unit: "MB", Better: report.Lower,
			Peer: "Tripod with a tenth of the data", Theirs: before, Goal: new(1.5 * before), Counts: map[string]int{"databaseMB": *restoreBenchMegabytes}})
	}
}

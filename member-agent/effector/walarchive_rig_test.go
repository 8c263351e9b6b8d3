package effector_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/failover/guard/postgresql/walarchive"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/s3store"
)

// pgBackRestDirectory has the pgBackRest of the archiver's image.
var pgBackRestDirectory = sync.OnceValues(func() (string, error) {
	root, err := exec.Command("../../test/debian13/unpack.sh", "archiver-image", "usr/bin/pgbackrest").Output()
	return filepath.Join(strings.TrimSpace(string(root)), "usr", "bin"), err
})

// walArchive is a fleet of PostgreSQL replicas with their archivers and stores.
type walArchive struct {
	*fleet
	config  archive.Config
	servers []*s3store.Server
	stores  []bucket.Bucket
	drivers map[string]archiver.Driver
	// journal has the clients' inserts into the table transfer. The index is the row's ID.
	journal []journaledInsert
}

// journaledInsert has a zero acknowledged if the client got no answer.
type journaledInsert struct {
	sent, acknowledged time.Time
	discarded          bool
}

func newWALArchive(f *fleet, servers ...*s3store.Server) *walArchive {
	f.t.Helper()
	key, err := archive.NewKey()
	must(f.t, err)
	a := &walArchive{fleet: f, servers: servers, drivers: map[string]archiver.Driver{}, config: archive.Config{
		Description: archive.Description{ID: archive.ID{Namespace: "pay", Dataset: "ledger-db", UID: "1"}, Driver: "postgresql"},
		Key:         key, Window: time.Hour, MaxLag: 1500 * time.Millisecond, LogBudget: 1 << 30}}
	for _, server := range servers {
		a.addStore(server.Store)
	}
	for name := range f.centers {
		a.drivers[name] = walarchive.New(a.place(f.centers[name].dir, f.centers[name].address))
	}
	return a
}

func (a *walArchive) addStore(store archive.Store) {
	b, err := bucket.Open(store, a.config.Description.ID, a.config.Key)
	must(a.t, err)
	a.stores, a.config.Stores = append(a.stores, b), append(a.config.Stores, store)
}

func (a *walArchive) place(directory, address string) archiver.Place {
	programs, err := pgBackRestDirectory()
	must(a.t, err)
	place := archiver.Place{Volume: filepath.Join(directory, "volume"), Scratch: filepath.Join(directory, "scratch"),
		Secrets: filepath.Join(a.centers["north-1"].dir, "secrets"), Programs: programs}
	_, port, _ := net.SplitHostPort(address)
	place.Port, _ = strconv.Atoi(port)
	must(a.t, os.MkdirAll(place.Scratch, 0o700))
	return place
}

// runSidecar runs the real loop until stop is called or the test ends.
func (a *walArchive) runSidecar(name string) (stop func()) {
	config, err := json.Marshal(a.config)
	must(a.t, err)
	sidecar := &archiver.Sidecar{Driver: a.drivers[name], ConfigFile: filepath.Join(a.centers[name].dir, "archive.json"), Volume: a.volume(name, ""),
		Log: slog.New(slog.NewTextHandler(a.t.Output(), nil)).With("cluster", name), Tick: 300 * time.Millisecond, ListInterval: time.Second}
	must(a.t, os.WriteFile(sidecar.ConfigFile, config, 0o600))
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { sidecar.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	a.t.Cleanup(stop)
	return stop
}

func (a *walArchive) awaitRestorable(name string, store int, t time.Time) archive.Catalog {
	a.t.Helper()
	return a.awaitStatus(name, store, "an interval with "+t.String(), func(s archive.StoreStatus) bool {
		return slices.ContainsFunc(s.Catalog.Intervals, func(in archive.Interval) bool { return in.Contains(t) })
	}).Catalog
}

// ship does one round of a sidecar's work for the first store.
func (a *walArchive) ship(names ...string) (shipment archive.Shipment) {
	a.t.Helper()
	for _, name := range names {
		must(a.t, a.drivers[name].Retain(a.t.Context(), a.config))
		var err error
		shipment, err = a.drivers[name].Ship(a.t.Context(), a.config, a.stores[0])
		must(a.t, err)
	}
	return shipment
}

func (a *walArchive) backUp(name string) {
	a.t.Helper()
	a.ship(name)
	must(a.t, a.drivers[name].Backup(a.t.Context(), a.config, a.stores[0]))
}

func (a *walArchive) catalog() archive.Catalog {
	a.t.Helper()
	catalog, err := a.drivers["north-1"].List(a.t.Context(), a.stores[0])
	must(a.t, err)
	return catalog
}

func (a *walArchive) onlyInterval() archive.Interval {
	a.t.Helper()
	catalog := a.catalog()
	if len(catalog.Intervals) != 1 || catalog.NeedsBackup() {
		a.t.Fatalf("the catalog is %+v, want one interval without a gap", catalog)
	}
	return catalog.Intervals[0]
}

// insert commits rows one by one, and returns a time in the middle.
func (a *walArchive) insert(name string, rows int) (middle time.Time) {
	a.t.Helper()
	a.query(name, func(conn *pgx.Conn) error {
		for range rows {
			entry := journaledInsert{sent: time.Now()}
			if _, err := conn.Exec(a.t.Context(), "INSERT INTO transfer VALUES ($1)", len(a.journal)); err != nil {
				return err
			}
			entry.acknowledged = time.Now()
			a.journal = append(a.journal, entry)
		}
		return nil
	})
	return a.journal[len(a.journal)-1-rows/2].acknowledged
}

// fillSegments completes that many WAL segments, each with some rows.
func (a *walArchive) fillSegments(name string, count int) (middle time.Time) {
	a.t.Helper()
	for range count {
		middle = a.insert(name, 5)
		a.rootDoes(name, "postgres", "SELECT pg_switch_wal()")
	}
	return middle
}

func (a *walArchive) objects(prefix, pattern string) (names []string) {
	a.t.Helper()
	objects, err := a.stores[0].List(a.t.Context(), prefix)
	must(a.t, err)
	for _, object := range objects {
		if ok, _ := filepath.Match(pattern, filepath.Base(object.Name)); ok {
			names = append(names, object.Name)
		}
	}
	return names
}

// restoreRequest is the input of a process that stands for a restore's pod.
type restoreRequest struct {
	Place  archiver.Place
	Config archive.Config
	Store  archive.Store
	AsOf   time.Time
	Target archive.Target
	// Programs are PostgreSQL's. User is set if the process is root.
	Programs  string
	User      *syscall.Credential
	FetchOnly bool
	// TransferAddress is where a guard can copy the restored database.
	TransferAddress string
}

const restoreVariable = "TRIPOD_TEST_WAL_RESTORE"

// A recovery needs its own process, because the guard's supervisor reaps every child.
func init() {
	if request := os.Getenv(restoreVariable); request != "" {
		if err := restoreInThisProcess(request); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
}

func restoreInThisProcess(text string) error {
	var r restoreRequest
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	store, err := bucket.Open(r.Store, r.Config.Description.ID, r.Config.Key)
	if err != nil {
		return err
	}
	store.AsOf = r.AsOf
	driver, report := walarchive.New(r.Place), func(p archive.Progress) { fmt.Println("progress", p.Step, p.Done, p.Total) }
	if err := driver.Fetch(ctx, store, r.Target, report); err != nil || r.FetchOnly {
		return err
	}
	at := guard.Place{Programs: r.Programs, Secrets: r.Place.Secrets, Port: r.Place.Port, User: r.User}
	if at.Volume, err = volume.Open(r.Place.Volume); err != nil {
		return err
	}
	if at.Processes, err = process.NewSupervisor(); err != nil {
		return err
	}
	go at.Processes.Run(context.Background())
	server := &archiver.RestoreServer{Driver: driver, Place: at, Address: r.TransferAddress, Dataset: dataset.GetName(), UID: restoreUID, Progress: report,
		Ready: func(lastCommit time.Time) { fmt.Println("ready", lastCommit.Format(time.RFC3339Nano)) }}
	return server.Run(ctx)
}

// restoredDatabase is a center of the fleet without an agent, so that the fleet's clients can query it.
type restoredDatabase struct {
	*fleet
	request    restoreRequest
	process    *exec.Cmd
	lastCommit time.Time
	// progress has the last report of each step.
	progress map[string]string
}

const restoredName = "restored"

// serverPrograms returns the directory of the PostgreSQL that the guards run.
func (a *walArchive) serverPrograms() string {
	postmaster, _ := os.ReadFile(a.volume("north-1", "data/postmaster.opts"))
	return filepath.Dir(strings.Fields(string(postmaster))[0])
}

func (a *walArchive) prepareRestore(store bucket.Bucket, target archive.Target, asRoot bool) *restoredDatabase {
	a.t.Helper()
	directory, err := os.MkdirTemp(a.dir, "restore-")
	must(a.t, err)
	c := &center{dir: directory, address: freeport.Addresses(a.t, 1)[0]}
	r := &restoredDatabase{fleet: &fleet{t: a.t, centers: map[string]*center{restoredName: c}}, progress: map[string]string{},
		request: restoreRequest{Place: a.place(directory, c.address), Config: a.config, Store: store.Store, AsOf: store.AsOf, Target: target,
			TransferAddress: freeport.Addresses(a.t, 1)[0]}}
	r.request.Programs = a.serverPrograms()
	postgres, err := user.Lookup("postgres")
	must(a.t, err)
	c.uid, _ = strconv.Atoi(postgres.Uid)
	succeeds(a.t, exec.Command("install", "-d", "-o", postgres.Uid, directory, r.request.Place.Volume, r.request.Place.Scratch))
	if asRoot {
		r.request.User = &syscall.Credential{Uid: uint32(c.uid), Gid: uint32(c.uid)}
	}
	a.t.Cleanup(r.stop)
	return r
}

// start returns when the database is ready, or the process has ended.
func (r *restoredDatabase) start() error {
	request, err := json.Marshal(r.request)
	must(r.t, err)
	var log strings.Builder
	r.process = exec.Command("/proc/self/exe")
	r.process.Dir, r.process.Env, r.process.Stderr = "/", append(os.Environ(), restoreVariable+"="+string(request)), &log
	if uid := uint32(r.centers[restoredName].uid); r.request.User == nil {
		r.process.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	}
	output, err := r.process.StdoutPipe()
	must(r.t, err)
	must(r.t, r.process.Start())
	for lines := bufio.NewScanner(output); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if words[0] == "ready" {
			r.lastCommit, err = time.Parse(time.RFC3339Nano, words[1])
			return err
		}
		r.progress[words[1]] = strings.Join(words[2:], " ")
	}
	err, r.process = r.process.Wait(), nil
	if err != nil {
		return fmt.Errorf("%w: %s", err, &log)
	}
	return nil
}

func (r *restoredDatabase) stop() {
	if r.process != nil {
		_ = r.process.Process.Signal(syscall.SIGTERM)
		_ = r.process.Wait()
		r.process = nil
	}
}

func (r *restoredDatabase) remove() {
	r.stop()
	must(r.t, os.RemoveAll(r.centers[restoredName].dir))
}

// restoresJournal restores a time, and compares the rows with what the clients had been told by then.
func (a *walArchive) restoresJournal(store bucket.Bucket, t time.Time) {
	a.t.Helper()
	r := a.prepareRestore(store, archive.Target{Time: t}, false)
	must(a.t, r.start())
	a.compareWithJournal(r, t)
	r.remove()
}

func (a *walArchive) compareWithJournal(r *restoredDatabase, t time.Time) {
	a.t.Helper()
	rows := r.present(restoredName)
	for id, entry := range a.journal {
		_, present := slices.BinarySearch(rows, id)
		forbidden := entry.discarded || entry.sent.After(t)
		required := !forbidden && !entry.acknowledged.IsZero() && !entry.acknowledged.After(t)
		if present && forbidden || !present && required {
			a.t.Fatalf("in the restore to %v, row %d has the presence %t, but the journal says %+v", t, id, present, entry)
		}
	}
	if r.lastCommit.After(t) || r.lastCommit.IsZero() {
		a.t.Errorf("the restore to %v reports its last commit at %v", t, r.lastCommit)
	}
}

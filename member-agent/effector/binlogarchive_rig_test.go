package effector_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/failover/guard/mariadb"
	"tripod.dev/tripod/failover/guard/mysql"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/s3store"
)

// binlogArchive is a fleet of MariaDB or MySQL servers with S3 stores.
type binlogArchive struct {
	*mariadbs
	config  archive.Config
	servers []*s3store.Server
	stores  []bucket.Bucket
	drivers map[string]archiver.Driver
}

func newBinlogDriver(driver string, at archiver.Place) archiver.Driver {
	if driver == server.Name {
		return mariadb.NewArchiveDriver(at)
	}
	return mysql.NewArchiveDriver(at)
}

func newBinlogArchive(f *mariadbs, stores ...string) *binlogArchive {
	key, err := archive.NewKey()
	must(f.t, err)
	id := archive.ID{Namespace: "pay", Dataset: "ledger-db", UID: "1"}
	a := &binlogArchive{mariadbs: f, drivers: map[string]archiver.Driver{}, config: archive.Config{
		Description: archive.Description{ID: id, Driver: f.driver}, Key: key, Window: time.Hour, MaxLag: 3 * time.Second, LogBudget: 1 << 30}}
	for _, name := range stores {
		s := s3store.Start(f.t, name, name == "locked")
		store, err := bucket.Open(s.Store, id, key)
		must(f.t, err)
		a.servers, a.stores, a.config.Stores = append(a.servers, s), append(a.stores, store), append(a.config.Stores, s.Store)
	}
	for name := range f.centers {
		a.restartDriver(name)
	}
	return a
}

func (a *binlogArchive) restartDriver(name string) {
	a.drivers[name] = newBinlogDriver(a.driver, archiver.Place{Volume: a.volume(name), Programs: a.programs})
}

func (a *binlogArchive) startSidecar(name string) (stop func()) {
	return a.startArchiveCommand(name, a.config, "--driver", a.driver, "--programs", a.programs)
}

// ship archives to a store until an attempt succeeds, and returns the time up to which the store has every commit.
func (a *binlogArchive) ship(name string, store int) time.Time {
	a.t.Helper()
	var shipment archive.Shipment
	var err error
	defer func() { must(a.t, err) }()
	wait(a.t, time.Minute, "a shipment of "+name, func() bool {
		must(a.t, a.drivers[name].Retain(a.t.Context(), a.config))
		shipment, err = a.drivers[name].Ship(a.t.Context(), a.config, a.stores[store])
		return err == nil
	})
	if shipment.Primary != (name == a.primary) || shipment.BudgetExceeded {
		a.t.Fatalf("%s reports %+v, and the primary is %s", name, shipment, a.primary)
	}
	return shipment.ArchivedThrough
}

func (a *binlogArchive) backUp(store int) {
	a.t.Helper()
	must(a.t, a.drivers[a.primary].Backup(a.t.Context(), a.config, a.stores[store]))
}

// catalog uses a driver without a cache or a volume.
func (a *binlogArchive) catalog(store bucket.Bucket) archive.Catalog {
	a.t.Helper()
	catalog, err := newBinlogDriver(a.driver, archiver.Place{}).List(a.t.Context(), store)
	must(a.t, err)
	return catalog
}

func (a *binlogArchive) awaitRestorable(store bucket.Bucket, at time.Time) {
	a.t.Helper()
	lister := newBinlogDriver(a.driver, archiver.Place{})
	wait(a.t, 3*time.Minute, "an interval reaches "+at.String(), func() bool {
		<-time.After(200 * time.Millisecond)
		catalog, _ := lister.List(a.t.Context(), store)
		return !catalog.NeedsBackup() && !catalog.Intervals[len(catalog.Intervals)-1].To.Before(at)
	})
}

// transaction returns the only commit whose summary has the text.
func (a *binlogArchive) transaction(store bucket.Bucket, text string) archive.Transaction {
	a.t.Helper()
	found := a.transactions(store, text)
	if len(found) != 1 {
		a.t.Fatalf("the commits with %q are %v", text, found)
	}
	return found[0]
}

func (a *binlogArchive) transactions(store bucket.Bucket, text string) (found []archive.Transaction) {
	a.t.Helper()
	must(a.t, newBinlogDriver(a.driver, archiver.Place{}).Transactions(a.t.Context(), store, time.Time{}, time.Now(), func(t archive.Transaction) {
		if strings.Contains(t.Summary, text) {
			found = append(found, t)
		}
	}))
	return found
}

// binlogRestore is the input of a process that calls Fetch and Recover. Recover needs a process of its own, because it reaps all children.
type binlogRestore struct {
	Driver string
	Place  archiver.Place
	Bucket bucket.Bucket
	Target archive.Target
	// AsRoot runs the restore as root, and the database as nobody. Otherwise both have a UID without a name.
	AsRoot bool
}

const binlogRestoreVariable = "TRIPOD_TEST_BINLOG_RESTORE"

func init() {
	var job binlogRestore
	if json.Unmarshal([]byte(os.Getenv(binlogRestoreVariable)), &job) == nil {
		ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		fmt.Println("failed:", job.run(ctx))
		os.Exit(1)
	}
}

func (job binlogRestore) run(ctx context.Context) error {
	at := guard.Place{Port: job.Place.Port, Cluster: "restore", User: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if !job.AsRoot {
		at.User = nil
		passwd := job.Place.Volume + ".passwd"
		if err := errors.Join(os.WriteFile(passwd, nil, 0o666), os.Chmod(passwd, 0o666), syscall.Mount(passwd, "/etc/passwd", "", syscall.MS_BIND, ""),
			os.Chown(job.Place.Volume, arbitraryUID, 0), syscall.Setuid(arbitraryUID)); err != nil {
			return err
		}
	}
	store, err := bucket.Open(job.Bucket.Store, job.Bucket.ID, job.Bucket.Key)
	store.AsOf = job.Bucket.AsOf
	driver := newBinlogDriver(job.Driver, job.Place)
	report := func(p archive.Progress) { fmt.Println(p.Step, p.Done > 0 && p.Done < p.Total) }
	if err := errors.Join(err, driver.Fetch(ctx, store, job.Target, report)); err != nil {
		return err
	}
	var volumeErr error
	at.Volume, volumeErr = volume.Open(job.Place.Volume)
	if at.Processes, err = process.NewSupervisor(); err != nil || volumeErr != nil {
		return errors.Join(err, volumeErr)
	}
	go at.Processes.Run(context.WithoutCancel(ctx))
	return driver.Recover(ctx, at, report, func(time.Time) { fmt.Println("ready") })
}

// restoredServer is a restore that can be started several times.
type restoredServer struct {
	t   *testing.T
	job binlogRestore
	// client logs in over TCP with the application's password.
	client *server.Client
	// stop kills the restore, and terminate stops it in order.
	stop, terminate func()
	// transferAddress is where a guard can copy a restore that runs with the commands.
	transferAddress string
}

func (a *binlogArchive) newRestore(store bucket.Bucket, target archive.Target) *restoredServer {
	directory, err := os.MkdirTemp(a.dir, "restore-")
	must(a.t, errors.Join(err, os.Chmod(directory, 0o755)))
	address := freeport.Addresses(a.t, 1)[0]
	_, port, _ := net.SplitHostPort(address)
	r := &restoredServer{t: a.t, stop: func() {}, job: binlogRestore{Driver: a.driver, Bucket: store, Target: target, Place: archiver.Place{Volume: directory, Programs: a.programs}},
		client: a.open(server.Login{Address: address, User: passwords["client-user"], Password: passwords["client-password"], Logged: true})}
	r.job.Place.Port, _ = strconv.Atoi(port)
	a.t.Cleanup(r.remove)
	return r
}

func (a *binlogArchive) restore(store bucket.Bucket, target archive.Target) *restoredServer {
	a.t.Helper()
	r := a.newRestore(store, target)
	must(a.t, r.runUntil("ready"))
	return r
}

// restoreWithCommands runs the two containers of a restore's pod.
func (a *binlogArchive) restoreWithCommands(store bucket.Bucket, target archive.Target) *restoredServer {
	r := a.newRestore(store, target)
	pod := restorePod{directory: r.job.Place.Volume, port: r.job.Place.Port, fetchPrograms: a.programs, servePrograms: a.programs}
	r.transferAddress, r.stop = a.runRestorePod(pod, store, target)
	r.job.Place.Volume = pod.data()
	return r
}

// runUntil kills an earlier process of the restore, and starts another. It returns when that prints the line.
func (r *restoredServer) runUntil(line string) error {
	r.stop()
	job, err := json.Marshal(r.job)
	self, selfErr := os.Executable()
	child, log := exec.Command("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", self), &strings.Builder{}
	child.Env, child.Stderr = append(os.Environ(), binlogRestoreVariable+"="+string(job)), log
	output, pipeErr := child.StdoutPipe()
	must(r.t, errors.Join(err, selfErr, pipeErr, child.Start()))
	r.stop, r.terminate = func() { signalNamespace(child, syscall.SIGKILL) }, func() { signalNamespace(child, syscall.SIGTERM) }
	defer time.AfterFunc(5*time.Minute, func() { output.Close() }).Stop()
	lines := bufio.NewReader(output)
	for {
		got, err := lines.ReadString('\n')
		if got == line+"\n" {
			return nil
		}
		if err != nil || strings.HasPrefix(got, "failed:") || got == "ready\n" {
			r.stop()
			rest, _ := io.ReadAll(io.LimitReader(lines, int64(lines.Buffered())))
			return fmt.Errorf("the restore to %v printed %s%s\n%s", r.job.Target, got, rest, log)
		}
	}
}

func (r *restoredServer) remove() {
	r.stop()
	os.RemoveAll(r.job.Place.Volume)
}

func (r *restoredServer) ids() (ids []int) {
	r.t.Helper()
	rows, err := r.client.Rows(r.t.Context(), "SELECT id FROM ledger.transfer ORDER BY id")
	must(r.t, err)
	for _, row := range rows {
		ids = append(ids, int(row.Int("id")))
	}
	return ids
}

func (r *restoredServer) requireTransfers(want []int) *restoredServer {
	r.t.Helper()
	if got := r.ids(); !slices.Equal(got, want) {
		r.t.Fatalf("the restore to %v has the transfers %v, want %v", r.job.Target, got, want)
	}
	return r
}

// admin runs a query as a person in the restored database's container does.
func (r *restoredServer) admin(query string) string {
	r.t.Helper()
	out, err := exec.Command(filepath.Join(r.job.Place.Programs, "bin", r.job.Driver), "--defaults-file="+filepath.Join(r.job.Place.Volume, "run", "admin.cnf"),
		"--batch", "--skip-column-names", "--execute", query).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v: %s", query, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (a *binlogArchive) current() []int {
	a.t.Helper()
	ids, err := a.shown(a.primary)
	must(a.t, err)
	return ids
}

// withoutStandby is form for a fleet of one center.
func (f *mariadbs) withoutStandby() *mariadbs {
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	must(f.t, f.client("north-1").Exec(f.t.Context(), "CREATE TABLE ledger.transfer (id int PRIMARY KEY)"))
	return f
}

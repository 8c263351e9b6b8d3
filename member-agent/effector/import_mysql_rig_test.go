package effector_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	mysqlimport "tripod.dev/tripod/internal/imports/mysql"
	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/podexectest"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/mysql/server"
)

var mysqlSourcePrograms = flag.String("mysql-source-programs", "", "like -mysql-programs, for the source of an import; the default is the same MySQL")

const importPassword = `hunter2 '\"$x;%s`

// mysqlImportRig imports from an unguarded MySQL, with an account that has no administrative privilege, into a guarded pair.
type mysqlImportRig struct {
	mysqlimport.Importer
	t         *testing.T
	source    takeoverRig
	container *originalContainer
	target    *mariadbs
	from      mysqlimport.Address
	// onOutput maps the beginning of a line of output to a function that runs once.
	onOutput map[string]func()
	// killer, if set, sees every request and script.
	killer atomic.Pointer[commandKiller]
}

func newMySQLImportRig(t *testing.T) *mysqlImportRig {
	r := &mysqlImportRig{t: t, onOutput: map[string]func(){}, source: newTakeoverRig(t, "mysql",
		imageLayout{"official", "data", "gtid-mode=ON\nenforce-gtid-consistency=ON\ninnodb-buffer-pool-size=32M\nlog-bin-trust-function-creators"})}
	r.source.programs = cmp.Or(*mysqlSourcePrograms, *mysqlPrograms)
	r.source.centers["north-1"].env = []string{"TZ=UTC"} // an import requires the Dataset's time zone
	r.container = r.source.startOriginal("north-1")
	r.target = newSemisyncFleet(t, "mysql", *mysqlPrograms, []string{"north-1", "north-2"}).form()
	r.onTarget("DROP TABLE ledger.transfer")
	must(t, r.container.root.Exec(t.Context(), "CREATE USER importer IDENTIFIED BY ?", importPassword))
	r.onSource("GRANT REPLICATION SLAVE, REPLICATION CLIENT, PROCESS, SHOW_ROUTINE ON *.* TO importer",
		"GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES, ALTER ON ledger.* TO importer", "CREATE TABLE ledger.transfer (id int PRIMARY KEY)")
	password := filepath.Join(t.TempDir(), workflow.PasswordKey)
	must(t, os.WriteFile(password, []byte(importPassword), 0o600))
	var err error
	r.from, err = mysqlimport.ParseAddress("mysql://importer@" + r.source.centers["north-1"].address + "/ledger")
	must(t, err)
	r.Importer = mysqlimport.Importer{Out: r, Primary: func(context.Context) (podexec.Pod, error) {
		return podexec.Pod{Volume: r.target.volume(r.target.primary), Programs: *mysqlPrograms, PasswordFile: password, Exec: r.exec}, nil
	}}
	return r
}

func (r *mysqlImportRig) Write(line []byte) (int, error) {
	r.requireNoPassword(string(line))
	for prefix, hook := range r.onOutput {
		if strings.HasPrefix(string(line), prefix) {
			delete(r.onOutput, prefix)
			hook()
		}
	}
	return r.t.Output().Write(line)
}

func (r *mysqlImportRig) requireNoPassword(text string) {
	if strings.Contains(text, "hunter2") {
		r.t.Errorf("the password appears in %q", text)
	}
}

func (r *mysqlImportRig) onSource(statements ...string) {
	r.t.Helper()
	must(r.t, r.container.root.All(r.t.Context(), statements...))
}

func (r *mysqlImportRig) onTarget(statements ...string) {
	r.t.Helper()
	root := r.target.root(r.target.primary)
	defer root.Close()
	must(r.t, root.All(r.t.Context(), statements...))
}

func (r *mysqlImportRig) start() error {
	return r.Start(r.t.Context(), mysqlimport.StartOptions{From: r.from})
}

func (r *mysqlImportRig) abort() error {
	return r.Abort(r.t.Context(), r.from.Database, workflow.AbortOptions{})
}

func (r *mysqlImportRig) cutover() error {
	return r.cutoverWith(workflow.CutoverOptions{RecoveryTimeout: time.Minute})
}

func (r *mysqlImportRig) cutoverWith(options workflow.CutoverOptions) error {
	options.MaxPause = cmp.Or(options.MaxPause, time.Minute)
	return r.Cutover(r.t.Context(), r.from.Database, options)
}

// problems returns the problems of the status as an error.
func (r *mysqlImportRig) problems() error {
	status, err := r.Status(r.t.Context(), r.from.Database)
	return cmp.Or(err, workflow.Refusal("status", status.Problems))
}

func (r *mysqlImportRig) fails(err error, texts ...string) {
	r.t.Helper()
	r.requireNoPassword(fmt.Sprint(err))
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			r.t.Fatalf("got %v, want an error with %q", err, text)
		}
	}
}

// load has four clients write to the source, and retry after errors. The target's ledger records the acknowledged transfers.
func (r *mysqlImportRig) load() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var clients sync.WaitGroup
	client, before := r.source.client("north-1"), len(r.target.acknowledged())
	pace := time.Tick(20 * time.Millisecond)
	for range 4 {
		clients.Go(func() {
			for ; ctx.Err() == nil; <-pace {
				_ = r.target.transfer(ctx, client, "")
			}
		})
	}
	stop = func() { cancel(); clients.Wait(); client.Close() }
	r.t.Cleanup(stop)
	wait(r.t, time.Minute, "the source acknowledges transfers", func() bool { return len(r.target.acknowledged()) > before+20 })
	return stop
}

// writable names the sides that acknowledge a transfer of the application. The target comes first, because it never closes again.
func (r *mysqlImportRig) writable() (sides string) {
	for i, client := range []*server.Client{r.target.client(r.target.primary), r.source.client("north-1")} {
		if r.target.transfer(r.t.Context(), client, "") == nil {
			sides += []string{"target", "source"}[i]
		}
		client.Close()
	}
	return sides
}

func (r *mysqlImportRig) requireWritable(want string) {
	r.t.Helper()
	if got := r.writable(); got != want {
		r.t.Fatalf("the writable sides are %q, want %q", got, want)
	}
}

// finish cuts over, and checks that the primary and the replicas have every acknowledged transfer.
func (r *mysqlImportRig) finish(replicas ...string) {
	r.t.Helper()
	must(r.t, r.cutover())
	r.requireWritable("target")
	r.target.agree(r.target.primary, replicas...)
	must(r.t, r.problems())
	r.target.awaitValue(r.target.primary, "SELECT count(*) FROM performance_schema.replication_connection_configuration", "0")
	for _, name := range replicas {
		r.target.waitState(name, "Streaming")
		r.target.awaitValue(name, "SELECT options FROM information_schema.SCHEMATA_EXTENSIONS WHERE schema_name = 'ledger'", "")
	}
	r.requireNoPassword(r.target.guardLog(r.target.primary))
	r.t.Logf("all %d acknowledged transfers are present", len(r.target.acknowledged()))
}

// mysqlChanges matches the requests and the scripts that change a server or lock its tables.
var mysqlChanges = regexp.MustCompile(`(?m)^(CREATE|ALTER|DROP|REPLACE|DELETE|LOCK|UNLOCK|CHANGE|STOP|START REPLICA) |--single-transaction`)

// commandKiller disconnects a command from the pod while one of its changes is in flight. The processes in the pod keep running.
type commandKiller struct {
	changesLeft atomic.Int64
	killed      chan struct{}
}

func (k *commandKiller) observe(request string) {
	if mysqlChanges.MatchString(request) && k.changesLeft.Add(-1) == 0 {
		close(k.killed)
	}
}

// observedInput ends after the request at which the command is killed.
type observedInput struct {
	io.Reader
	killer *commandKiller
}

func (in observedInput) Read(data []byte) (int, error) {
	n, err := in.Reader.Read(data)
	if in.killer.changesLeft.Load() <= 0 {
		return 0, io.EOF
	}
	in.killer.observe(string(data[:n]))
	return n, err
}

func (r *mysqlImportRig) exec(ctx context.Context, command []string, stdin io.Reader, stdout, stderr io.Writer) error {
	k := r.killer.Load()
	if k == nil {
		return podexectest.Exec(ctx, command, stdin, stdout, stderr)
	}
	if k.changesLeft.Load() <= 0 {
		return io.ErrClosedPipe
	}
	k.observe(strings.Join(command[3:], " "))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-k.killed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return podexectest.Exec(ctx, command, observedInput{stdin, k}, stdout, stderr)
}

// killAt runs a command that is killed at its nth change. It returns false if the command finished first.
func (r *mysqlImportRig) killAt(n int, command func() error) bool {
	r.t.Helper()
	k := &commandKiller{killed: make(chan struct{})}
	k.changesLeft.Store(int64(n))
	r.killer.Store(k)
	defer r.killer.Store(nil)
	err := command()
	killed := k.changesLeft.Load() <= 0
	if !killed {
		must(r.t, err)
	}
	return killed
}

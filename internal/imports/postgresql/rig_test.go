package postgresql

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/podexectest"
	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

var (
	thorough       = flag.Bool("thorough", false, "run the slow tests of `make test-import`")
	sourceBinaries = flag.String("source-binaries", "", "`directory` of the source's PostgreSQL, if it differs from the target's")
)

const sourcePassword = `hunter2 it's \ $x`

var generous = workflow.CutoverOptions{MaxPause: 5 * time.Minute, RecoveryTimeout: 5 * time.Minute}

// rig has two real servers. As on a managed service, the role importer is not a superuser.
type rig struct {
	Importer
	t              *testing.T
	source, target *celltest.Server
	options        StartOptions

	mu sync.Mutex
	// transcript has all arguments, input and output of the pod's commands.
	transcript strings.Builder
	// onRequest runs before psql receives a request. disconnect ends the command's sessions, but the request still runs.
	onRequest func(request string, disconnect func())
}

func thoroughRig(t *testing.T) *rig {
	if !*thorough {
		t.Skip("`make test-import` runs it")
	}
	return newRig(t)
}

func newRig(t *testing.T) *rig {
	if _, err := os.Stat(celltest.Binary("postgres")); err != nil || testing.Short() {
		t.Skip("the test requires PostgreSQL")
	}
	r := &rig{t: t, target: celltest.Start(t, "logging_collector = on", "log_filename = 'server.log'", "log_statement = all")}
	programs := filepath.Dir(celltest.Binary("psql"))
	t.Setenv("POSTGRESQL_PROGRAMS", cmp.Or(*sourceBinaries, programs))
	r.source = celltest.Start(t, "password_encryption = 'scram-sha-256'")
	r.must(os.WriteFile(r.source.Path("data/pg_hba.conf"),
		[]byte("local all all trust\nhost all app 127.0.0.1/32 trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n"), 0o600))
	r.admin(r.source, "SELECT pg_reload_conf(); CREATE ROLE auditor; "+
		"CREATE ROLE importer LOGIN REPLICATION IN ROLE app, pg_signal_backend, pg_read_all_stats PASSWORD "+sqlquote.PostgresLiteral(sourcePassword))
	t.Setenv("POSTGRESQL_PROGRAMS", programs)
	r.source.Exec("CREATE TABLE orders (id bigserial PRIMARY KEY, note text)")
	r.admin(r.target, "ALTER ROLE app PASSWORD 'app'")
	r.must(os.WriteFile(r.target.Path(workflow.PasswordKey), []byte(sourcePassword+"\n"), 0o600))
	var err error
	r.options.From, err = ParseAddress("postgresql://importer@" + r.source.Address() + "/app")
	r.must(err)
	r.Importer = Importer{Out: t.Output(), Primary: func(ctx context.Context) (podexec.Pod, error) {
		return podexec.Pod{Volume: r.target.Path(""), Programs: programs, PasswordFile: r.target.Path(workflow.PasswordKey), Exec: r.newExec()}, ctx.Err()
	}}
	return r
}

type writerFunc func(text string) error

func (f writerFunc) Write(p []byte) (int, error) { return len(p), f(string(p)) }

func (r *rig) newExec() func(context.Context, []string, io.Reader, io.Writer, io.Writer) error {
	link, disconnect := context.WithCancel(r.t.Context())
	r.t.Cleanup(disconnect)
	record := writerFunc(func(text string) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.transcript.WriteString(text)
		return link.Err()
	})
	requests := writerFunc(func(text string) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.onRequest != nil {
			r.onRequest(text, disconnect)
		}
		return nil
	})
	return func(ctx context.Context, command []string, stdin io.Reader, stdout, stderr io.Writer) error {
		if err := record(strings.Join(command, " ")); err != nil {
			return err
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(link, cancel)()
		delivered, input := io.Pipe()
		go func() {
			io.Copy(io.MultiWriter(record, requests, input), stdin)
			input.Close()
		}()
		return podexectest.Exec(ctx, command, delivered, io.MultiWriter(record, stdout), io.MultiWriter(record, stderr))
	}
}

func (r *rig) intercept(onRequest func(request string, disconnect func())) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.onRequest = onRequest
}

// before runs an action once, before the first request that contains the text.
func (r *rig) before(text string, action func(disconnect func())) {
	r.intercept(func(request string, disconnect func()) {
		if strings.Contains(request, text) {
			r.onRequest = nil
			action(disconnect)
		}
	})
}

func (r *rig) start() error   { return r.Start(r.t.Context(), r.options) }
func (r *rig) cutover() error { return r.Cutover(r.t.Context(), "app", generous) }
func (r *rig) abort() error   { return r.Abort(r.t.Context(), "app", workflow.AbortOptions{}) }

func (r *rig) status() workflow.Status {
	r.t.Helper()
	status, err := r.Status(r.t.Context(), "app")
	r.must(err)
	return status
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) fails(err error, texts ...string) {
	r.t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			r.t.Fatalf("got %v, want an error with %q", err, text)
		}
	}
}

func (r *rig) equal(what, got, want string) {
	r.t.Helper()
	if got != want {
		r.t.Fatalf("%s: got %q, want %q", what, got, want)
	}
}

// hold runs statements, and returns the open connection and the last statement's first value.
func (r *rig) hold(dsn, statements string) (conn *pgx.Conn, value string) {
	r.t.Helper()
	conn, err := pgx.Connect(r.t.Context(), dsn)
	r.must(err)
	results, err := conn.PgConn().Exec(r.t.Context(), statements).ReadAll()
	r.must(err)
	if rows := results[len(results)-1].Rows; len(rows) > 0 {
		value = string(rows[0][0])
	}
	return conn, value
}

func (r *rig) query(dsn, statements string) string {
	r.t.Helper()
	conn, value := r.hold(dsn, statements)
	conn.Close(r.t.Context())
	return value
}

func (r *rig) admin(server *celltest.Server, statements string) string {
	r.t.Helper()
	return r.query(server.SuperuserDSN()+" dbname=postgres", statements)
}

// openDatabases names the servers that let the application in.
func (r *rig) openDatabases() (names string) {
	const open = " FROM pg_database WHERE datname = 'app' AND datallowconn AND datconnlimit <> 0"
	return r.admin(r.target, "SELECT 'target'"+open) + r.admin(r.source, "SELECT 'source'"+open)
}

func (r *rig) hasNoReplication() {
	r.t.Helper()
	r.equal("slots", r.admin(r.source, "SELECT slot_name FROM pg_replication_slots"), "")
	r.equal("subscriptions", r.admin(r.target, "SELECT subname FROM pg_subscription"), "")
}

// write starts clients that insert into the source and reconnect after errors. The returned function stops them, and
// checks that the target has every acknowledged row and an unused sequence value.
func (r *rig) write() (check func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var clients sync.WaitGroup
	r.t.Cleanup(clients.Wait)
	var acknowledged [2][]string
	for i := range acknowledged {
		clients.Go(func() {
			workflow.Poll(ctx, 50*time.Millisecond, "", func() (bool, error) {
				if conn, err := pgx.Connect(ctx, r.source.DSN()); err == nil {
					defer conn.Close(ctx)
					workflow.Poll(ctx, 5*time.Millisecond, "", func() (_ bool, err error) {
						var id string
						if err = conn.QueryRow(ctx, "INSERT INTO orders DEFAULT VALUES RETURNING id::text").Scan(&id); err == nil {
							acknowledged[i] = append(acknowledged[i], id)
						}
						return false, err
					})
				}
				return false, nil
			})
		})
	}
	return func() {
		r.t.Helper()
		cancel()
		clients.Wait()
		r.equal("open databases", r.openDatabases(), "target")
		r.equal("some writes, lost writes, unused sequence value", r.query(r.target.DSN(), fmt.Sprintf(
			`SELECT concat_ws(' ', count(*) > 0, count(*) - count(id), nextval('orders_id_seq') > max(id)) FROM unnest(%s) a LEFT JOIN orders ON id = a::bigint`,
			psql.Array(append(acknowledged[0], acknowledged[1]...)))), "t 0 t")
		r.hasNoReplication()
	}
}

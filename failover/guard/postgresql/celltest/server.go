// Package celltest runs a PostgreSQL server that answers cell commands as a guard's does. It is for Tripod's own tests, and
// makes no compatibility promise.
package celltest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/guard/postgresql/internal/cell"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/freeport"
)

// Database is the name of the application's database, and of the role that owns it.
const Database = "app"

// GuardConfig is the configuration file with which a guard starts PostgreSQL, as an argument of Run.
const GuardConfig = "tripod/postgresql.conf"

const timeout = time.Minute

// Server is a primary without replicas. The first Sync installs the ownership check.
type Server struct {
	t       testing.TB
	dir     string
	port    int
	user    *syscall.Credential
	service *cell.Service
	log     *cell.ServerLog
	process *exec.Cmd
	ca      string
}

// Binary returns the path of a binary of PostgreSQL 15, or of the version in the directory $POSTGRESQL_PROGRAMS.
func Binary(name string) string {
	return filepath.Join(cmp.Or(os.Getenv("POSTGRESQL_PROGRAMS"), "/usr/lib/postgresql/15/bin"), name)
}

// Start runs a server until the test ends. The settings are lines of postgresql.conf.
func Start(t testing.TB, settings ...string) *Server {
	t.Helper()
	s := newServer(t, settings)
	if out, err := s.command("initdb", "--username=postgres", "--no-sync", "--encoding=UTF8", "--locale=C").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v: %s", err, out)
	}
	s.must(s.writeFile(s.Path("data/pg_hba.conf"),
		[]byte("local all,replication all trust\nhost all +app 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n")))
	s.certify()
	s.Run(GuardConfig)
	s.exec(s.SuperuserDSN()+" dbname=postgres", "CREATE ROLE tripod_monitor", "CREATE ROLE app LOGIN", "CREATE DATABASE app OWNER app")
	return s
}

// newServer prepares everything but the data directory.
func newServer(t testing.TB, settings []string) *Server {
	s := &Server{t: t, log: &cell.ServerLog{}}
	ports, err := freeport.Find(1)
	s.must(err)
	s.port = ports[0]
	s.dir, err = os.MkdirTemp("", "tripod-cell-")
	s.must(err)
	t.Cleanup(func() { s.must(os.RemoveAll(s.dir)) })
	if os.Geteuid() == 0 {
		account, err := user.Lookup("postgres")
		s.must(err)
		uid, err := strconv.Atoi(account.Uid)
		s.must(err)
		s.user = &syscall.Credential{Uid: uint32(uid), Gid: uint32(uid)}
		s.must(os.Chown(s.dir, uid, uid))
	}
	s.must(os.Mkdir(s.Path("tripod"), 0o711))
	s.must(s.writeFile(s.Path(GuardConfig), []byte(strings.Join(append([]string{
		"fsync = off", "wal_level = logical", "wal_retrieve_retry_interval = 50ms", "max_prepared_transactions = 4", "log_line_prefix = '%m [%p] %a '",
		"ssl = on", "ssl_cert_file = 'tls.pem'", "ssl_key_file = 'tls.pem'",
	}, settings...), "\n"))))
	s.service = cell.New(cell.Config{SocketDirectory: s.dir, Port: s.port, Passfile: s.Path("passfile"),
		WriteFile: s.writeFile, FreeBytes: func() int64 { return 1 << 40 }, RunTool: runTool, Log: s.log})
	t.Cleanup(s.service.Close)
	return s
}

// Reset replaces the database with an empty one.
func (s *Server) Reset() {
	s.service.Close()
	s.exec(s.SuperuserDSN()+" dbname=postgres", "DROP DATABASE app WITH (FORCE)", "CREATE DATABASE app OWNER app")
}

// Path returns the path of a file on the server's volume. The data directory is "data".
func (s *Server) Path(name string) string { return filepath.Join(s.dir, name) }

// Stop shuts the server down cleanly.
func (s *Server) Stop() {
	s.service.Close()
	s.must(s.process.Process.Signal(syscall.SIGINT))
	s.must(s.process.Wait())
}

// Run starts the stopped server with a configuration file on its volume.
func (s *Server) Run(config string) {
	log := &serverLog{lines: s.log}
	server := s.command("postgres", "-h", "127.0.0.1", "-p", strconv.Itoa(s.port), "-k", s.dir, "--config-file="+s.Path(config))
	server.Stderr, s.process = log, server
	s.must(server.Start())
	s.t.Cleanup(func() {
		if server.ProcessState != nil {
			return
		}
		s.must(server.Process.Signal(syscall.SIGQUIT))
		if err := server.Wait(); s.t.Failed() {
			s.t.Logf("end of the log of %s (exit: %v):\n%s", s.Address(), err, log.end)
		}
	})
	retry := time.NewTicker(10 * time.Millisecond)
	defer retry.Stop()
	for began := time.Now(); ; <-retry.C {
		conn, err := pgx.Connect(s.t.Context(), s.SuperuserDSN()+" dbname=postgres")
		if err == nil || time.Since(began) > timeout {
			s.must(err)
			s.must(conn.Close(s.t.Context()))
			return
		}
	}
}

func (s *Server) command(name string, args ...string) *exec.Cmd {
	c := exec.Command(Binary(name), append(args, "-D", "data")...)
	c.Dir, c.Env, c.SysProcAttr = s.dir, []string{"PATH=/usr/bin:/bin"}, &syscall.SysProcAttr{Credential: s.user, Pdeathsig: syscall.SIGQUIT}
	return c
}

// writeFile replaces a file atomically, as a guard does, because sessions may be reading it.
func (s *Server) writeFile(path string, content []byte) error {
	next := path + ".new"
	err := os.WriteFile(next, content, 0o600)
	if err == nil && s.user != nil {
		err = os.Chown(next, int(s.user.Uid), int(s.user.Gid))
	}
	if err != nil {
		return err
	}
	return os.Rename(next, path)
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// In returns the same server for use in a subtest.
func (s *Server) In(t testing.TB) *Server {
	shared := *s
	shared.t = t
	return &shared
}

// Address is the server's HOST:PORT.
func (s *Server) Address() string { return "127.0.0.1:" + strconv.Itoa(s.port) }

// DSN connects as the owner of the database, who is not a superuser.
func (s *Server) DSN() string { return "postgres://app@" + s.Address() + "/app?sslmode=disable" }

// SuperuserDSN connects to the same database as the superuser.
func (s *Server) SuperuserDSN() string {
	return fmt.Sprintf("host=%s port=%d user=postgres dbname=app", s.dir, s.port)
}

// Exec runs statements as the owner of the database.
func (s *Server) Exec(statements ...string) {
	s.t.Helper()
	s.exec(s.DSN(), statements...)
}

func (s *Server) exec(dsn string, statements ...string) {
	s.t.Helper()
	conn, err := pgx.Connect(s.t.Context(), dsn)
	s.must(err)
	defer conn.Close(s.t.Context())
	for _, statement := range statements {
		_, err := conn.Exec(s.t.Context(), statement)
		s.must(err)
	}
}

// RestartGuard discards everything that a guard keeps in memory.
func (s *Server) RestartGuard() { s.service.Close() }

// Try sends a command once. The request's database may be empty.
func (s *Server) Try(request cellcommand.Request) (cellcommand.Response, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	request.Database = cmp.Or(request.Database, Database)
	return s.service.Do(ctx, request)
}

// Do is Try, and fails the test after an error.
func (s *Server) Do(request cellcommand.Request) cellcommand.Response {
	s.t.Helper()
	response, err := s.Try(request)
	if err != nil {
		s.t.Fatalf("%s in cell %s: %v", request.Step, request.Cell, err)
	}
	return response
}

// Await repeats a command while it is pending.
func (s *Server) Await(request cellcommand.Request) cellcommand.Response {
	s.t.Helper()
	for began := time.Now(); ; {
		if response := s.Do(request); response.Outcome != cellcommand.Pending || time.Since(began) > timeout {
			return response
		}
	}
}

// Finish is Await, and fails the test unless the command ends as Done.
func (s *Server) Finish(request cellcommand.Request) cellcommand.Response {
	s.t.Helper()
	response := s.Await(request)
	if response.Outcome != cellcommand.Done {
		s.t.Fatalf("%s in cell %s is %s: %q", request.Step, request.Cell, response.Outcome, response.Problems)
	}
	return response
}

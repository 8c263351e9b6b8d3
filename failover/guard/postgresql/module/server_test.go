package module_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/guard/postgresql/module"
	"tripod.dev/tripod/test/freeport"
)

// programs has PostgreSQL 15's, or those of the version to test.
func programs() string {
	if folder := os.Getenv("POSTGRESQL_PROGRAMS"); folder != "" {
		return folder
	}
	return "/usr/lib/postgresql/15/bin"
}

// server is a primary whose commits wait for one standby.
type server struct {
	t    *testing.T
	dir  string
	port int
	run  *exec.Cmd
	once sync.Once
	// ctx is the test's, or outlives it for what is cleaned up.
	ctx context.Context
}

// start runs a new server, with the module or without.
func start(t *testing.T, protected bool) *server {
	t.Helper()
	dir, err := os.MkdirTemp("", "tripod-module-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	ports, err := freeport.Find(1)
	must(t, err)
	s := &server{t: t, dir: dir, port: ports[0], ctx: t.Context()}
	if u := databaseUser(t); u != nil {
		must(t, os.Chown(dir, int(u.Uid), int(u.Gid)))
	}
	s.form()
	settings := fmt.Sprintf(`listen_addresses = '127.0.0.1'
port = %d
unix_socket_directories = ''
fsync = off
wal_level = logical
max_prepared_transactions = 8
autovacuum_naptime = 1s
`, s.port)
	if protected {
		content, err := module.For(s.major())
		must(t, err)
		path := filepath.Join(dir, "tripod_commits.so")
		must(t, os.WriteFile(path, content, 0o644))
		settings += "shared_preload_libraries = '" + path + "'\n"
	}
	must(t, os.WriteFile(filepath.Join(s.data(), "postgresql.conf"), []byte(settings), 0o644))
	s.run = s.command("postgres", "-D", s.data())
	log, err := os.Create(s.logFile())
	must(t, err)
	defer log.Close()
	s.run.Stdout, s.run.Stderr = log, log
	must(t, s.run.Start())
	t.Cleanup(s.kill)
	wait(t, "the server answers", func() bool {
		conn, err := s.connect("postgres")
		if err == nil {
			conn.Close(t.Context())
		}
		return err == nil
	})
	s.exec("CREATE TABLE transfer (id int PRIMARY KEY)")
	s.exec("CREATE ROLE app LOGIN")
	s.exec("GRANT ALL ON transfer TO app")
	return s
}

var template struct {
	sync.Mutex
	dir string
}

// form copies an empty database, which the first test makes and TestMain removes.
func (s *server) form() {
	s.t.Helper()
	template.Lock()
	defer template.Unlock()
	if template.dir == "" {
		s.tool("initdb", "-D", s.data(), "--username=postgres", "--auth=trust", "--no-sync", "--encoding=UTF8", "--locale=C.UTF-8")
		dir, err := os.MkdirTemp("", "tripod-module-template-")
		must(s.t, err)
		template.dir = dir
		copyTree(s.t, s.data(), dir)
		return
	}
	copyTree(s.t, filepath.Join(template.dir, "data"), s.dir)
}

func copyTree(t *testing.T, folder, into string) {
	t.Helper()
	if out, err := exec.Command("cp", "-a", folder, into).CombinedOutput(); err != nil {
		t.Fatalf("copy %s: %v: %s", folder, err, out)
	}
}

// databaseUser is nil when the test is not root.
func databaseUser(t *testing.T) *syscall.Credential {
	t.Helper()
	if os.Geteuid() != 0 {
		return nil
	}
	u, err := user.Lookup("postgres")
	must(t, err)
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	must(t, err)
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	must(t, err)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

// in is the same server for a part of the test.
func (s *server) in(t *testing.T) *server {
	return &server{t: t, dir: s.dir, port: s.port, run: s.run, ctx: t.Context()}
}

func (s *server) data() string    { return filepath.Join(s.dir, "data") }
func (s *server) logFile() string { return filepath.Join(s.dir, "log") }

func (s *server) log() string {
	b, err := os.ReadFile(s.logFile())
	must(s.t, err)
	return string(b)
}

func (s *server) major() string {
	b, err := os.ReadFile(filepath.Join(s.data(), "PG_VERSION"))
	must(s.t, err)
	return strings.TrimSpace(string(b))
}

// command is one of PostgreSQL's programs, run as the database's user.
func (s *server) command(name string, args ...string) *exec.Cmd {
	c := exec.Command(filepath.Join(programs(), name), args...)
	c.Dir = s.dir
	c.Env = []string{"LC_ALL=C.UTF-8", "PATH=/usr/bin:/bin", "HOME=" + s.dir, "PGHOST=127.0.0.1", "PGPORT=" + strconv.Itoa(s.port),
		"PGUSER=postgres", "PGDATABASE=postgres"}
	c.SysProcAttr = &syscall.SysProcAttr{Credential: databaseUser(s.t), Pdeathsig: syscall.SIGKILL}
	return c
}

func (s *server) tool(name string, args ...string) {
	s.t.Helper()
	if out, err := s.command(name, args...).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v: %s", name, err, out)
	}
}

// kill ends the postmaster alone, at once; its sessions notice.
func (s *server) kill() {
	s.once.Do(func() {
		_ = s.run.Process.Kill()
		_ = s.run.Wait()
	})
	if s.t.Failed() {
		s.t.Logf("log of the server:\n%s", s.log())
	}
}

// waitsFor makes commits wait for a standby of that name, or for none, from now on.
func (s *server) waitsFor(standby string) {
	s.t.Helper()
	s.exec("ALTER SYSTEM SET synchronous_standby_names = '" + standby + "'")
	s.exec("SELECT pg_reload_conf()")
	wait(s.t, "a new session waits for "+standby, func() bool { return s.value("SHOW synchronous_standby_names") == standby })
	// The checkpointer decides whether commits wait at all.
	if standby != "" {
		s.exec("CHECKPOINT")
	}
}

// standby receives and confirms the log until its end is asked for.
func (s *server) standby(name string) (stop func()) {
	s.t.Helper()
	// A folder of its own: pg_receivewal refuses a segment that a killed one has half made.
	folder, err := os.MkdirTemp(s.dir, "received-")
	must(s.t, err)
	must(s.t, os.Chmod(folder, 0o777))
	c := s.command("pg_receivewal", "--synchronous", "-D", folder, "-d", "application_name="+name)
	must(s.t, c.Start())
	stop = sync.OnceFunc(func() {
		_ = c.Process.Kill()
		_ = c.Wait()
		_ = os.RemoveAll(folder)
	})
	s.t.Cleanup(stop)
	return stop
}

// append adds a line to the configuration, for the next reload.
func (s *server) append(line string) {
	s.t.Helper()
	f, err := os.OpenFile(filepath.Join(s.data(), "postgresql.conf"), os.O_APPEND|os.O_WRONLY, 0)
	must(s.t, err)
	_, err = f.WriteString(line + "\n")
	must(s.t, errors.Join(err, f.Close()))
}

func (s *server) connect(user string, options ...func(*pgx.ConnConfig)) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig(fmt.Sprintf("host=127.0.0.1 port=%d user=%s dbname=postgres sslmode=disable", s.port, user))
	must(s.t, err)
	for _, option := range options {
		option(config)
	}
	ctx, cancel := context.WithTimeout(s.ctx, 10*time.Second)
	defer cancel()
	return pgx.ConnectConfig(ctx, config)
}

// exec runs a statement as the superuser, whose commit waits for nobody's word.
func (s *server) exec(sql string) {
	s.t.Helper()
	conn, err := s.connect("postgres")
	must(s.t, err)
	defer conn.Close(s.ctx)
	_, err = conn.Exec(s.ctx, sql, pgx.QueryExecModeSimpleProtocol)
	must(s.t, err)
}

// value reads one text; it writes nothing, so that it never waits.
func (s *server) value(sql string) string {
	s.t.Helper()
	conn, err := s.connect("postgres")
	must(s.t, err)
	defer conn.Close(s.ctx)
	var text string
	err = conn.QueryRow(s.ctx, sql, pgx.QueryExecModeSimpleProtocol).Scan(&text)
	if errors.Is(err, pgx.ErrNoRows) {
		return ""
	}
	must(s.t, err)
	return text
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wait(t *testing.T, what string, met func() bool) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	every := time.NewTicker(10 * time.Millisecond)
	defer every.Stop()
	for !met() {
		select {
		case <-every.C:
		case <-deadline:
			t.Fatal("not in time: " + what)
		}
	}
}

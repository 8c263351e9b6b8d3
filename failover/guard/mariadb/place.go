package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/failover/driver/mariadb/server"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/dirmode"
	"tripod.dev/tripod/failover/guard/process"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// place is one copy's volume and what is around it.
type place struct {
	guard.Place
	// admin is the guard's own user. MariaDB lets it in over the local socket, by its uid.
	admin string
	// installed is the version of the binaries; nil until it was asked for.
	installed atomic.Pointer[server.Version]
	// replay keeps a verification from pausing the SQL thread while the guard reconfigures replication.
	replay replayLock
}

func newPlace(at guard.Place) (*place, error) {
	self, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	if err != nil {
		return nil, fmt.Errorf("cannot log in to MariaDB, because the UID that runs tripod-guard has no entry in /etc/passwd: %w", err)
	}
	p := &place{Place: at, admin: self.Username}
	if p.User != nil {
		if err := dirmode.AllowTraversal(p.Volume.Path()); err != nil {
			return nil, fmt.Errorf("cannot give the database's user access to the volume: %w", err)
		}
	}
	return p, p.makeFolder(p.Volume.Path("run"))
}

func (p *place) data(names ...string) string {
	return p.Volume.Path(append([]string{"data"}, names...)...)
}

func (p *place) socket() string { return p.Volume.Path("run", "mariadb.sock") }

// local is the guard's login; its writes stay out of the log.
func (p *place) local() server.Login {
	return server.Login{Address: p.socket(), Local: true, User: p.admin}
}

// logged is the guard's login for writes that every copy shall get.
func (p *place) logged() server.Login {
	login := p.local()
	login.Logged = true
	return login
}

// makeFolder makes one that belongs to the database's user.
func (p *place) makeFolder(path string) error {
	return errors.Join(os.MkdirAll(path, 0o700), p.own(path))
}

func (p *place) own(path string) error {
	if p.User == nil {
		return nil
	}
	return os.Chown(path, int(p.User.Uid), int(p.User.Gid))
}

func (p *place) secret(name string) (string, error) {
	content, err := os.ReadFile(filepath.Join(p.Secrets, name))
	value := strings.TrimRight(string(content), "\r\n")
	if err != nil || value == "" {
		return "", errors.Join(fmt.Errorf("the credentials Secret, mounted at %s, needs the key %s", p.Secrets, name), err)
	}
	return value, nil
}

// tool describes a program of MariaDB's that reads no configuration file.
func (p *place) tool(program string, args ...string) process.Spec {
	return process.Spec{Path: filepath.Join(p.Programs, program), Args: append([]string{"--no-defaults"}, args...),
		Dir: p.Volume.Path("run"), User: p.User,
		Env: []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "TMPDIR=" + p.Volume.Path("run")}}
}

// adminTool describes a client that logs in as the guard does.
func (p *place) adminTool(program string, args ...string) process.Spec {
	spec := p.tool(program, append(args, "--socket="+p.socket(), "--user="+p.admin, "--skip-ssl")...)
	spec.User = nil
	return spec
}

// load runs the statements that a tool prints, and keeps them out of the binlog. In binary mode the
// client obeys none of its own commands in them.
func (p *place) load(ctx context.Context, from process.Spec) error {
	return p.Processes.Pipe(ctx, from, p.adminTool("bin/mariadb", "--binary-mode", "--max-allowed-packet=1G", "--database=mysql",
		"--init-command=SET sql_log_bin = 0"))
}

func (p *place) listening(ctx context.Context) bool {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(p.Port)))
	if err == nil {
		_ = conn.Close()
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// gauge implements guard.Gauge. A dump does not know its size.
type gauge struct {
	*place
	activity process.Activity
}

func (g *gauge) Progress() (*agentv1.WorkProgress, bool) {
	_, active := g.activity.Look()
	return nil, active
}

func (g *gauge) Room() (size, free int64) {
	var stat unix.Statfs_t
	if err := unix.Statfs(g.Volume.Path(), &stat); err != nil {
		return 0, 0
	}
	return int64(stat.Blocks) * stat.Frsize, int64(stat.Bavail) * stat.Frsize
}

// every calls step until it is done or fails, or ctx ends.
func every(ctx context.Context, pause time.Duration, step func() (done bool, err error)) error {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		if done, err := step(); done || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// keepUp calls step after every pause until ctx ends, and logs an error once for as long as it lasts.
func keepUp(ctx context.Context, pause time.Duration, task string, step func() error) {
	var logged string
	_ = every(ctx, pause, func() (bool, error) { // until ctx ends
		err := step()
		if err != nil && err.Error() != logged && ctx.Err() == nil {
			slog.Warn("a background task of tripod-guard failed; retrying", "task", task, "error", err)
		}
		logged = fmt.Sprint(err)
		return false, nil
	})
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

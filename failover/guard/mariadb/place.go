package mariadb

import (
	"context"
	"sync/atomic"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// place is one copy's volume and what is around it.
type place struct {
	*mysqlfamily.Place
	// installed is the version of the binaries; nil until it was asked for.
	installed atomic.Pointer[server.Version]
	// crashCheck is for the guard's status. It is nil while no comparison is outstanding.
	crashCheck atomic.Pointer[agentv1.CrashCheck]
	// recloneLock is the primary's session that holds recloneLockName, or nil.
	recloneLock atomic.Pointer[server.Client]
	// backupFailures counts the physical clones that have failed in a row. Only the guard's worker uses it.
	backupFailures int
}

func newPlace(at guard.Place) (*place, error) {
	shared, err := mysqlfamily.NewPlace(at, "MariaDB")
	return &place{Place: shared}, err
}

// adminTool describes a client that logs in as the guard does.
func (p *place) adminTool(program string, args ...string) process.Spec {
	return p.localTool(p.Local(), program, args...)
}

func (p *place) localTool(login server.Login, program string, args ...string) process.Spec {
	spec := p.Tool(program, append(args, "--socket="+p.Socket(), "--user="+login.User, "--skip-ssl")...)
	spec.User, spec.Env = nil, append(spec.Env, "MYSQL_PWD="+login.Password)
	return spec
}

// load runs the statements that a tool prints, and keeps them out of the binlog. In binary mode the
// client obeys none of its own commands in them. Without --comments, the client would strip the comments
// of routines, and would fail on a trigger or an event that has one.
func (p *place) load(ctx context.Context, from process.Spec) error {
	return p.Processes.Pipe(ctx, from, p.adminTool("bin/mariadb", "--binary-mode", "--comments", "--max-allowed-packet=1G", "--database=mysql",
		"--init-command=SET tx_read_only = 0, "+server.Unlogged))
}

package mariadb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/driver/mariadb/server"
	"tripod.dev/tripod/failover/guard/process"
)

// daemon is one mariadbd, and the guard's client of it.
type daemon struct {
	*server.Client
	child *process.Process
}

// launch returns when the server has recovered and answers. After an error it has ended.
func (p *place) launch(ctx context.Context, args []string) (*daemon, error) {
	spec := p.tool("sbin/mariadbd", args...)
	spec.Files[1], spec.Files[2] = os.Stderr, os.Stderr
	child, err := p.Processes.Start(ctx, spec)
	if err != nil {
		return nil, err
	}
	d := &daemon{Client: server.Open(p.local()), child: child}
	err = every(ctx, 20*time.Millisecond, func() (bool, error) {
		if d.ended() {
			return false, errors.Join(errors.New("MariaDB did not start; see the pod's log for the cause"), child.Err())
		}
		return d.Exec(ctx, "DO 1") == nil, nil
	})
	if err != nil {
		d.kill()
		return nil, err
	}
	return d, nil
}

func (d *daemon) ended() bool {
	select {
	case <-d.child.Done():
		return true
	default:
		return false
	}
}

func (d *daemon) kill() {
	d.child.Signal(syscall.SIGKILL)
	<-d.child.Done()
	d.Close()
}

// shutDown returns when the server has ended, after it has sent its log to every replica that is
// connected. A commit that waits for its standby holds that up.
func (d *daemon) shutDown(ctx context.Context) error {
	refused := d.Exec(ctx, "SHUTDOWN WAIT FOR ALL SLAVES") // the answer may be lost in the shutdown
	select {
	case <-d.child.Done():
		return d.child.Err()
	case <-ctx.Done():
		return fmt.Errorf("MariaDB has not exited yet: %w", errors.Join(ctx.Err(), refused))
	}
}

// ddlTimeoutSeconds is how long an orderly stop waits for a schema change that runs.
const ddlTimeoutSeconds = 2

// blockCommits returns when no commit is under way, and keeps new ones from starting until release
// is called. A shutdown needs that: it kills the sessions that it knows, and stops reading
// acknowledgements. The commit of an event that was just starting would then wait forever
// (close_connections in sql/mysqld.cc).
func (d *daemon) blockCommits(ctx context.Context) (release func(), err error) {
	session, err := d.Session(ctx)
	if err != nil {
		return func() {}, err
	}
	const within = "SET STATEMENT lock_wait_timeout = %d FOR BACKUP STAGE %s"
	for _, statement := range []string{"SET GLOBAL event_scheduler = OFF",
		fmt.Sprintf(within, ddlTimeoutSeconds, "START"), fmt.Sprintf(within, ddlTimeoutSeconds, "BLOCK_DDL"), "BACKUP STAGE BLOCK_COMMIT"} {
		if _, err = session.ExecContext(ctx, statement); err != nil {
			break
		}
	}
	return func() {
		_, _ = session.ExecContext(ctx, "BACKUP STAGE END") // it fails once the server has ended
		_ = session.Close()
	}, err
}

// apart runs a server that nobody else can reach, for the time of work.
func (p *place) apart(ctx context.Context, args []string, work func(*daemon) error) error {
	d, err := p.launch(ctx, append(args, "--skip-networking"))
	if err != nil {
		return err
	}
	defer d.kill()
	if err := work(d); err != nil {
		return err
	}
	return d.shutDown(ctx)
}

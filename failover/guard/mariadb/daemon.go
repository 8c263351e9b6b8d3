package mariadb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/retry"
)

// daemon is one mariadbd, and the guard's client of it.
type daemon struct{ *mysqlfamily.Daemon }

// launch returns when the server has recovered and answers. After an error it has ended.
func (p *place) launch(ctx context.Context, args []string, setup ...string) (*daemon, error) {
	d, err := mysqlfamily.Launch(ctx, p.Place, p.Tool("sbin/mariadbd", args...), setup...)
	return &daemon{d}, err
}

// shutDown returns when the server has ended, after it has sent its log to every replica that is
// connected. A commit that waits for its standby holds that up.
func (d *daemon) shutDown(ctx context.Context) error {
	refused := d.Exec(ctx, "SHUTDOWN WAIT FOR ALL SLAVES") // the answer may be lost in the shutdown
	select {
	case <-d.Child.Done():
		return d.Child.Err()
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
	releaseAccounts := d.blockAccountStatements(ctx)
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
		releaseAccounts()
	}, err
}

// blockAccountStatements makes statements such as DROP USER wait before they change anything. BACKUP STAGE stops them only
// between their change and the binlog. The shutdown would then keep that change on this server alone, or log it too late for the standby.
func (d *daemon) blockAccountStatements(ctx context.Context) (release func()) {
	session, err := d.Session(ctx)
	if release = func() {}; err == nil {
		release = func() {
			_, _ = session.ExecContext(ctx, "UNLOCK TABLES") // it fails once the server has ended
			_ = session.Close()
		}
		// Every account statement opens this table for writing.
		_, err = session.ExecContext(ctx, fmt.Sprintf("SET STATEMENT lock_wait_timeout = %d FOR FLUSH TABLES mysql.global_priv WITH READ LOCK", ddlTimeoutSeconds))
	}
	if err != nil {
		slog.Warn("the primary is shutting down while account statements may still be in progress", "error", err)
	}
	return release
}

// apart runs a server that nobody else can reach, for the time of work.
func (p *place) apart(ctx context.Context, args []string, work func(*daemon) error) error {
	d, err := p.launch(ctx, append(args, "--skip-networking"))
	if err != nil {
		return err
	}
	defer d.Kill()
	if err := work(d); err != nil {
		return err
	}
	return d.shutDown(ctx)
}

// acknowledgementTimeout bounds the wait for a standby that may be gone.
const acknowledgementTimeout = 5 * time.Second

// awaitAcknowledgements returns when no commit waits for the standby. A shutdown stops reading acknowledgements,
// and closing a socket with unread data resets the connection. The standby would then lack the end of the binlog.
func (d *daemon) awaitAcknowledgements(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, acknowledgementTimeout)
	defer cancel()
	return retry.Poll(ctx, 10*time.Millisecond, func() (bool, error) {
		waiting, err := d.Status(ctx, "Rpl_semi_sync_master_wait_sessions")
		return err == nil && waiting.Int("Value") == 0, err
	})
}

package mariadb

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"tripod.dev/tripod/internal/retry"
)

// ddlTimeoutSeconds is how long an orderly stop waits for a schema change that runs.
const ddlTimeoutSeconds = 2

// quiesce prepares the shutdown of a primary, so that its data matches its binlog and the standby has all of it.
// The caller calls release after the shutdown, and must not shut down after an error.
func (p *place) quiesce(ctx context.Context, d *daemon) (release func(), _ error) {
	releaseAccounts, accountsErr := d.blockAccountStatements(ctx)
	releaseCommits, err := d.blockCommits(ctx)
	release = func() { releaseCommits(); releaseAccounts() }
	if err == nil {
		err = d.awaitAcknowledgements(ctx)
	}
	if err == nil {
		// A shutdown ends the sessions one by one. A statement that waits for the guard's locks could otherwise run for a moment.
		err = p.setForAllSessions(ctx, d.Client, "tx_read_only", 1)
	} else if p.HasModule() {
		// The module cannot hold back a commit that the shutdown interrupts, so no client may be left to get its answer.
		err = errors.Join(err, p.setForAllSessions(ctx, d.Client, "tx_read_only", 1), d.awaitAcknowledgements(ctx))
	}
	if err = errors.Join(accountsErr, err); err == nil {
		return release, nil
	}
	slog.Warn("the primary is shutting down while statements may still be in progress, so its data will be compared as after a crash", "error", err)
	return release, p.writeCrashMarker(crashMarker{ID: rand.Text()})
}

// blockCommits returns when no commit is under way, and keeps new ones from starting until release
// is called. A shutdown needs that: it kills the sessions that it knows, and stops reading
// acknowledgements. The commit of an event that was just starting would then wait forever
// (close_connections in sql/mysqld.cc).
func (d *daemon) blockCommits(ctx context.Context) (release func(), err error) {
	return d.lock(ctx, "BACKUP STAGE END", "SET GLOBAL event_scheduler = OFF",
		withDDLTimeout("BACKUP STAGE START"), withDDLTimeout("BACKUP STAGE BLOCK_DDL"), "BACKUP STAGE BLOCK_COMMIT")
}

// blockAccountStatements makes statements such as DROP USER wait before they change anything. BACKUP STAGE stops them only
// between their change and the binlog. The shutdown would then keep that change on this server alone, or log it too late for the standby.
func (d *daemon) blockAccountStatements(ctx context.Context) (release func(), err error) {
	// Every account statement opens this table for writing.
	return d.lock(ctx, "UNLOCK TABLES", withDDLTimeout("FLUSH TABLES mysql.global_priv WITH READ LOCK"))
}

func withDDLTimeout(statement string) string {
	return fmt.Sprintf("SET STATEMENT lock_wait_timeout = %d FOR %s", ddlTimeoutSeconds, statement)
}

// lock runs the statements in a session of their own. release runs unlock there, and is also set after an error.
func (d *daemon) lock(ctx context.Context, unlock string, statements ...string) (release func(), err error) {
	session, err := d.Session(ctx)
	if err != nil {
		return func() {}, err
	}
	for _, statement := range statements {
		if _, err = session.ExecContext(ctx, statement); err != nil {
			break
		}
	}
	return func() {
		_, _ = session.ExecContext(ctx, unlock) // it fails once the server has ended
		_ = session.Close()
	}, err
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

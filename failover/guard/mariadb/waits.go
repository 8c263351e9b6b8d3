package mariadb

import (
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// MariaDB takes the confirmation of whichever replica offers one. So the primary decides who may:
// a replica's guard offers confirmations only while it logs in to an account of its own, and the
// primary has that account for the one standby that it waits for.

// standbyGrace is how long a new standby may take to log in to its account, while commits do
// not wait for it yet.
const standbyGrace = 2 * time.Second

// waitFor makes every later commit wait for the standby, or for none.
func (e *engine) waitFor(ctx context.Context, l *instance, standbys []string, grace time.Duration) error {
	switch len(standbys) {
	case 0:
		e.Early.Pause(ctx, l.Client)
		if err := l.SetSemisync(ctx, false); err != nil {
			return err
		}
		return l.Standbys.Do(ctx, func(ctx context.Context) error {
			if err := l.Exec(ctx, "DELETE FROM tripod.awaited"); err != nil {
				return err
			}
			return dropStandbys(ctx, l.Client, "")
		})
	case 1:
		return e.waitForOne(ctx, l, standbys[0], grace)
	}
	return fmt.Errorf("MariaDB supports only one synchronous standby, but the standbys %v were requested", standbys)
}

func (e *engine) waitForOne(ctx context.Context, l *instance, standby string, grace time.Duration) error {
	settled := l.KeepsSemisync() && !l.Standbys.Pending() // It is read first, because the pending change may end at any moment.
	awaited, err := l.Row(ctx, "SELECT cluster FROM tripod.awaited WHERE @@rpl_semi_sync_master_enabled")
	if err != nil || settled && awaited["cluster"] == standby {
		return err
	}
	password, err := e.Secret("replication-password")
	if err != nil {
		return err
	}
	account := server.StandbyPrefix + standby
	if err := l.Standbys.Do(ctx, func(ctx context.Context) error { return replaceStandby(ctx, l.Client, standby, password) }); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	_ = retry.Poll(waiting, 20*time.Millisecond, func() (bool, error) { // commits wait for a standby that comes later
		row, err := l.Row(ctx, "SELECT id FROM information_schema.PROCESSLIST WHERE user = ? AND command = 'Binlog Dump'", account)
		return row != nil, err
	})
	if err := e.Early.Resume(ctx, l.Client); err != nil {
		return err
	}
	return l.SetSemisync(ctx, true)
}

// replaceStandby gives an account to only this standby, and then lists it in tripod.awaited.
func replaceStandby(ctx context.Context, c *server.Client, standby, password string) error {
	account := server.StandbyPrefix + standby
	if err := dropStandbys(ctx, c, account); err != nil {
		return err
	}
	if err := c.Exec(ctx, "GRANT REPLICATION SLAVE, CONNECTION ADMIN ON *.* TO ? IDENTIFIED BY ?", account, password); err != nil {
		return fmt.Errorf("cannot create the account %s: %w", account, err)
	}
	return c.Exec(ctx, "REPLACE INTO tripod.awaited VALUES (1, ?)", standby)
}

// dropStandbys removes the standbys' accounts but one, and ends their sessions. A copy has those
// of its source.
func dropStandbys(ctx context.Context, c *server.Client, but string) error {
	accounts, err := c.Rows(ctx, `SELECT user FROM mysql.global_priv WHERE LOCATE(?, user) = 1 AND user <> ?`, server.StandbyPrefix, but)
	for _, account := range accounts {
		for _, statement := range []string{"DROP USER ?", "KILL CONNECTION USER ?"} {
			if err := c.Exec(ctx, statement, account["user"]); err != nil {
				return fmt.Errorf("cannot remove the account %s: %w", account["user"], err)
			}
		}
	}
	return err
}

package mariadb

import (
	"context"
	"errors"
	"os/exec"
	"os/user"
	"path/filepath"
	"testing"
	"time"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/test/exhaustive"
)

// startServer runs a real MariaDB with a binlog, and without a guard.
func startServer(ctx context.Context, t *testing.T) *server.Client {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	data := t.TempDir()
	options, socket := []string{"--no-defaults", "--user=" + me.Username, "--datadir=" + data, "--innodb-log-file-size=8M"}, filepath.Join(data, "s")
	if output, err := exec.CommandContext(ctx, "mariadb-install-db", append(options, "--skip-test-db")...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	process := exec.CommandContext(ctx, "/usr/sbin/mariadbd", append(options, "--socket="+socket, "--skip-networking", "--log-bin=binlog")...)
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	db := server.Open(server.Login{Address: socket, Local: true, User: me.Username, Logged: true})
	t.Cleanup(func() { db.Close(); _ = process.Process.Kill(); _ = process.Wait() })
	if err := retry.Poll(ctx, 50*time.Millisecond, func() (bool, error) { return db.Exec(ctx, "DO 1") == nil, nil }); err != nil {
		t.Fatal(err)
	}
	return db
}

// A shutdown kills the statements that wait for blockCommits. They never reach the binlog, so they must not have changed anything.
func TestAnAccountStatementThatAShutdownKillsChangesNothing(t *testing.T) {
	exhaustive.Only(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	db := startServer(ctx, t)
	if err := db.Exec(ctx, "CREATE USER kept"); err != nil {
		t.Fatal(err)
	}
	d := &daemon{Daemon: &mysqlfamily.Daemon{Client: db}}
	releaseAccounts, accountsErr := d.blockAccountStatements(ctx)
	releaseCommits, err := d.blockCommits(ctx)
	if err := errors.Join(accountsErr, err); err != nil {
		t.Fatal(err)
	}
	dropped := make(chan error, 1)
	go func() { dropped <- db.Exec(ctx, "DROP USER kept") }()
	var waiting server.Row
	err = retry.Poll(ctx, 10*time.Millisecond, func() (_ bool, err error) {
		waiting, err = db.Row(ctx, "SELECT id FROM information_schema.PROCESSLIST WHERE info LIKE 'DROP USER%' AND state LIKE 'Waiting for % lock'")
		return waiting != nil, err
	})
	if err := errors.Join(err, db.Exec(ctx, "KILL ?", waiting.Int("id"))); err != nil {
		t.Fatal(err)
	}
	if <-dropped == nil {
		t.Fatal("the statement succeeded while commits were blocked")
	}
	releaseCommits()
	releaseAccounts()
	account, err := db.Row(ctx, "SELECT user FROM mysql.global_priv WHERE user = 'kept'")
	if err != nil || account == nil {
		position, _ := db.Row(ctx, "SELECT @@gtid_binlog_pos AS gtid")
		t.Fatalf("the account is gone (%v), and the binlog ends at %s", err, position["gtid"])
	}
}

package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/internal/datadir"
	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// copier implements guard.Copier. It builds a new data directory beside the present one.
type copier struct{ place }

// isolated are the arguments of a writable server that only the guard can reach.
var isolated = []string{"--skip-networking", "--super-read-only=OFF", "--innodb-flush-log-at-trx-commit=0"}

// grants are the permissions of Tripod's accounts. CONNECTION_ADMIN admits them in offline mode.
var grants = []string{
	"GRANT REPLICATION CLIENT, SESSION_VARIABLES_ADMIN, CONNECTION_ADMIN ON *.* TO " + server.MonitorUser,
	"GRANT REPLICATION SLAVE, BACKUP_ADMIN, SESSION_VARIABLES_ADMIN, CONNECTION_ADMIN, SELECT, EVENT ON *.* TO " + server.ReplicationUser,
	"GRANT SELECT, INSERT, DELETE ON tripod.* TO " + server.MonitorUser + ", " + server.ReplicationUser,
}

// Form creates the first database, with the character set and the collation of the options.
func (c copier) Form(ctx context.Context, s *agentv1.DatabaseSettings) error {
	secrets, err := mysqlfamily.ReadCredentials(c.Place)
	if err := errors.Join(err, checkReplicationPassword(secrets["replication-password"]), c.checkVersion(ctx)); err != nil {
		return err
	}
	if err := c.tryOptions(ctx, s.GetOptions()); err != nil {
		return fmt.Errorf("MySQL rejects the replica's parameters; correct them in the Dataset: %w", err)
	}
	if err := c.initialize(ctx, c.Volume.Path(mysqlfamily.NewData)); err != nil {
		return err
	}
	err = c.complete(ctx, s.GetOptions(), func(db *server.Client) error {
		if err := mysqlfamily.CreateSchema(ctx, c.Logged(), secrets, grants); err != nil {
			return err
		}
		c.loadTimeZones(ctx)
		return errors.Join(recordPasswords(ctx, db, secrets), db.Exec(ctx, "ALTER USER root@localhost IDENTIFIED WITH auth_socket AS ?", c.OSUser))
	})
	if err != nil {
		return err
	}
	return c.Swap(c.Volume.Path(mysqlfamily.OldData))
}

// initialize replaces a directory by an empty database, which is not yet durable.
func (c copier) initialize(ctx context.Context, directory string) error {
	fixed, err := c.FixedArguments()
	if err := errors.Join(err, removeBuild(directory), c.MakeDirectory(directory)); err != nil {
		return err
	}
	fixed = append(fixed, "--initialize-insecure", "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=OFF")
	_, err = c.Processes.Output(ctx, c.mysqld(directory, fixed...), "")
	return err
}

// removeBuild deletes the marker first, so that a partly deleted directory never counts as complete.
func removeBuild(directory string) error {
	if err := os.RemoveAll(filepath.Join(directory, mysqlfamily.UnusedMarker)); err != nil {
		return err
	}
	return os.RemoveAll(directory)
}

// loadTimeZones only logs a failure, because the preflight check TimeZones reports it.
func (c copier) loadTimeZones(ctx context.Context) {
	client := c.Tool("bin/mysql", "--socket="+c.Socket(), "--user="+c.Admin, "--binary-mode", "--init-command=SET "+server.Unlogged, "mysql")
	converter := c.Tool("bin/mysql_tzinfo_to_sql")
	converter.Args = []string{"/usr/share/zoneinfo"} // it does not accept --no-defaults
	if err := c.Processes.Pipe(ctx, converter, client); err != nil {
		slog.Warn("cannot load MySQL's time zone tables, so named time zones may not work", "error", err)
	}
}

// complete runs prepare on the new data directory, makes that directory durable, and marks it as complete.
func (c copier) complete(ctx context.Context, options map[string]string, prepare func(*server.Client) error) error {
	directory := c.Volume.Path(mysqlfamily.NewData)
	d, err := c.launch(ctx, directory, options, isolated)
	if err != nil {
		return err
	}
	defer d.Kill()
	if err := prepare(d.Client); err != nil {
		return err
	}
	state, err := mysqlserver.ReadState(ctx, d.Client)
	d.Close() // an open session delays the shutdown by two seconds
	if err := errors.Join(err, shutDown(ctx, d)); err != nil {
		return err
	}
	err = nofollow.WriteFile(filepath.Join(directory, initialGTIDs), []byte(state.Executed.String()), 0o600)
	if err := errors.Join(err, datadir.FlushEachFile(directory)); err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(directory, mysqlfamily.UnusedMarker), nil, 0o600)
}

package mariadb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/internal/mysqlfamily"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// copies implements guard.Copier.
type copies struct{ *place }

// grants are the permissions of Tripod's accounts.
var grants = []string{
	"GRANT SLAVE MONITOR, BINLOG ADMIN, CONNECTION ADMIN ON *.* TO " + server.MonitorUser,
	"GRANT SELECT, INSERT, DELETE ON tripod.* TO " + server.MonitorUser,
	"GRANT REPLICATION SLAVE, BINLOG MONITOR, BINLOG ADMIN, CONNECTION ADMIN, SELECT, SHOW VIEW, TRIGGER, EVENT ON *.* TO " + server.ReplicationUser,
	grantReports,
}

// grantReports lets standbys write to tripod.standbys. A grant on the table alone would be looked up
// under the lock that an account statement holds while it waits for the standby.
const grantReports = "GRANT INSERT, DELETE ON tripod.* TO " + server.ReplicationUser

// Form makes the first copy, in a domain of its own. The application's database gets the character
// set and the collation of the options.
func (c copies) Form(ctx context.Context, s *agentv1.DatabaseSettings) error {
	secrets, err := mysqlfamily.ReadCredentials(c.Place)
	if err != nil {
		return err
	}
	// A database keeps the collation that it was created with, so a refused option cannot be left out.
	if err := c.tryOptions(ctx, s.GetOptions()); err != nil {
		return fmt.Errorf("MariaDB rejects the replica's parameters; correct them in the Dataset: %w", err)
	}
	text := maps.Clone(s.GetOptions())
	maps.DeleteFunc(text, func(name, _ string) bool { return name != "character_set_server" && name != "collation_server" })
	err = c.build(ctx, freshID(), text, func(*daemon) error {
		return mysqlfamily.CreateSchema(ctx, c.Logged(), secrets, grants)
	})
	if err != nil {
		return err
	}
	return c.Swap(c.Volume.Path(mysqlfamily.OldData))
}

// build makes a new database beside the copy, and has it filled. It is whole on return, or gone.
func (c copies) build(ctx context.Context, domain uint32, options map[string]string, fill func(*daemon) error) error {
	version, err := c.version(ctx)
	if err == nil {
		err = version.CheckSupported()
	}
	if err != nil {
		return err
	}
	args, err := c.arguments(c.Volume.Path(mysqlfamily.NewData), domain, options)
	if err != nil {
		return err
	}
	folder := c.Volume.Path(mysqlfamily.NewData)
	fixed, err := c.FixedArguments()
	if err := errors.Join(err, os.RemoveAll(folder), c.MakeDirectory(folder)); err != nil {
		return err
	}
	const quick = "--innodb-flush-log-at-trx-commit=0" // the whole is flushed at the end
	_, err = c.Processes.Output(ctx,
		c.Tool("bin/mariadb-install-db", append(fixed, "--basedir="+c.Programs, "--datadir="+folder, "--skip-test-db", "--skip-name-resolve", "--force",
			"--auth-root-authentication-method=socket", "--auth-root-socket-user="+c.Admin, "--innodb-log-file-size=32M", quick)...), "")
	if err == nil {
		err = c.apart(ctx, append(args, quick, "--max-allowed-packet=1G"), fill)
	}
	if err == nil {
		err = mysqlfamily.SyncTree(folder)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(folder))
	}
	return durable.WriteFile(filepath.Join(folder, mysqlfamily.UnusedMarker), nil, 0o600)
}

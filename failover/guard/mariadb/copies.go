package mariadb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"tripod.dev/tripod/failover/guard/internal/datadir"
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
	if _, err := c.version(ctx); err != nil {
		return err
	}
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
	err = c.build(ctx, freshID(), text, func() error { return c.installSystemTables(ctx) }, func(*daemon) error {
		return mysqlfamily.CreateSchema(ctx, c.Logged(), secrets, grants)
	})
	if err != nil {
		return err
	}
	return c.Swap(c.Volume.Path(mysqlfamily.OldData))
}

// skipFlush speeds up a data directory that is being built. build syncs all its files at the end.
const skipFlush = "--innodb-flush-log-at-trx-commit=0"

// build makes a new data directory beside the present one. create writes its first files, and fill gets a server that runs on them.
// The directory is complete on return, or gone.
func (c copies) build(ctx context.Context, domain uint32, options map[string]string, create func() error, fill func(*daemon) error) error {
	version, err := c.version(ctx)
	if err == nil {
		err = version.CheckSupported()
	}
	if err != nil {
		return err
	}
	directory := c.Volume.Path(mysqlfamily.NewData)
	args, err := c.arguments(directory, domain, options)
	if err := errors.Join(err, os.RemoveAll(directory), c.MakeDirectory(directory)); err != nil {
		return err
	}
	if err = create(); err == nil {
		err = c.apart(ctx, append(args, skipFlush, "--max-allowed-packet=1G"), fill)
	}
	if err == nil {
		err = datadir.FlushEachFile(directory)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(directory))
	}
	return durable.WriteFile(filepath.Join(directory, mysqlfamily.UnusedMarker), nil, 0o600)
}

// installSystemTables creates an empty database in the directory that build has made.
func (p *place) installSystemTables(ctx context.Context) error {
	fixed, err := p.FixedArguments()
	if err != nil {
		return err
	}
	_, err = p.Processes.Output(ctx, p.Tool("bin/mariadb-install-db", append(fixed, "--basedir="+p.Programs, "--datadir="+p.Volume.Path(mysqlfamily.NewData),
		"--skip-test-db", "--skip-name-resolve", "--force", "--auth-root-authentication-method=socket", "--auth-root-socket-user="+p.Admin,
		"--innodb-log-file-size=32M", skipFlush)...), "")
	return err
}

package mariadb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/failover/driver/mariadb/server"
	"tripod.dev/tripod/internal/durable"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// unused marks a copy that is whole, and that no client has reached yet.
	unused = "tripod.unused"
	// coming is the folder in which a copy is made, and going holds the one that it replaces.
	coming, going = "data.new", "data.old"
)

// copies implements guard.Copier.
type copies struct{ *place }

// schema reaches every copy. Only mark is written through the log: the other tables are each
// copy's own.
var schema = []string{
	"CREATE DATABASE tripod",
	"CREATE TABLE tripod.mark (id int PRIMARY KEY, value char(36) NOT NULL)",
	"CREATE TABLE tripod.probe (cluster varchar(63) PRIMARY KEY, epoch bigint NOT NULL, at datetime(6) NOT NULL)",
	"CREATE TABLE tripod.awaited (id int PRIMARY KEY, cluster varchar(63) NOT NULL)",
	"CREATE TABLE tripod.standbys (cluster varchar(63) PRIMARY KEY, received bigint NOT NULL, at datetime(6) NOT NULL)",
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
	secrets := map[string]string{}
	for _, name := range []string{"database", "client-user", "client-password", "monitor-password", "replication-password"} {
		var err error
		if secrets[name], err = c.secret(name); err != nil {
			return err
		}
	}
	// A database keeps the collation that it was created with, so a refused option cannot be left out.
	if err := c.tryOptions(ctx, s.GetOptions()); err != nil {
		return fmt.Errorf("MariaDB rejects the replica's parameters; correct them in the Dataset: %w", err)
	}
	text := maps.Clone(s.GetOptions())
	maps.DeleteFunc(text, func(name, _ string) bool { return name != "character_set_server" && name != "collation_server" })
	err := c.build(ctx, freshID(), text, func(*daemon) error {
		db := server.Open(c.logged())
		defer db.Close()
		for user, key := range map[string]string{secrets["client-user"]: "client-password", server.MonitorUser: "monitor-password",
			server.ReplicationUser: "replication-password"} {
			if err := db.Exec(ctx, "CREATE USER ? IDENTIFIED BY ?", user, secrets[key]); err != nil {
				return fmt.Errorf("cannot create the account %s: %w", user, err)
			}
		}
		database := server.Quote(secrets["database"])
		if err := db.All(ctx, append([]string{"CREATE DATABASE " + database}, schema...)...); err != nil {
			return err
		}
		// In a grant, a database's name is a pattern.
		return db.Exec(ctx, "GRANT ALL ON "+strings.NewReplacer("_", `\_`, "%", `\%`).Replace(database)+".* TO "+server.Quote(secrets["client-user"]))
	})
	if err != nil {
		return err
	}
	return c.swap(c.Volume.Path(going))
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
	args, err := c.arguments(c.Volume.Path(coming), domain, options)
	if err != nil {
		return err
	}
	folder := c.Volume.Path(coming)
	if err := errors.Join(os.RemoveAll(folder), c.makeFolder(folder)); err != nil {
		return err
	}
	const quick = "--innodb-flush-log-at-trx-commit=0" // the whole is flushed at the end
	_, err = c.Processes.Output(ctx,
		c.tool("bin/mariadb-install-db", "--basedir="+c.Programs, "--datadir="+folder, "--skip-test-db", "--skip-name-resolve", "--force",
			"--auth-root-authentication-method=socket", "--auth-root-socket-user="+c.admin, "--innodb-log-file-size=32M", quick), "")
	if err == nil {
		err = c.apart(ctx, append(args, quick, "--max-allowed-packet=1G"), fill)
	}
	if err == nil {
		err = flush(folder)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(folder))
	}
	return durable.WriteFile(filepath.Join(folder, unused), nil, 0o600)
}

// flush makes durable what MariaDB writes without a sync of its own.
func flush(folder string) error {
	return filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return durable.SyncDir(path) // a file as well
	})
}

// swap moves the present copy to old, and the new one into its place.
func (c copies) swap(old string) error {
	if err := os.RemoveAll(c.Volume.Path(going)); err != nil {
		return err
	}
	if err := os.Rename(c.data(), old); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(durable.SyncDir(filepath.Dir(old)), c.finishSwap())
}

// finishSwap also ends a swap that a crash has interrupted.
func (c copies) finishSwap() error {
	if !exists(c.data()) && exists(c.Volume.Path(coming, unused)) {
		if err := os.Rename(c.Volume.Path(coming), c.data()); err != nil {
			return err
		}
	}
	if err := durable.SyncDir(c.Volume.Path()); err != nil || !exists(c.data(unused)) {
		return err
	}
	return os.RemoveAll(c.Volume.Path(going))
}

// vacant fails when the volume, of which the guard remembers no copy, holds a database or
// anything else where the copy would go.
func (c copies) vacant() error {
	root := c.Volume.Path() + "/" // the volume may be a link
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil && filepath.Base(path) != "lost+found":
			return fmt.Errorf("cannot check whether the volume already holds a database: %w", err)
		case path == c.Volume.Path(coming), path == c.data() && exists(c.data(unused)), path == c.Volume.Path("tripod"):
			return fs.SkipDir
		case entry.Name() == "ibdata1", entry.Name() == "aria_log_control", filepath.Dir(path) == c.data(), filepath.Dir(path) == c.Volume.Path(going):
			return fmt.Errorf("cannot create the database, because the directory %s contains files that Tripod did not create; nothing was changed. "+
				"Use an empty volume and restore a dump into the new database, or move those files off the volume", filepath.Dir(path))
		}
		return nil
	})
}

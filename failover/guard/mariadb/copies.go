package mariadb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver/mariadb/gtid"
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
	"GRANT INSERT, DELETE ON tripod.standbys TO " + server.ReplicationUser,
}

// Form makes the first copy, in a domain of its own.
func (c copies) Form(ctx context.Context, _ *agentv1.DatabaseSettings) error {
	secrets := map[string]string{}
	for _, name := range []string{"database", "client-user", "client-password", "monitor-password", "replication-password"} {
		var err error
		if secrets[name], err = c.secret(name); err != nil {
			return err
		}
	}
	err := c.build(ctx, freshID(), func(*daemon) error {
		login := c.local()
		login.Logged = true
		db := server.Open(login)
		defer db.Close()
		for user, key := range map[string]string{secrets["client-user"]: "client-password", server.MonitorUser: "monitor-password", server.ReplicationUser: "replication-password"} {
			if err := db.Exec(ctx, "CREATE USER ? IDENTIFIED BY ?", user, secrets[key]); err != nil {
				return fmt.Errorf("make the account %s: %w", user, err)
			}
		}
		database := quoted(secrets["database"])
		if err := db.All(ctx, append([]string{"CREATE DATABASE " + database}, schema...)...); err != nil {
			return err
		}
		// In a grant, a database's name is a pattern.
		return db.Exec(ctx, "GRANT ALL ON "+strings.NewReplacer("_", `\_`, "%", `\%`).Replace(database)+".* TO "+quoted(secrets["client-user"]))
	})
	if err != nil {
		return err
	}
	return c.swap(c.Volume.Path(going))
}

func quoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// Copy replaces the copy by a dump of one snapshot of the source.
func (c copies) Copy(ctx context.Context, source *agentv1.SourceFacts, epoch int64, keepAside bool) error {
	host, port, err := net.SplitHostPort(source.GetAddress())
	if err != nil {
		return fmt.Errorf("the source's address: %w", err)
	}
	password, err := c.secret("replication-password")
	if err != nil {
		return err
	}
	dump := c.tool("bin/mariadb-dump", "--protocol=tcp", "--host="+host, "--port="+port, "--ssl", "--user="+server.ReplicationUser,
		"--all-databases", "--single-transaction", "--master-data=1", "--gtid", "--routines", "--events", "--hex-blob", "--dump-history",
		"--max-allowed-packet=1G", "--ignore-table=mysql.gtid_slave_pos")
	dump.Env = append(dump.Env, "MYSQL_PWD="+password)
	err = c.build(ctx, 0, func(d *daemon) error {
		if err := c.load(ctx, dump, false); err != nil {
			return err
		}
		return inherit(ctx, d.Client, server.Login{Address: source.GetAddress(), User: server.ReplicationUser, Password: password})
	})
	if err != nil {
		return err
	}
	if !keepAside {
		return c.swap(c.Volume.Path(going))
	}
	if err := os.MkdirAll(c.aside(epoch), 0o700); err != nil {
		return err
	}
	return c.swap(filepath.Join(c.aside(epoch), "data-"+time.Now().UTC().Format("20060102T150405Z")))
}

// inherit gives a fresh copy its source's history up to the dump, by which others will compare
// themselves with it.
func inherit(ctx context.Context, fresh *server.Client, from server.Login) error {
	source := server.Open(from)
	defer source.Close()
	state, err := source.State(ctx)
	if err != nil {
		return fmt.Errorf("ask the source for its history: %w", err)
	}
	row, err := fresh.Row(ctx, "SELECT @@gtid_slave_pos AS dumped")
	if err != nil {
		return err
	}
	dumped, err := gtid.Parse(row["dumped"])
	if err != nil || !state.History.Holds(dumped.End()) {
		return fmt.Errorf("the dump ends at %q, which is not of the source's history %s", row["dumped"], state.History)
	}
	return fresh.Exec(ctx, "SET GLOBAL gtid_binlog_state = ?", state.History.Until(dumped.End()).String())
}

// build makes a new database beside the copy, and has it filled. It is whole on return, or gone.
func (c copies) build(ctx context.Context, domain uint32, fill func(*daemon) error) error {
	folder := c.Volume.Path(coming)
	if err := errors.Join(os.RemoveAll(folder), c.makeFolder(folder)); err != nil {
		return err
	}
	const quick = "--innodb-flush-log-at-trx-commit=0" // the whole is flushed at the end
	_, err := c.Processes.Output(ctx, c.tool("bin/mariadb-install-db", "--datadir="+folder, "--skip-test-db", "--skip-name-resolve", "--force",
		"--auth-root-authentication-method=socket", "--auth-root-socket-user="+c.admin, "--innodb-log-file-size=32M", quick), "")
	if err == nil {
		err = c.apart(ctx, folder, domain, []string{quick, "--max-allowed-packet=1G"}, fill)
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
			return fmt.Errorf("look for a database on the volume: %w", err)
		case path == c.Volume.Path(coming), path == c.data() && exists(c.data(unused)), path == c.Volume.Path("tripod"):
			return fs.SkipDir
		case entry.Name() == "ibdata1", entry.Name() == "aria_log_control", filepath.Dir(path) == c.data(), filepath.Dir(path) == c.Volume.Path(going):
			return fmt.Errorf("%s holds files that this guard did not make, and nothing was changed: "+
				"give the guard an empty volume and restore a dump into its database, or move those files off the volume", filepath.Dir(path))
		}
		return nil
	})
}

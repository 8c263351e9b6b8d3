package mariadb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver/mariadb/gtid"
	"tripod.dev/tripod/failover/driver/mariadb/server"
	"tripod.dev/tripod/failover/guard/process"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Copy replaces the copy by a dump of one snapshot of the source.
func (c copies) Copy(ctx context.Context, source *agentv1.SourceFacts, epoch int64, keepAside bool) error {
	from, password, err := c.connectToSource(ctx, source.GetAddress())
	if err != nil {
		return err
	}
	defer from.Close()
	version, err := c.sourceVersion(ctx, from)
	if err == nil {
		err = from.Exec(ctx, "DO GET_LOCK(concat(?, md5(?)), 0)", cloningLock, c.Cluster)
	}
	if err != nil {
		return err
	}
	old := c.Volume.Path(going)
	switch {
	case keepAside:
		old = filepath.Join(c.aside(epoch), "data-"+time.Now().UTC().Format("20060102T150405Z"))
	case exists(c.data(applyFailure)):
		// The applier may have failed because the primary lacks a row that only this copy has. The
		// latest such copy is kept, so that the volume never needs space for more than two.
		old = c.Volume.Path("tripod", "aside", "apply-failure")
		if err := os.RemoveAll(old); err != nil {
			return err
		}
	}
	login := server.Login{Address: source.GetAddress(), User: server.ReplicationUser, Password: password}
	err = c.build(ctx, 0, nil, func(d *daemon) error {
		// The system tables will be the source's, and the first start upgrades them if they are older.
		return errors.Join(clone{place: c.place, fresh: d.Client, source: from, login: login}.fill(ctx), c.recordVersion(c.Volume.Path(coming), version))
	})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(old), 0o700); err != nil {
		return err
	}
	return c.swap(old)
}

// clone fills a new, running database from a source.
type clone struct {
	*place
	fresh, source *server.Client
	login         server.Login
}

func (c clone) fill(ctx context.Context) error {
	before, err := c.readUnversioned(ctx)
	if err != nil {
		return err
	}
	dump, err := c.dump(before.views)
	if err == nil {
		err = c.load(ctx, dump)
	}
	if err != nil {
		return err
	}
	after, err := c.readUnversioned(ctx)
	if err != nil {
		return err
	}
	if before.renames != after.renames || !slices.Equal(before.views, after.views) {
		return errors.New("a table was renamed or a view was changed during the dump, so the clone is repeated")
	}
	if err := c.createViews(ctx, before.views); err != nil {
		return err
	}
	// A MEMORY table would be empty after the next start, and the applier would fail on its rows again.
	if err := eachMemoryTable(ctx, c.fresh, "ALTER TABLE %s ENGINE = InnoDB"); err != nil {
		return err
	}
	if err := c.converge(ctx); err != nil {
		return fmt.Errorf("apply what was written to tables without transactions during the dump: %w", err)
	}
	return c.inherit(ctx)
}

// unversioned is state of the source that the dump's snapshot does not cover, and whose change
// neither the dump nor the applier would notice.
type unversioned struct {
	// renames counts RENAME TABLE statements: two tables that swap names would be swapped twice.
	renames int64
	views   []view
}

func (c clone) readUnversioned(ctx context.Context) (u unversioned, err error) {
	row, err := c.source.Status(ctx, "Com_rename_table")
	if err == nil {
		u.renames = row.Int("Value")
		u.views, err = undumpableViews(ctx, c.source)
	}
	if err != nil {
		return u, fmt.Errorf("read the source's schema: %w", err)
	}
	return u, nil
}

func (c clone) dump(without []view) (process.Spec, error) {
	host, port, err := net.SplitHostPort(c.login.Address)
	if err != nil {
		return process.Spec{}, fmt.Errorf("the source's address: %w", err)
	}
	dump := c.tool("bin/mariadb-dump", "--protocol=tcp", "--host="+host, "--port="+port, "--ssl", "--skip-ssl-verify-server-cert", "--user="+c.login.User,
		"--all-databases", "--single-transaction", "--master-data=1", "--gtid", "--routines", "--events", "--hex-blob", "--dump-history",
		"--max-allowed-packet=1G", "--ignore-table=mysql.gtid_slave_pos",
		"--skip-add-locks") // LOCK TABLES would leave out the sequence of a column with DEFAULT nextval()
	for _, v := range without {
		dump.Args = append(dump.Args, "--ignore-table="+v.database+"."+v.name)
	}
	dump.Env = append(dump.Env, "MYSQL_PWD="+c.login.Password)
	return dump, nil
}

// converge makes tables without transactions consistent. The dump has read them later than its
// snapshot, so they already have some of the changes that follow it. Row events that are applied
// idempotently up to the end of the dump leave each row with a primary key as the source has it.
func (c clone) converge(ctx context.Context) error {
	other, err := c.source.Row(ctx, "SELECT 1"+server.UserTables+" AND engine <> 'InnoDB' LIMIT 1")
	if err != nil || other == nil {
		return err
	}
	state, err := c.source.State(ctx)
	if err != nil {
		return err
	}
	if err := changeSource(ctx, c.fresh, c.login); err != nil {
		return err
	}
	end := state.History.End()
	if err := c.fresh.All(ctx, "SET GLOBAL slave_exec_mode = IDEMPOTENT", fmt.Sprintf("START SLAVE UNTIL master_gtid_pos = '%s'", end)); err != nil {
		return err
	}
	if err := awaitApplied(ctx, c.fresh, end); err != nil {
		return err
	}
	if err := resetReplication(ctx, c.fresh); err != nil {
		return err
	}
	return c.fresh.Exec(ctx, "RESET MASTER") // the binlog lacks the events that changed nothing
}

// inherit gives the new copy its source's history up to its own position, by which others will
// compare themselves with it.
func (c clone) inherit(ctx context.Context) error {
	state, err := c.source.State(ctx)
	if err != nil {
		return fmt.Errorf("ask the source for its history: %w", err)
	}
	row, err := c.fresh.Row(ctx, "SELECT @@gtid_slave_pos AS dumped")
	if err != nil {
		return err
	}
	dumped, err := gtid.Parse(row["dumped"])
	if err != nil || !state.History.Holds(dumped.End()) {
		return fmt.Errorf("the dump ends at %q, which is not of the source's history %s", row["dumped"], state.History)
	}
	return c.fresh.Exec(ctx, "SET GLOBAL gtid_binlog_state = ?", state.History.Until(dumped.End()).String())
}

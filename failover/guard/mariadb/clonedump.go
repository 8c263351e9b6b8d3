package mariadb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"

	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
)

// A logical clone loads a dump of one snapshot of the source. It is the fallback for the sources that clone.go cannot copy physically.

// loadSource fills a new, empty database.
func (c clone) loadSource(ctx context.Context) error {
	before, err := c.readUnversioned(ctx)
	if err != nil {
		return err
	}
	generated, err := c.beginGeneratedCheck(ctx)
	defer generated.close()
	if err != nil {
		return err
	}
	xa, err := c.readXAState(ctx)
	if err != nil {
		return err
	}
	if err := c.loadDump(ctx, before); err != nil {
		return err
	}
	after, err := c.readUnversioned(ctx)
	if err != nil {
		return err
	}
	if before.renames != after.renames || !slices.Equal(before.views, after.views) || !maps.EqualFunc(before.floats, after.floats, slices.Equal) {
		return errors.New("cloning must start over, because the source's schema changed during the dump (a renamed table, or a changed view or FLOAT column)")
	}
	if err := c.createViews(ctx, before.views); err != nil {
		return err
	}
	// A MEMORY table would be empty after the next start, and the applier would fail on its rows again.
	if err := convertMemoryTables(ctx, c.fresh); err != nil {
		return err
	}
	if err := c.restoreGeneratedValues(ctx, &generated); err != nil {
		return err
	}
	if err := c.copyPreparedXA(ctx, xa); err != nil { // it comes after every ALTER TABLE, which prepared transactions would block
		return err
	}
	if err := c.converge(ctx); err != nil {
		return fmt.Errorf("cannot apply the writes made to non-transactional tables during the dump: %w", err)
	}
	return c.inherit(ctx)
}

// unversioned is state of the source that the dump's snapshot does not cover, and whose change
// neither the dump nor the applier would notice.
type unversioned struct {
	// renames counts RENAME TABLE statements: two tables that swap names would be swapped twice.
	renames int64
	views   []view
	floats  dumpColumns
}

func (c clone) readUnversioned(ctx context.Context) (u unversioned, err error) {
	row, err := c.source.Status(ctx, "Com_rename_table")
	if err == nil {
		u.renames = row.Int("Value")
		u.views, err = undumpableViews(ctx, c.source)
	}
	if err == nil {
		u.floats, err = floatColumns(ctx, c.source)
	}
	if err != nil {
		return u, fmt.Errorf("cannot read the source's schema: %w", err)
	}
	return u, nil
}

// floatColumns lists the stored FLOAT columns. Those with a scale are printed with all its digits anyway.
func floatColumns(ctx context.Context, source *server.Client) (dumpColumns, error) {
	tables, err := source.Rows(ctx, "SELECT table_schema AS db, table_name AS name"+server.UserTables+" AND engine NOT IN ('MRG_MyISAM', 'FEDERATED')")
	if err != nil {
		return nil, err
	}
	dumped := map[string]bool{}
	for _, table := range tables {
		dumped[sqlquote.MySQLIdentifier(table["db"], table["name"])] = true
	}
	columns, err := source.Rows(ctx, `SELECT table_schema AS db, table_name AS name, column_name FROM information_schema.COLUMNS
		WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
		AND data_type = 'float' AND numeric_scale IS NULL AND is_generated = 'NEVER' ORDER BY ordinal_position`)
	floats := dumpColumns{}
	for _, column := range columns {
		if table := sqlquote.MySQLIdentifier(column["db"], column["name"]); dumped[table] {
			floats[table] = append(floats[table], sqlquote.MySQLIdentifier(column["column_name"]))
		}
	}
	return floats, err
}

// loadDump loads a dump of the source, without the views that the dump would fail on.
func (c clone) loadDump(ctx context.Context, schema unversioned) error {
	dump := c.Tool("bin/mariadb-dump", "--user="+c.login.User,
		"--all-databases", "--single-transaction", "--master-data=1", "--gtid", "--routines", "--events", "--hex-blob", "--dump-history",
		"--max-allowed-packet=1G", "--ignore-table=mysql.gtid_slave_pos",
		"--skip-add-locks") // LOCK TABLES would leave out the sequence of a column with DEFAULT nextval()
	for _, v := range schema.views {
		dump.Args = append(dump.Args, "--ignore-table="+v.database+"."+v.name)
	}
	dump.Env = append(dump.Env, "MYSQL_PWD="+c.login.Password)
	return c.loadThroughProxy(ctx, dump, schema.floats)
}

func (c clone) loadThroughProxy(ctx context.Context, dump process.Spec, floats dumpColumns) error {
	socket := c.Volume.Path("run", "dump.sock")
	if err := os.RemoveAll(socket); err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", socket)
	if err != nil {
		return err
	}
	relayed := make(chan error, 1)
	go func() { relayed <- serveDumpProxy(ctx, listener, c.login, floats) }()
	dump.Args = append(dump.Args, "--protocol=socket", "--socket="+socket, "--skip-ssl")
	if err = c.Own(socket); err == nil {
		err = c.load(ctx, dump)
	}
	_ = listener.Close() // the dump may have failed before it connected
	return errors.Join(err, <-relayed)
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
	end := state.History.Position()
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

func convertMemoryTables(ctx context.Context, c *server.Client) error {
	tables, err := c.Rows(ctx, "SELECT table_schema AS db, table_name AS name"+server.UserTables+" AND engine = 'MEMORY'")
	for _, table := range tables {
		if err == nil {
			err = c.All(ctx, "ALTER TABLE "+sqlquote.MySQLIdentifier(table["db"], table["name"])+" ENGINE = InnoDB")
		}
	}
	return err
}

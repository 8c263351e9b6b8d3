package mysql

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

const beginSnapshot = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"

// comparison compares the source with the target.
type comparison struct{ *operation }

// run compares all tables while clients keep writing, and stores the result.
func (c comparison) run(ctx context.Context) error {
	c.printf("Waiting for the Dataset to catch up, and comparing the tables.")
	servers, err := c.serverStarts(ctx)
	if err != nil {
		return err
	}
	if err := workflow.InOrder(ctx, channel(c).catchUp, c.takeSnapshots, c.compareSchemas, c.compareRows); err != nil {
		return err
	}
	if c.VerifiedServers = ""; c.DifferentTable == "" {
		c.VerifiedServers = servers
	}
	if err := cmp.Or(c.source.exec(ctx, "COMMIT"), c.target.exec(ctx, "COMMIT"), c.save(ctx, workflow.Following)); err != nil {
		return err
	}
	if c.DifferentTable != "" {
		return fmt.Errorf("table %s differs between the source and the Dataset. %s", c.DifferentTable, startOver)
	}
	c.printf("All tables are equal.")
	return nil
}

// serverStarts changes when either server restarts or is replaced. The guard gives each start of the target a new UUID.
func (c comparison) serverStarts(ctx context.Context) (string, error) {
	source, sourceErr := c.source.value(ctx, "SELECT unix_timestamp() - variable_value FROM performance_schema.global_status WHERE variable_name = 'Uptime'")
	target, targetErr := c.target.value(ctx, "@@server_uuid")
	return source + " " + target, cmp.Or(sourceErr, targetErr)
}

// takeSnapshots starts a transaction on each server. Both show the same transactions of the source. The applier is
// paused at the source's snapshot, so that the source's clients do not wait for the replication lag.
func (c comparison) takeSnapshots(ctx context.Context) (err error) {
	// Controlling the applier would commit the main session's transaction.
	worker, err := c.target.connect(ctx)
	if err != nil {
		return err
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), workflow.StepTimeout)
		defer cancel()
		err = cmp.Or(err, worker.exec(cleanup, stopApplier, "START REPLICA SQL_THREAD"+forChannel))
		worker.close()
	}()
	if err := worker.exec(ctx, c.workerPrelude(), stopApplier); err != nil {
		return err
	}
	var executed string
	if err := c.withTablesLocked(ctx, func(ctx context.Context) (err error) {
		executed, err = c.source.value(ctx, "@@GLOBAL.gtid_executed")
		return cmp.Or(err, c.source.exec(ctx, beginSnapshot))
	}); err != nil {
		return err
	}
	missing, err := c.target.value(ctx, "GTID_SUBTRACT("+channel(c).sinceSnapshot(executed)+", @@GLOBAL.gtid_executed)")
	if missing != "" {
		err = worker.exec(ctx, "START REPLICA SQL_THREAD UNTIL SQL_AFTER_GTIDS = "+sqlquote.MySQLLiteral(missing)+forChannel)
	}
	if err != nil {
		return err
	}
	return cmp.Or(channel(c).awaitApplied(ctx, executed), c.target.exec(ctx, beginSnapshot))
}

// onBoth runs a query on the two servers concurrently.
func (c comparison) onBoth(ctx context.Context, query string) (source, target []row, err error) {
	var running sync.WaitGroup
	var sourceErr error
	running.Go(func() { source, sourceErr = c.source.rows(ctx, query) })
	target, err = c.target.rows(ctx, query)
	running.Wait()
	return source, target, cmp.Or(sourceErr, err)
}

func (c comparison) compareSchemas(ctx context.Context) error {
	different, err := c.differentObjects(ctx, "schema")
	return cmp.Or(err, workflow.Refusal("the schemas differ. If DDL was running on the source, repeat the command. Otherwise abort the import, and start again",
		different))
}

// differentObjects runs an embedded query for definitions on both servers, and names the first ten objects that differ.
func (c comparison) differentObjects(ctx context.Context, query string) ([]string, error) {
	source, target, err := c.onBoth(ctx, c.source.sql(query))
	if err != nil {
		return nil, err
	}
	counts := map[[2]string]int{}
	for _, r := range source {
		counts[[2]string{r["object"], r["definition"]}]++
	}
	for _, r := range target {
		counts[[2]string{r["object"], r["definition"]}]--
	}
	var different []string
	for key, count := range counts {
		if count != 0 {
			different = append(different, key[0])
		}
	}
	different = slices.Compact(slices.Sorted(slices.Values(different)))
	return different[:min(len(different), 10)], nil
}

// compareRows sets DifferentTable.
func (c comparison) compareRows(ctx context.Context) error {
	columns, err := c.source.rows(ctx, c.source.sql("columns"))
	if err != nil {
		return err
	}
	hashes := map[string][]string{}
	for _, column := range columns {
		table, value := c.source.qualified(column["tbl"]), sqlquote.MySQLIdentifier(column["name"])
		switch column["type"] {
		case "float": // Its text has only six digits.
			value = "CAST(" + value + " AS DOUBLE)"
		case "json": // A dump turns the decimal 1.50 inside a document into the equal number 1.5. The condition exposes any other change.
			value = fmt.Sprintf("concat(%s, CAST(CAST(%s AS CHAR) AS JSON))", survivesDump(value, "json"), value)
		}
		hashes[table] = append(hashes[table], "ifnull(sha2("+value+", 256), '-')")
	}
	c.DifferentTable = ""
	for _, table := range slices.Sorted(maps.Keys(hashes)) {
		source, target, err := c.onBoth(ctx, fmt.Sprintf(
			"SELECT count(*) AS n, sum(CAST(conv(left(sha2(concat(%s), 256), 16), 16, 10) AS UNSIGNED)) AS hash FROM %s", strings.Join(hashes[table], ", "), table))
		if err != nil {
			return fmt.Errorf("cannot compare table %s: %w", table, err)
		}
		if !slices.EqualFunc(source, target, maps.Equal) {
			c.DifferentTable = table
			break
		}
	}
	return nil
}

package postgresql

import (
	"cmp"
	"context"
	"fmt"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// cutover has PostgreSQL's steps of a workflow.Cutover.
type cutover struct {
	*operation
	options workflow.CutoverOptions
	// connectionLimit is that of the source's database.
	connectionLimit int
}

// Cutover closes the source and opens the Dataset.
func (i Importer) Cutover(ctx context.Context, database string, options workflow.CutoverOptions) error {
	o, err := i.open(ctx, database, !options.DryRun)
	defer o.close()
	if err != nil {
		return err
	}
	c := &cutover{operation: o, options: options}
	return workflow.Cutover{
		Import: o.forWorkflow(), Options: options,
		Description: fmt.Sprintf("The cutover compares all tables, closes database %q on %s to every client, and opens it in the Dataset.",
			database, o.Source["host"]),
		Check: c.check, Prepare: c.prepare, CloseSource: c.closeSource, OpenTarget: c.openTarget, ReopenSource: o.reopenSource, CleanUp: c.cleanUp,
		// The lost session's commit may not have reached the standbys.
		ConfirmTarget: func(ctx context.Context) error { return o.save(ctx, workflow.CleaningUp) },
		Reload: func(ctx context.Context) error {
			o.close()
			fresh, err := i.open(ctx, database, true)
			*o = *fresh
			return err
		},
		Completion: func(context.Context) error {
			o.printf("The import is complete. The source keeps its data, and stays closed.")
			return nil
		},
	}.Run(ctx)
}

func (c *cutover) check(ctx context.Context) error {
	return workflow.InOrder(ctx, c.connectSource, c.connectTarget, c.checkHealth, c.printWarnings)
}

func (c *cutover) prepare(ctx context.Context) error {
	err := workflow.InOrder(ctx, c.copyRoles, c.copyServerSettings, c.copySettings, c.checkClients, c.checkContents, c.refreshViews, c.awaitLowLag)
	if err != nil {
		return err
	}
	info, err := c.source.info(ctx)
	c.connectionLimit = info.ConnectionLimit
	return err
}

func (c *cutover) checkContents(ctx context.Context) error {
	if !c.options.SkipVerify {
		return c.verify(ctx)
	}
	servers, err := c.serverStarts(ctx)
	if err != nil || servers != c.VerifiedServers {
		return cmp.Or(err, workflow.ErrNotVerified)
	}
	return c.checkColumnsUnchanged(ctx)
}

func (c *cutover) refreshViews(ctx context.Context) error {
	views, err := psql.Column[string](ctx, c.source.db, sql("relations")+"SELECT name FROM relations WHERE relkind = 'm' AND relispopulated")
	if err != nil || len(views) == 0 {
		return err
	}
	c.printf("Refreshing %d materialized views.", len(views))
	return c.target.db.Exec(ctx, "SELECT set_config('tripod_import.views', "+psql.Array(views)+"::text, true)",
		"SET LOCAL search_path TO DEFAULT", "SET LOCAL row_security = on", "SET LOCAL TimeZone TO DEFAULT", sql("refresh_views"))
}

func (c *cutover) awaitLowLag(ctx context.Context) error {
	return workflow.AwaitLowLag(ctx, c.options.MaxPause, c.catchUp)
}

func (c *cutover) closeSource(ctx context.Context) error {
	return workflow.InOrder(ctx, c.source.fence, c.catchUp, c.checkHealth, c.checkColumnsUnchanged, c.copySequences, c.source.confirmFence)
}

func (c *cutover) openTarget(ctx context.Context) error {
	return c.save(ctx, workflow.CleaningUp, fmt.Sprintf(`ALTER DATABASE :"database" CONNECTION LIMIT %d`, c.connectionLimit))
}

func (c *cutover) copySequences(ctx context.Context) error {
	statements, err := c.source.sequenceValues(ctx)
	if err != nil {
		return err
	}
	return c.target.db.Exec(ctx, statements...)
}

// reopenSource may be called only if no commit that opens the target can be in progress.
func (o *operation) reopenSource(ctx context.Context) error {
	if err := o.source.admin.Exec(ctx, reopenStatement(o.database)); err != nil {
		return err
	}
	o.printf("The source accepts connections again.")
	return o.save(ctx, workflow.Following)
}

func reopenStatement(database string) string {
	return "ALTER DATABASE " + sqlquote.PostgresIdentifier(database) + " ALLOW_CONNECTIONS true"
}

func (c *cutover) cleanUp(ctx context.Context) error {
	err := c.dropSubscription(ctx)
	if err == nil && c.source.admin == nil {
		c.printf("Warning: the closed source database may still have the publication and the schema %s. They retain no WAL.", c.Name)
		err = c.connectSource(ctx)
	}
	if err == nil {
		err = c.cleanSource(ctx)
	}
	return err
}

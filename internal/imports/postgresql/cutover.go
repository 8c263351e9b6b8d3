package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
)

// stepTimeout limits a step that must not hang while the source is closed.
const stepTimeout = 20 * time.Second

// cutover has the steps of Cutover.
type cutover struct {
	*operation
	importer Importer
	options  workflow.CutoverOptions
}

// Cutover closes the source and opens the Dataset. After an error, exactly one of them is open, unless the error is exit.ErrUnknown
// or the command could not roll back an earlier cutover.
func (i Importer) Cutover(ctx context.Context, database string, options workflow.CutoverOptions) error {
	o, err := i.open(ctx, database, !options.DryRun)
	defer o.close()
	c := cutover{o, i, options}
	switch {
	case err != nil || o.Phase == "":
		return cmp.Or(err, workflow.ErrNoImport)
	case o.Phase == workflow.Completed:
		o.printf("The cutover of database %q has already completed.", database)
		return nil
	case o.Phase == workflow.CleaningUp && !options.DryRun:
		return c.cleanUp(ctx)
	case o.Phase != workflow.Following && (o.Phase != workflow.CuttingOver || options.DryRun):
		return errors.New(workflow.Unfinished(o.Phase))
	}
	if err := workflow.InOrder(ctx, c.connectSource, c.connectTarget, c.checkHealth, c.printWarnings); err != nil {
		return err
	}
	if options.DryRun {
		o.printf("The cutover compares all tables, closes database %q on %s to every client, and opens it in the Dataset.\n"+
			"Nothing was changed: add --yes to perform these steps.", database, o.Source["host"])
		return nil
	}
	return workflow.InOrder(ctx, c.copyRoles, c.copyServerSettings, c.copySettings, c.checkClients, c.checkContents, c.refreshViews, c.awaitLowLag,
		c.switchWrites, c.cleanUp)
}

func (c cutover) checkContents(ctx context.Context) error {
	if !c.options.SkipVerify {
		return c.verify(ctx)
	}
	servers, err := c.serverStarts(ctx)
	if err != nil || servers != c.VerifiedServers {
		return cmp.Or(err, workflow.ErrNotVerified)
	}
	return c.checkColumnsUnchanged(ctx)
}

func (c cutover) refreshViews(ctx context.Context) error {
	views, err := psql.Column[string](ctx, c.source.db, sql("relations")+"SELECT name FROM relations WHERE relkind = 'm' AND relispopulated")
	if err != nil || len(views) == 0 {
		return err
	}
	c.printf("Refreshing %d materialized views.", len(views))
	return c.target.db.Exec(ctx, "SELECT set_config('tripod_import.views', "+psql.Array(views)+"::text, true)",
		"SET LOCAL search_path TO DEFAULT", "SET LOCAL row_security = on", "SET LOCAL TimeZone TO DEFAULT", sql("refresh_views"))
}

func (c cutover) awaitLowLag(ctx context.Context) error {
	return workflow.AwaitLowLag(ctx, c.options.MaxPause, c.catchUp)
}

// switchWrites contains the whole pause. It returns nil if the target is open.
func (c cutover) switchWrites(ctx context.Context) error {
	info, err := c.source.info(ctx)
	if err != nil {
		return err
	}
	if err := c.save(ctx, workflow.CuttingOver); err != nil {
		return err
	}
	c.printf("Closing the source. If this command is killed, repeat it to end the pause.")
	began := time.Now()
	limited, cancel := context.WithTimeoutCause(ctx, c.options.MaxPause, fmt.Errorf("the pause reached --max-pause (%v)", c.options.MaxPause))
	defer cancel()
	err = workflow.InOrder(limited, c.source.fence, c.catchUp, c.checkHealth, c.checkColumnsUnchanged, c.copySequences, c.source.confirmFence)

	// An interrupt must not leave both databases closed.
	final, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
	defer cancel()
	if err == nil {
		err = c.save(final, workflow.CleaningUp, fmt.Sprintf(`ALTER DATABASE :"database" CONNECTION LIMIT %d`, info.ConnectionLimit))
	} else if c.reopenSource(final) == nil {
		return fmt.Errorf("the cutover was rolled back: %w", err)
	}
	if err != nil {
		if err := c.resolve(context.WithoutCancel(ctx), err); err != nil {
			return err
		}
	}
	c.Pause = time.Since(began).Round(time.Millisecond)
	c.printf("The Dataset accepts writes after a pause of %v. Point the clients at it.", c.Pause)
	return nil
}

func (c cutover) copySequences(ctx context.Context) error {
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
	return `ALTER DATABASE "` + strings.ReplaceAll(database, `"`, `""`) + `" ALLOW_CONNECTIONS true`
}

// resolve reconnects, possibly to new primaries, and lets the stored phase decide which database is open. It returns nil for the target.
func (c cutover) resolve(ctx context.Context, cause error) error {
	c.printf("Reconnecting, because %v.", cause)
	if err := workflow.Reconnect(ctx, c.options.RecoveryTimeout, reopenStatement(c.database), c.reconnect); err != nil {
		return err
	}
	if !c.Phase.TargetIsOpen() {
		return fmt.Errorf("the cutover was rolled back: %w", cause)
	}
	return nil
}

func (c cutover) reconnect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	c.close()
	fresh, err := c.importer.open(ctx, c.database, true)
	*c.operation = *fresh
	switch {
	case err != nil || c.Phase == "":
		return cmp.Or(err, workflow.ErrNoImport)
	case c.Phase.TargetIsOpen():
		return c.save(ctx, c.Phase) // The lost session's commit may not have reached the standbys.
	}
	return c.connectSource(ctx)
}

func (c cutover) cleanUp(ctx context.Context) error {
	err := c.dropSubscription(ctx)
	if err == nil && c.source.admin == nil {
		c.printf("Warning: the closed source database may still have the publication and the schema %s. They retain no WAL.", c.Name)
		err = c.connectSource(ctx)
	}
	if err == nil {
		err = c.cleanSource(ctx)
	}
	if err == nil {
		err = c.save(ctx, workflow.Completed)
	}
	if err != nil {
		return fmt.Errorf("the Dataset accepts writes, but the cleanup failed: %w. Repeat the command to drop replication slot %s", err, c.Name)
	}
	c.printf("The import is complete. The source keeps its data, and stays closed.")
	return nil
}

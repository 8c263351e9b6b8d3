package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
)

// cutover has the steps of Cutover.
type cutover struct {
	*operation
	importer Importer
	options  workflow.CutoverOptions
}

// Cutover makes the source read-only and the Dataset writable. After an error, exactly one of them is writable, unless the
// error is exit.ErrUnknown or the command could not resolve an earlier cutover.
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
		return workflow.InOrder(ctx, c.openTarget, c.cleanUp)
	case o.Phase != workflow.Following && (o.Phase != workflow.CuttingOver || options.DryRun):
		return errors.New(workflow.Unfinished(o.Phase))
	}
	if err := workflow.InOrder(ctx, c.connectSource, c.checkServers); err != nil {
		return err
	}
	check := checker{o}
	if err := requireAll(ctx, "the cutover cannot start", check.events, check.definers, check.references, check.timeZone, check.generatedValues,
		check.clients); err != nil {
		return err
	}
	if options.DryRun {
		o.printf("The cutover compares all tables, makes database %q on %s read-only, and makes it writable in the Dataset.\n"+
			"Nothing was changed: add --yes to perform these steps.", database, o.Source.Host)
		return nil
	}
	return workflow.InOrder(ctx, channel{o}.ensureRunning, c.checkContents, c.checkExpressions, c.checkServers, c.switchWrites, c.cleanUp)
}

func (c cutover) checkContents(ctx context.Context) error {
	if !c.options.SkipVerify {
		return comparison{c.operation}.run(ctx)
	}
	servers, err := comparison{c.operation}.serverStarts(ctx)
	if err == nil && servers != c.VerifiedServers {
		return workflow.ErrNotVerified
	}
	return err
}

// checkExpressions can be overridden, because MySQL may rewrite an expression into an equivalent one when it loads a dump.
func (c cutover) checkExpressions(ctx context.Context) error {
	if err := (channel{c.operation}).catchUp(ctx); err != nil {
		return err
	}
	different, err := comparison{c.operation}.differentObjects(ctx, "expressions")
	if err != nil || len(different) == 0 {
		return err
	}
	if c.options.SkipVerify {
		c.printf("Warning: the expressions or bodies of these objects differ between the source and the Dataset: %q.", different)
		return nil
	}
	return workflow.Refusal("expressions or bodies differ between the source and the Dataset. Compare them with SHOW CREATE. "+
		"If they are equivalent, repeat the command with --skip-verify", different)
}

// switchWrites contains the whole pause. It returns nil if the target is open.
func (c cutover) switchWrites(ctx context.Context) error {
	if err := workflow.AwaitLowLag(ctx, c.options.MaxPause, channel{c.operation}.catchUp); err != nil {
		return err
	}
	blocker, err := c.openBlocker(ctx, c.options.MaxPause+time.Second)
	if err != nil {
		return err
	}
	defer blocker.close()
	if err := c.save(ctx, workflow.CuttingOver); err != nil {
		return err
	}
	c.printf("Closing the source. If this command is killed, repeat it to end the pause.")
	began := time.Now()
	limited, cancel := context.WithTimeoutCause(ctx, c.options.MaxPause, fmt.Errorf("the pause reached --max-pause (%v)", c.options.MaxPause))
	defer cancel()
	if err = blocker.exec(limited, c.source.closeStatement()); err == nil {
		err = workflow.InOrder(limited, channel{c.operation}.catchUp, comparison{c.operation}.compareSchemas, c.awaitSourceReplicas, c.confirmSource)
	} else {
		err = fmt.Errorf("cannot make the source read-only, which waits for its open transactions: %w", err)
	}

	// An interrupt must not leave both databases closed.
	final, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
	defer cancel()
	if err == nil {
		err = c.openTarget(final)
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

// awaitSourceReplicas waits until the source has sent the fence to its connected replicas. One that lacks it would accept writes after a promotion.
func (c cutover) awaitSourceReplicas(ctx context.Context) error {
	var lagging []string
	err := workflow.Poll(ctx, fastPoll, "the source has sent its whole binlog to its replicas", func() (bool, error) {
		found, err := c.source.column(ctx, `SELECT concat(user, '@', host) FROM information_schema.PROCESSLIST
			WHERE command LIKE 'Binlog Dump%' AND state NOT LIKE '%has sent all binlog%'`)
		if err == nil {
			lagging = found
		}
		return len(found) == 0, err
	})
	if err != nil && len(lagging) > 0 {
		return fmt.Errorf("the source's replicas %q are behind. Let them catch up, or disconnect them: %w", lagging, err)
	}
	return err
}

// confirmSource checks the fence on the server that was compared.
func (c cutover) confirmSource(ctx context.Context) error {
	if closed, err := c.source.isReadOnly(ctx); !closed {
		return cmp.Or(err, errors.New("the source's database is still writable. Check that its address leads to a single server"))
	}
	return nil
}

// openTarget stores the decision first, because DDL cannot share a transaction with it.
func (c cutover) openTarget(ctx context.Context) error {
	if err := c.save(ctx, workflow.CleaningUp); err != nil {
		return err
	}
	return targetDatabase{c.operation}.makeWritable(ctx)
}

// reopenSource may be called only if no commit of the phase CleaningUp can be in progress.
func (o *operation) reopenSource(ctx context.Context) error {
	if err := o.source.terminate(ctx, lockHolder(o.blockerLock())); err != nil {
		return err
	}
	// An unnecessary ALTER SCHEMA would wait for the same transaction that has blocked the fence.
	closed, err := o.source.isReadOnly(ctx)
	if closed {
		err = o.source.exec(ctx, o.source.openStatement())
	}
	if err != nil {
		return fmt.Errorf("cannot make the source writable, which waits for its open transactions: %w", err)
	}
	o.printf("The source accepts writes again.")
	return o.save(ctx, workflow.Following)
}

// resolve reconnects, possibly to a new primary, and lets the stored phase decide which database opens. It returns nil for the target.
func (c cutover) resolve(ctx context.Context, cause error) error {
	c.printf("Reconnecting, because %v.", cause)
	if err := workflow.Reconnect(ctx, c.options.RecoveryTimeout, c.source.openStatement(), c.reconnect); err != nil {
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
	fresh, err := c.importer.open(ctx, c.target.database, true)
	*c.operation = *fresh
	switch {
	case err != nil || c.Phase == "":
		return cmp.Or(err, workflow.ErrNoImport)
	case c.Phase == workflow.Completed:
		return nil
	case c.Phase == workflow.CleaningUp:
		return c.openTarget(ctx)
	}
	return c.connectSource(ctx)
}

func (c cutover) cleanUp(ctx context.Context) error {
	if c.Phase == workflow.Completed { // Another command has finished while this one was reconnecting.
		return nil
	}
	err := channel{c.operation}.remove(ctx)
	if err == nil {
		err = c.save(ctx, workflow.Completed)
	}
	if err != nil {
		return fmt.Errorf("the Dataset accepts writes, but the cleanup failed: %w. Repeat the command", err)
	}
	c.printf("The import is complete. The source keeps its data, and stays read-only.")
	events, err := c.target.column(ctx, "SELECT event_name FROM information_schema.EVENTS WHERE event_schema = "+literal(c.target.database))
	if len(events) > 0 {
		c.printf("The scheduled events %q are disabled. Enable those that should run in the Dataset.", events)
	}
	return err
}

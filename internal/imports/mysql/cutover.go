package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// cutover has MySQL's steps of a workflow.Cutover.
type cutover struct {
	*operation
	options workflow.CutoverOptions
	// blocker is the session that closes the source.
	blocker *session
}

// Cutover makes the source read-only and the Dataset writable.
func (i Importer) Cutover(ctx context.Context, database string, options workflow.CutoverOptions) error {
	o, err := i.open(ctx, database, !options.DryRun)
	defer o.close()
	if err != nil {
		return err
	}
	c := &cutover{operation: o, options: options}
	defer func() { c.blocker.close() }()
	return workflow.Cutover{
		Import: o.forWorkflow(), Options: options,
		Description: fmt.Sprintf("The cutover compares all tables, makes database %q on %s read-only, and makes it writable in the Dataset.",
			database, o.Source.Host),
		Check: c.check, Prepare: c.prepare, CloseSource: c.closeSource, OpenTarget: c.openTarget, ConfirmTarget: c.openTarget,
		ReopenSource: o.reopenSource, CleanUp: channel{o}.remove, Completion: c.printCompletion,
		Reload: func(ctx context.Context) error {
			o.close()
			fresh, err := i.open(ctx, database, true)
			*o = *fresh
			return err
		},
	}.Run(ctx)
}

func (c *cutover) check(ctx context.Context) error {
	if err := workflow.InOrder(ctx, c.connectSource, c.checkServers); err != nil {
		return err
	}
	check := checker{c.operation}
	return requireAll(ctx, "the cutover cannot start", check.events, check.definers, check.references, check.timeZone, check.generatedValues, check.clients)
}

func (c *cutover) prepare(ctx context.Context) (err error) {
	replication := channel{c.operation}
	if err := workflow.InOrder(ctx, replication.ensureRunning, c.checkContents, c.checkExpressions, c.checkServers); err != nil {
		return err
	}
	if err := workflow.AwaitLowLag(ctx, c.options.MaxPause, replication.catchUp); err != nil {
		return err
	}
	c.blocker, err = c.openBlocker(ctx, c.options.MaxPause+time.Second)
	return err
}

func (c *cutover) checkContents(ctx context.Context) error {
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
func (c *cutover) checkExpressions(ctx context.Context) error {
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

func (c *cutover) closeSource(ctx context.Context) error {
	if err := c.blocker.exec(ctx, c.source.closeStatement()); err != nil {
		return fmt.Errorf("cannot make the source read-only, which waits for its open transactions: %w", err)
	}
	return workflow.InOrder(ctx, channel{c.operation}.catchUp, comparison{c.operation}.compareSchemas, c.awaitSourceReplicas, c.confirmSource)
}

// awaitSourceReplicas waits until the source has sent the fence to its connected replicas. One that lacks it would accept writes after a promotion.
func (c *cutover) awaitSourceReplicas(ctx context.Context) error {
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
func (c *cutover) confirmSource(ctx context.Context) error {
	if closed, err := c.source.isReadOnly(ctx); !closed {
		return cmp.Or(err, errors.New("the source's database is still writable. Check that its address leads to a single server"))
	}
	return nil
}

// openTarget stores the decision first, because DDL cannot share a transaction with it.
func (c *cutover) openTarget(ctx context.Context) error {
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

func (c *cutover) printCompletion(ctx context.Context) error {
	c.printf("The import is complete. The source keeps its data, and stays read-only.")
	events, err := c.target.column(ctx, "SELECT event_name FROM information_schema.EVENTS WHERE event_schema = "+sqlquote.MySQLLiteral(c.target.database))
	if len(events) > 0 {
		c.printf("The scheduled events %q are disabled. Enable those that should run in the Dataset.", events)
	}
	return err
}

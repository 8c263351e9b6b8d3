package mysql

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"tripod.dev/tripod/internal/imports/workflow"
)

// StartOptions describe an import.
type StartOptions struct {
	From Address
	// DryRun only checks the requirements.
	DryRun bool
}

// Start copies the database unless that is done, starts replication, and compares the tables.
func (i Importer) Start(ctx context.Context, options StartOptions) error {
	o, err := i.open(ctx, options.From.Database, !options.DryRun)
	defer o.close()
	if err != nil {
		return err
	}
	if o.Phase == "" || o.Phase == workflow.Completed {
		o.record = record{Name: "tripod_import_" + rand.Text()}
	}
	o.Source = options.From
	replication, target := channel{o}, targetDatabase{o}
	checks, steps := o.precheck, []func(context.Context) error{target.register, target.drop, o.copyDatabase}
	switch {
	case o.Phase == workflow.Following, o.Phase == workflow.CuttingOver && !options.DryRun:
		checks, steps = o.checkServers, nil
	case o.Phase != "" && o.Phase != workflow.Preparing:
		return errors.New(workflow.Unfinished(o.Phase))
	}
	if err := workflow.InOrder(ctx, o.connectSource, checks); err != nil {
		return err
	}
	if options.DryRun {
		o.printf("The checks have passed. The import copies database %q from %s, and then replicates its changes.\n"+
			"Nothing was changed: add --yes to perform these steps.", o.Source.Database, o.Source.Host)
		return nil
	}
	if err := workflow.InOrder(ctx, append(steps, replication.restart, comparison{o}.run)...); err != nil {
		return err
	}
	o.printf("The Dataset follows the source. Create the clients' accounts in the Dataset, and then run `tripodctl import cutover`.")
	return nil
}

func (o *operation) copyDatabase(ctx context.Context) error {
	collation, err := o.source.collation(ctx)
	if err != nil {
		return err
	}
	target := targetDatabase{o}
	if err := target.create(ctx, collation); err != nil {
		return err
	}
	o.printf("Copying the schema and the rows.")
	if err := o.copySnapshot(ctx); err != nil {
		return fmt.Errorf("the copy failed: %w. Repeat the command to copy again", err)
	}
	if err := target.alter(ctx, o.target.closeStatement()); err != nil {
		return err
	}
	if err := target.unlockAccounts(ctx); err != nil {
		return err
	}
	return o.save(ctx, workflow.Following)
}

// copySnapshot blocks the source's clients only until mysqldump has its snapshot.
func (o *operation) copySnapshot(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	log, result := &scriptLog{snapshotTaken: make(chan struct{})}, make(chan error, 1)
	err := o.withTablesLocked(ctx, func(limited context.Context) (err error) {
		if o.Snapshot, err = o.source.position(limited); err != nil {
			return err
		}
		running.Go(func() { result <- o.dump(ctx, log) })
		select {
		case <-log.snapshotTaken:
			return nil
		case err := <-result: // The dump cannot succeed while the tables are locked.
			return cmp.Or(err, errors.New("mysqldump has ended without a snapshot"))
		case <-limited.Done():
			return context.Cause(limited)
		}
	})
	if err != nil {
		return err
	}
	return <-result
}

package mysql

import (
	"cmp"
	"context"
	"fmt"

	"tripod.dev/tripod/internal/imports/workflow"
)

// Abort stops replication, and deletes the imported data. It is refused after a cutover.
func (i Importer) Abort(ctx context.Context, database string, options workflow.AbortOptions) error {
	o, err := i.open(ctx, database, !options.DryRun)
	defer o.close()
	switch {
	case err != nil || o.Phase == "":
		return cmp.Or(err, workflow.ErrNoImport)
	case o.Phase.TargetIsOpen():
		return fmt.Errorf("the import of database %q cannot be aborted after its cutover. See docs/import-mysql.md#go-back", database)
	case options.DryRun:
		o.printf("The abort stops replication, and deletes database %q in the Dataset.\nNothing was changed: add --yes to perform these steps.", database)
		return nil
	case options.SkipSource:
		o.printf("Warning: if the source returns and its database is read-only, run: %s", o.source.openStatement())
	default:
		if err := o.connectSource(ctx); err != nil {
			return fmt.Errorf("%w. If the source is permanently lost, pass --skip-source, which deletes the imported data nevertheless", err)
		}
	}
	if err := o.save(ctx, workflow.Aborting); err != nil {
		return err
	}
	target := targetDatabase{o}
	if err := workflow.InOrder(ctx, channel{o}.remove, target.drop); err != nil {
		return err
	}
	if o.OriginalCollation != "" {
		if err := target.create(ctx, o.OriginalCollation); err != nil {
			return err
		}
	}
	if err := target.unlockAccounts(ctx); err != nil {
		return err
	}
	if err := o.target.exec(ctx, "DELETE FROM tripod_import.imports WHERE db = "+literal(database)); err != nil {
		return err
	}
	o.printf("The import of database %q is aborted.", database)
	return nil
}

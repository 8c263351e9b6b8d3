package postgresql

import (
	"cmp"
	"context"
	"fmt"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
)

// Abort removes the import from both servers, and deletes the imported data. It is refused after a cutover.
func (i Importer) Abort(ctx context.Context, database string, options workflow.AbortOptions) error {
	o, err := i.open(ctx, database, !options.DryRun)
	defer o.close()
	switch {
	case err != nil || o.Phase == "":
		return cmp.Or(err, workflow.ErrNoImport)
	case o.Phase.TargetIsOpen():
		return fmt.Errorf("the import of database %q cannot be aborted, because the Dataset already accepts writes. See docs/import.md#go-back", database)
	case options.DryRun:
		o.printf("The abort deletes database %q in the Dataset, and drops replication slot %s on %s.\nNothing was changed: add --yes to perform these steps.",
			database, o.Name, o.Source["host"])
		return nil
	}
	steps := []func(context.Context) error{o.dropSubscription}
	if options.SkipSource {
		o.printf("Warning: if the source returns, drop its replication slot, publication and schema %s, and the slots pg_*_sync_* of this database. "+
			"If the database is closed, run: %s", o.Name, reopenStatement(database))
	} else if err := o.connectSource(ctx); err != nil {
		return fmt.Errorf("%w. If the source is permanently lost, pass --skip-source, which deletes the imported data nevertheless", err)
	} else {
		steps = append(steps, o.cleanSource)
	}
	if err := o.save(ctx, workflow.Aborting); err != nil {
		return err
	}
	if err := workflow.InOrder(ctx, append(steps, o.target.dropDatabase)...); err != nil {
		return err
	}
	// The empty database stays closed while the record exists, because a repeated abort would drop it again.
	forget := []string{"DELETE FROM tripod_import.imports WHERE database = :'database'"}
	if o.OriginalOwner != "" {
		if err := o.target.admin.Exec(ctx, `CREATE DATABASE :"database" TEMPLATE template0 CONNECTION LIMIT 0 OWNER `+o.OriginalOwner); err != nil {
			return err
		}
		forget = append(forget, `ALTER DATABASE :"database" CONNECTION LIMIT -1`)
	}
	if err := o.target.admin.Exec(ctx, forget...); err != nil {
		return err
	}
	o.printf("The import of database %q is aborted.", database)
	return nil
}

func (o *operation) dropSubscription(ctx context.Context) error {
	if exists, err := psql.Value[bool](ctx, o.target.admin, "SELECT true FROM pg_subscription WHERE subname = "+psql.Literal(o.Name)); !exists {
		return err
	}
	return workflow.InOrder(ctx, o.connectTarget, o.target.unsubscribe)
}

// cleanSource drops the slots. It also drops the publication and the marker, unless the database is closed to this command.
func (o *operation) cleanSource(ctx context.Context) error {
	id, err := o.target.admin.Text(ctx, "SELECT system_identifier FROM pg_control_system()")
	if err != nil {
		return err
	}
	if err := o.source.dropSlots(ctx, id); err != nil || o.source.db == nil {
		return err
	}
	return o.source.unpublish(ctx)
}

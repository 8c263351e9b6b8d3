package postgresql

import (
	"context"
	"fmt"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// Abort removes the import from both servers, and deletes the imported data. It is refused after a cutover.
func (i Importer) Abort(ctx context.Context, database string, options workflow.AbortOptions) error {
	o, err := i.open(ctx, database, !options.DryRun)
	defer o.close()
	if err != nil {
		return err
	}
	return workflow.Abort{
		Import: o.forWorkflow(), Options: options, Page: "docs/import.md#go-back",
		Description:     fmt.Sprintf("The abort deletes database %q in the Dataset, and drops replication slot %s on %s.", database, o.Name, o.Source["host"]),
		SourceLeftovers: fmt.Sprintf("drop its replication slot, publication and schema %s, and the slots pg_*_sync_* of this database", o.Name),
		Remove:          func(ctx context.Context) error { return o.remove(ctx, options.SkipSource) },
	}.Run(ctx)
}

func (o *operation) remove(ctx context.Context, skipSource bool) error {
	steps := []workflow.Step{o.dropSubscription}
	if !skipSource {
		steps = append(steps, o.cleanSource)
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
	return o.target.admin.Exec(ctx, forget...)
}

func (o *operation) dropSubscription(ctx context.Context) error {
	if exists, err := psql.Value[bool](ctx, o.target.admin, "SELECT true FROM pg_subscription WHERE subname = "+sqlquote.PostgresLiteral(o.Name)); !exists {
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

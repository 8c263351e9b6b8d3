package mysql

import (
	"context"
	"fmt"

	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

// Abort stops replication, and deletes the imported data. It is refused after a cutover.
func (i Importer) Abort(ctx context.Context, database string, options workflow.AbortOptions) error {
	o, err := i.open(ctx, database, !options.DryRun)
	defer o.close()
	if err != nil {
		return err
	}
	return workflow.Abort{
		Import: o.forWorkflow(), Options: options, Page: "docs/import-mysql.md#go-back", Remove: o.remove,
		Description:     fmt.Sprintf("The abort stops replication, and deletes database %q in the Dataset.", database),
		SourceLeftovers: "check whether it accepts writes",
	}.Run(ctx)
}

func (o *operation) remove(ctx context.Context) error {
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
	return o.target.exec(ctx, "DELETE FROM tripod_import.imports WHERE db = "+sqlquote.MySQLLiteral(o.target.database))
}

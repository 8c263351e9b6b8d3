package postgresql

import (
	"context"
	"fmt"
	"slices"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/internal/sqlquote"
)

const oldestSource = 13

// checkTargetIsEmpty must pass before an import is recorded, because the import replaces the database.
func (s starter) checkTargetIsEmpty(ctx context.Context) (err error) {
	if s.OriginalOwner, err = s.target.owner(ctx); err != nil || s.OriginalOwner == "" {
		return err
	}
	if err := s.connectTarget(ctx); err != nil {
		return err
	}
	objects, err := psql.Column[string](ctx, s.target.db, `SELECT pg_describe_object(tableoid, oid, 0) FROM (
		SELECT tableoid, oid FROM pg_class WHERE oid >= 16384 AND relpersistence <> 't' AND relkind NOT IN ('i', 't')
		UNION ALL SELECT tableoid, oid FROM pg_proc WHERE oid >= 16384
		UNION ALL SELECT tableoid, oid FROM pg_type WHERE oid >= 16384 AND typtype IN ('d', 'e', 'r')
		UNION ALL SELECT 'pg_largeobject'::regclass, oid FROM pg_largeobject_metadata) objects LIMIT 5`)
	if err != nil {
		return err
	}
	return workflow.Refusal(fmt.Sprintf("database %q of the Dataset is not empty, and nothing was changed. Use a new Dataset, or drop the database. It contains",
		s.database), objects)
}

// precheck reports every unmet requirement at once.
func (s starter) precheck(ctx context.Context) error {
	info, err := s.source.info(ctx)
	if err != nil {
		return err
	}
	local, err := psql.Value[databaseInfo](ctx, s.target.admin, sql("database"))
	if err != nil {
		return err
	}
	if info.Version < oldestSource || info.Version > local.Version {
		return fmt.Errorf("the source runs PostgreSQL %d, but this Dataset can import only versions %d to %d", info.Version, oldestSource, local.Version)
	}
	problems, err := psql.Column[string](ctx, s.source.db, sql("relations", "source_problems"))
	if err != nil {
		return err
	}
	// A managed service may forbid the fence. The user should learn that before the copy.
	if _, err := s.source.admin.Script(ctx, "BEGIN; "+closeDatabase+"; ROLLBACK;"); err != nil {
		problems = append(problems, "the cutover could not close the database, because "+err.Error())
	}
	tables, err := s.source.tables(ctx, s.SkipRows)
	if err != nil {
		return err
	}
	for _, t := range tables {
		if t.Problem != "" {
			problems = append(problems, "table "+t.Name+" "+t.Problem)
		}
	}
	missing, err := s.missingInImage(ctx, info)
	if err != nil {
		return err
	}
	_, unusable, err := s.differentServerSettings(ctx)
	if err != nil {
		return err
	}
	return workflow.Refusal(fmt.Sprintf("database %q cannot be imported", s.database), slices.Concat(problems, missing, unusable))
}

func (s starter) missingInImage(ctx context.Context, info databaseInfo) ([]string, error) {
	problems, err := psql.Column[string](ctx, s.target.admin, `SELECT format('extension %I is not in the Dataset''s image. Add it, or drop it on the source', e)
		FROM unnest(`+psql.Array(info.Extensions)+") e WHERE e NOT IN (SELECT name FROM pg_available_extensions)")
	if err != nil || s.options.DatasetLocale {
		return problems, err
	}
	for _, locale := range slices.Compact(info.LibcLocales) {
		if err := s.target.admin.Exec(ctx, "SELECT set_config('lc_time', "+sqlquote.PostgresLiteral(locale)+", true)"); sqlState(err) != "" {
			problems = append(problems, fmt.Sprintf("locale %s is not in the Dataset's image. Add it, or pass --dataset-locale to accept another sort order", locale))
		} else if err != nil {
			return nil, err
		}
	}
	return problems, nil
}

func (o *operation) printWarnings(ctx context.Context) error {
	warnings, err := psql.Column[string](ctx, o.source.db, sql("source_warnings"))
	for _, w := range warnings {
		o.printf("Warning: %s.", w)
	}
	return err
}

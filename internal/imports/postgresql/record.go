package postgresql

import (
	"context"
	"time"

	"tripod.dev/tripod/internal/imports/psql"
	"tripod.dev/tripod/internal/imports/workflow"
)

// record is the stored state of an import. It is a row in the target's maintenance database, so it fails over with the data.
type record struct {
	// Name is the name of the publication, the slot, the subscription and the marker's schema.
	Name     string         `json:"name"`
	Phase    workflow.Phase `json:"phase"`
	Source   Address        `json:"source"`
	SkipRows []string       `json:"skipRows,omitempty"`
	// OriginalOwner is the quoted owner of the empty database that the import has replaced, if there was one.
	OriginalOwner string `json:"originalOwner,omitempty"`
	// Schema is the result of schema.sql when the schema was copied.
	Schema map[string]string `json:"schema,omitempty"`
	// VerifiedServers is the result of serverStarts at the last comparison, if that found no difference.
	VerifiedServers string `json:"verifiedServers,omitempty"`
	// VerifiedColumns is the result of column_versions.sql at the start of that comparison.
	VerifiedColumns string `json:"verifiedColumns,omitempty"`
	// DifferentTable is the table that differed in the last comparison.
	DifferentTable string        `json:"differentTable,omitempty"`
	Pause          time.Duration `json:"pause,omitempty"`
}

func loadRecords(ctx context.Context, admin *psql.Session) ([]record, error) {
	if exists, err := psql.Value[bool](ctx, admin, "SELECT to_regclass('tripod_import.imports') IS NOT NULL"); !exists {
		return nil, err
	}
	return psql.Column[record](ctx, admin, "SELECT state FROM tripod_import.imports ORDER BY database")
}

// save stores the record in one transaction with the statements. It returns when the synchronous standbys have the commit.
func (o *operation) save(ctx context.Context, phase workflow.Phase, statements ...string) error {
	o.Phase = phase
	return o.target.admin.Exec(ctx, append(statements,
		"CREATE SCHEMA IF NOT EXISTS tripod_import",
		"CREATE TABLE IF NOT EXISTS tripod_import.imports (database text PRIMARY KEY, state jsonb NOT NULL)",
		"INSERT INTO tripod_import.imports VALUES (:'database', "+psql.JSON(o.record)+") ON CONFLICT (database) DO UPDATE SET state = excluded.state")...)
}

package postgresql

import (
	"os"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/imports/workflow"
	"tripod.dev/tripod/test/released"
)

// The sample is a dump of the schema tripod_import during an import. If tripodctl hashed the source's schema differently
// than the release did, it would refuse the cutover.
func TestReleasedImport(t *testing.T) {
	released.Sample(t, "tripodctl-import-postgresql.sql.xz", func(t *testing.T) []byte {
		r := newRig(t)
		r.source.Exec(releasedSchema)
		r.options.SkipRows = []string{"public.cache"}
		r.must(r.start())
		dump := released.Pipe(t, nil, celltest.Binary("pg_dump"), "--schema=tripod_import", r.target.SuperuserDSN()+" dbname=postgres")
		return released.Pipe(t, dump, "xz")
	}, func(t *testing.T, content []byte) {
		if *sourceBinaries != "" || os.Getenv("POSTGRESQL_PROGRAMS") != "" {
			t.Skip("the sample requires the default major version of PostgreSQL")
		}
		r := newRig(t)
		r.source.Exec(releasedSchema)
		dump := released.Pipe(t, content, "xz", "--decompress")
		released.Pipe(t, dump, celltest.Binary("psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=1", r.target.SuperuserDSN()+" dbname=postgres")
		o, err := r.open(t.Context(), "app", false)
		defer o.close()
		r.must(err)
		if o.Phase != workflow.Following || !strings.HasPrefix(o.Name, "tripod_import") || o.OriginalOwner != "app" {
			t.Fatalf("tripodctl reads the record %+v", o.record)
		}
		released.Equal(t, o.SkipRows, []string{"public.cache"})
		o.Source["port"] = r.options.From["port"]
		r.must(o.connectSource(t.Context()))
		schema, err := o.source.schema(t.Context())
		r.must(err)
		// The hashes of published tables contain OIDs of the original publication, which this source lacks.
		for _, name := range []string{"public.cache", "public.total"} {
			if schema[name] == "" || schema[name] != o.Schema[name] {
				t.Errorf("the hash of %s is %q, but the release stored %q", name, schema[name], o.Schema[name])
			}
		}
	})
}

const releasedSchema = "CREATE UNLOGGED TABLE cache (key text PRIMARY KEY); CREATE VIEW total AS SELECT count(*) FROM orders"

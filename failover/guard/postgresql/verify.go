package postgresql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// verifySettings make every copy print a value in the same way and bound the load of a query.
var verifySettings = map[string]string{
	"application_name": "tripod-verify", "timezone": "UTC", "intervalstyle": "postgres", "extra_float_digits": "3",
	"bytea_output": "hex", "lc_monetary": "C", "quote_all_identifiers": "off", "role": "none",
	"default_transaction_read_only": "on", "row_security": "off", "statement_timeout": "30s", "lock_timeout": "500ms",
	"max_parallel_workers_per_gather": "0", "jit": "off", "enable_seqscan": "off", "enable_tidscan": "on",
	// A table that was replaced by a view must not run its owner's functions as the superuser.
	"restrict_nonsystem_relation_kind": "view, foreign-table",
}

// verifiedTables selects the logged user tables, materialized views and large objects.
const verifiedTables = `FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
	WHERE c.relkind IN ('r', 'm') AND c.relpersistence = 'p' AND c.relispopulated
	AND (n.nspname NOT IN ('pg_catalog', 'information_schema') OR c.oid = 'pg_largeobject'::regclass)`

// verifier implements guard.Verifier. It connects as the superuser over the local socket.
type verifier struct{ *programs }

// localConn is a connection that returns all values as text.
type localConn struct{ *pgconn.PgConn }

func (v verifier) connect(ctx context.Context, database string) (localConn, error) {
	config, err := pgconn.ParseConfig("host=/ user=postgres sslmode=disable target_session_attrs=any")
	if err != nil {
		return localConn{}, err
	}
	config.Host, config.Port, config.Database = v.volume.Path("run"), uint16(v.cfg.Port), cmp.Or(database, "postgres")
	config.RuntimeParams = parameters.Session()
	maps.Copy(config.RuntimeParams, verifySettings)
	conn, err := pgconn.ConnectConfig(ctx, config)
	return localConn{conn}, err
}

func (c localConn) close() {
	if c.PgConn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.Close(ctx) // the socket is closed in any case
}

func (c localConn) exec(ctx context.Context, statements string) error {
	return c.Exec(ctx, statements).Close()
}

// query returns NULL as an empty string.
func (c localConn) query(ctx context.Context, sql string, args ...string) ([][]string, error) {
	values := make([][]byte, len(args))
	for i, arg := range args {
		values[i] = []byte(arg)
	}
	result := c.ExecParams(ctx, sql, values, nil, nil, nil).Read()
	rows := make([][]string, len(result.Rows))
	for i, row := range result.Rows {
		for _, value := range row {
			if !utf8.Valid(value) {
				return nil, errors.New("PostgreSQL returned text that is not UTF-8")
			}
			rows[i] = append(rows[i], string(value))
		}
	}
	return rows, result.Err
}

// row runs a query that returns exactly one row.
func (c localConn) row(ctx context.Context, sql string, args ...string) ([]string, error) {
	rows, err := c.query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 {
		return nil, fmt.Errorf("a query returned %d rows instead of one", len(rows))
	}
	return rows[0], nil
}

func (v verifier) queryOnce(ctx context.Context, database, sql string) ([][]string, error) {
	conn, err := v.connect(ctx, database)
	if err != nil {
		return nil, err
	}
	defer conn.close()
	return conn.query(ctx, sql)
}

// Databases omits templates, because a connection to a template blocks CREATE DATABASE.
func (v verifier) Databases(ctx context.Context) (names []string, err error) {
	rows, err := v.queryOnce(ctx, "postgres", "SELECT datname FROM pg_database WHERE NOT datistemplate")
	for _, row := range rows {
		names = append(names, row[0])
	}
	return names, err
}

// Tables estimates sizes from files and statistics, because pg_table_size waits for locks. A chunk
// has fewer pages when most of the table's data is in its TOAST table.
func (v verifier) Tables(ctx context.Context, database string) (tables []*agentv1.VerifyTable, err error) {
	const pagesPerChunk = 1024
	rows, err := v.queryOnce(ctx, database, `SELECT n.nspname, c.relname, current_setting('block_size'),
		coalesce((pg_stat_file(pg_relation_filepath(c.oid), true)).size / current_setting('block_size')::int, 0), c.relpages,
		(SELECT greatest(t.relpages, (pg_stat_file(pg_relation_filepath(t.oid), true)).size / current_setting('block_size')::int)
			FROM pg_class t WHERE t.oid = c.reltoastrelid) `+verifiedTables)
	for _, row := range rows {
		pages := max(1, integer(row[3]), integer(row[4]))
		chunkPages := max(1, pagesPerChunk*pages/(pages+integer(row[5])))
		tables = append(tables, &agentv1.VerifyTable{Schema: row[0], Name: row[1], SizeBytes: pages * integer(row[2]), ChunkSize: chunkPages * slotsPerPage})
	}
	return tables, err
}

// integer is 0 for NULL.
func integer(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

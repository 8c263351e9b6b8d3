package mariadb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"tripod.dev/tripod/failover/driver/mariadb/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// verifySettings make every copy return a value as the same bytes, whatever the server's defaults
// are. A scan of a table without a primary key stays open between chunks, hence the long timeout.
const verifySettings = `SET NAMES utf8mb4, character_set_results = NULL, time_zone = '+00:00', sql_mode = '',
	sql_select_limit = 18446744073709551615, sql_big_selects = 1, max_statement_time = 0, query_cache_type = OFF,
	lock_wait_timeout = 1, net_write_timeout = 120, wait_timeout = 120,
	idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0`

// verifier implements guard.Verifier. It connects as the guard's user over the local socket.
type verifier struct{ *place }

// session is a single connection, which a transaction needs.
type session struct {
	client *server.Client
	conn   *sql.Conn
}

func (v verifier) openSession(ctx context.Context) (*session, error) {
	client := server.Open(v.local())
	conn, err := client.Session(ctx)
	if err != nil {
		client.Close()
		return nil, err
	}
	s := &session{client, conn}
	if err := s.exec(ctx, verifySettings, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY"); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) close() {
	_ = s.conn.Close() // the connection may be broken already
	s.client.Close()
}

func (s *session) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := s.conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// query returns NULL as an empty string.
func (s *session) query(ctx context.Context, query string, args ...any) (all [][]string, err error) {
	rows, err := s.conn.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	values, targets := scanTargets(len(columns))
	for err == nil && rows.Next() {
		err = rows.Scan(targets...)
		row := make([]string, len(values))
		for i, value := range values {
			row[i] = string(value)
		}
		all = append(all, row)
	}
	return all, errors.Join(err, rows.Err())
}

func scanTargets(columns int) ([]sql.RawBytes, []any) {
	values, targets := make([]sql.RawBytes, columns), make([]any, columns)
	for i := range values {
		targets[i] = &values[i]
	}
	return values, targets
}

// Databases omits the system schemas and tripod, whose tables differ between copies by design.
func (v verifier) Databases(ctx context.Context) (names []string, err error) {
	c := server.Open(v.local())
	defer c.Close()
	rows, err := c.Rows(ctx, `SELECT schema_name AS name FROM information_schema.SCHEMATA
		WHERE BINARY schema_name NOT IN ('mysql', 'information_schema', 'performance_schema', 'sys', 'tripod')`)
	for _, row := range rows {
		names = append(names, row["name"])
	}
	return names, err
}

func (v verifier) Tables(ctx context.Context, database string) (tables []*agentv1.VerifyTable, err error) {
	const chunkBytes, maxChunkRows, assumedRowBytes = 8 << 20, 50000, 1024
	c := server.Open(v.local())
	defer c.Close()
	rows, err := c.Rows(ctx, `SELECT table_name AS name, data_length AS size, avg_row_length AS width FROM information_schema.TABLES
		WHERE table_schema = ? AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')`, database)
	if err != nil {
		return nil, fmt.Errorf("cannot list the tables: %w", err)
	}
	for _, row := range rows {
		width := row.Int("width")
		if width == 0 {
			width = assumedRowBytes
		}
		tables = append(tables, &agentv1.VerifyTable{Name: row["name"], SizeBytes: row.Int("size"), ChunkSize: min(max(1, chunkBytes/width), maxChunkRows)})
	}
	return tables, nil
}

package mysqlfamily

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Scanner lists and reads tables for a guard.Verifier. It connects as the guard's user over the local socket.
type Scanner struct {
	*Place
	// Settings is a SET statement that makes every replica return a value as the same bytes.
	Settings string
	// NotGenerated and StoredGenerated are conditions on information_schema.COLUMNS.
	NotGenerated, StoredGenerated string
	// JustStarted is a condition on information_schema.PROCESSLIST: the statement has run for about a second at most.
	JustStarted string
}

// Reader implements guard.Snapshot on a single connection.
type Reader struct {
	// Admin runs the statements that are not part of the transaction.
	Admin *server.Client

	scanner    Scanner
	conn       *sql.Conn
	database   string
	checkNoDDL func(ctx context.Context, table string) error
	scan       *tableScan
}

// NewReader connects, and begins no transaction yet. checkNoDDL must return ErrSchemaChanged if DDL may have changed a table after Begin.
func (v Scanner) NewReader(ctx context.Context, database string, checkNoDDL func(ctx context.Context, table string) error) (*Reader, error) {
	s, err := v.NewReaderAt(ctx, v.Local())
	if err == nil {
		s.database, s.checkNoDDL = database, checkNoDDL
	}
	return s, err
}

// NewReaderAt connects to any server. The reader runs queries, but cannot scan a table in chunks.
func (v Scanner) NewReaderAt(ctx context.Context, login server.Login) (*Reader, error) {
	client := server.Open(login)
	conn, err := client.Session(ctx)
	if err != nil {
		client.Close()
		return nil, err
	}
	s := &Reader{Admin: client, scanner: v, conn: conn}
	if err := s.exec(ctx, v.Settings, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY"); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Begin takes a new snapshot.
func (s *Reader) Begin(ctx context.Context) error {
	// Rolling back to the savepoint releases the metadata locks, and keeps the snapshot.
	return s.exec(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SAVEPOINT chunk")
}

// ReleaseLocks releases the metadata locks that were taken since Begin, and keeps the snapshot.
func (s *Reader) ReleaseLocks(ctx context.Context) error {
	return s.exec(ctx, "ROLLBACK TO SAVEPOINT chunk")
}

// Close ends the transaction and the connections.
func (s *Reader) Close() {
	s.endScan()
	_ = s.conn.Close() // the connection may be broken already
	s.Admin.Close()
}

func (s *Reader) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := s.conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// Query returns NULL as an empty string.
func (s *Reader) Query(ctx context.Context, query string, args ...any) (all [][]string, err error) {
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
func (v Scanner) Databases(ctx context.Context) (names []string, err error) {
	c := server.Open(v.Local())
	defer c.Close()
	rows, err := c.Rows(ctx, `SELECT schema_name AS name FROM information_schema.SCHEMATA
		WHERE BINARY schema_name NOT IN ('mysql', 'information_schema', 'performance_schema', 'sys', 'tripod')`)
	for _, row := range rows {
		names = append(names, row["name"])
	}
	return names, err
}

// Tables lists the base tables of a database.
func (v Scanner) Tables(ctx context.Context, database string) (tables []*agentv1.VerifyTable, err error) {
	const chunkBytes, maxChunkRows, assumedRowBytes = 8 << 20, 50000, 1024
	c := server.Open(v.Local())
	defer c.Close()
	rows, err := c.Rows(ctx, `SELECT table_name AS name, data_length AS size, avg_row_length AS width FROM information_schema.TABLES
		WHERE table_schema = ? AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')`, database)
	indexes, indexErr := c.Rows(ctx, `SELECT table_name AS name FROM information_schema.STATISTICS
		WHERE table_schema = ? AND index_name <> 'PRIMARY' AND seq_in_index = 1`, database)
	if err := errors.Join(err, indexErr); err != nil {
		return nil, fmt.Errorf("cannot list the tables: %w", err)
	}
	lookupsPerRow := map[string]int64{}
	for _, index := range indexes {
		lookupsPerRow[index["name"]]++
	}
	for _, row := range rows {
		width := row.Int("width")
		if width == 0 {
			width = assumedRowBytes
		}
		chunkRows := min(max(1, chunkBytes/width), maxChunkRows)
		if lookups := lookupsPerRow[row["name"]]; lookups > 0 {
			chunkRows = min(chunkRows, maxChunkLookups/lookups)
		}
		tables = append(tables, &agentv1.VerifyTable{Name: row["name"], SizeBytes: row.Int("size"), ChunkSize: chunkRows})
	}
	return tables, nil
}

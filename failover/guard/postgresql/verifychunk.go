package postgresql

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5/pgconn"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// slotsPerPage exceeds the number of rows that fit into a page of any block size. A cursor is
// page*slotsPerPage + line pointer. Rows have the same ctid on every physical replica, so a chunk
// is a range of ctids, and a table needs no primary key.
const slotsPerPage = 2048

// tableQuery reads a table's definition as of the snapshot. Values of reg* types are compared as
// OIDs, because their text depends on the current catalog.
const tableQuery = `SELECT c.oid, c.relfilenode, format('%I.%I', n.nspname, c.relname),
	(SELECT string_agg(format('t.%I', attname) || CASE WHEN atttypid IN (SELECT oid FROM pg_type
		WHERE typnamespace = 'pg_catalog'::regnamespace AND typname LIKE 'reg%') THEN '::oid' ELSE '' END, ', ' ORDER BY attnum)
		FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
	(SELECT string_agg(format('%L || format(%L, t.%I)', attname || ' = ',
			CASE WHEN atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype) THEN '%s' ELSE '%L' END, attname), ' || '', '' || ' ORDER BY attnum)
		FROM pg_index i JOIN pg_attribute ON attrelid = i.indrelid AND attnum = ANY (i.indkey[0:i.indnkeyatts - 1])
		WHERE i.indrelid = c.oid AND i.indisprimary) ` + verifiedTables + ` AND n.nspname = $1 AND c.relname = $2`

// catalogVersionQuery changes with every DDL statement that changes how a table's rows are printed.
const catalogVersionQuery = `SELECT (SELECT count(*) || '/' || sum(hashtext(a.ctid || '/' || a.xmin)) FROM pg_attribute a
		WHERE a.attrelid = ANY (ARRAY(SELECT oid FROM pg_class WHERE relkind = 'c') || $1::oid)),
	(SELECT count(*) || '/' || sum(hashtext(e.ctid || '/' || e.xmin)) FROM pg_enum e),
	(SELECT xmin FROM pg_class WHERE oid = $1::oid)`

// relation is a table as the snapshot sees it. The last three fields are SQL expressions.
type relation struct{ oid, filenode, name, columns, key string }

// Read holds the table's lock only while it reads the chunk.
func (s *snapshot) Read(ctx context.Context, r *agentv1.VerifyRequest) (*agentv1.VerifyChunk, error) {
	if err := s.reader.exec(ctx, "SAVEPOINT chunk"); err != nil {
		return nil, err
	}
	chunk, err := s.readChunk(ctx, r)
	var failure *pgconn.PgError
	if errors.As(err, &failure) {
		switch failure.Code {
		case "42P01", "42703", "3F000": // undefined table, column or schema
			chunk, err = &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_SCHEMA_CHANGED}, nil
		case "XX001", "XX002", "58P01": // data corrupted, index corrupted, undefined file
			chunk, err = &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_CORRUPT, Reason: failure.Message}, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return chunk, s.reader.exec(ctx, "ROLLBACK TO chunk; RELEASE chunk")
}

func (s *snapshot) readChunk(ctx context.Context, r *agentv1.VerifyRequest) (*agentv1.VerifyChunk, error) {
	found, err := s.reader.query(ctx, tableQuery, r.GetTable().GetSchema(), r.GetTable().GetName())
	if err != nil || len(found) == 0 {
		return &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_ABSENT}, err
	}
	table := relation{found[0][0], found[0][1], found[0][2], found[0][3], found[0][4]}
	chunk, err := s.checksum(ctx, table, integer(string(r.GetCursor())), r.GetLimit())
	if err != nil {
		return nil, err
	}
	// TRUNCATE and table rewrites are not MVCC-safe. The lock of the read is still held here. After a
	// rename it is on another table, and pg_relation_size would take a second lock and could deadlock.
	current, err := s.reader.row(ctx, `SELECT to_regclass($1)::oid, pg_relation_filenode($2::oid),
		CASE WHEN to_regclass($1)::oid = $2::oid THEN pg_relation_size($2::oid) END, current_setting('block_size')`, table.name, table.oid)
	if err != nil {
		return nil, err
	}
	unchanged := current[0] == table.oid && current[1] == table.filenode
	if unchanged && r.GetStrict() {
		unchanged, err = s.catalogUnchanged(ctx, table)
	}
	if !unchanged {
		return &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_SCHEMA_CHANGED}, err
	}
	size, blockSize := integer(current[2]), integer(current[3])
	if len(r.GetCursor()) == 0 && size <= maxIndexCheckBytes {
		if err := s.checkIndexes(ctx, table); err != nil {
			return nil, err
		}
	}
	chunk.Last = integer(string(chunk.GetNextCursor()))/slotsPerPage*blockSize >= size
	chunk.SizeBytes = r.GetLimit() / slotsPerPage * blockSize
	return chunk, nil
}

// maxIndexCheckBytes is the size of the largest table whose indexes are checked. amcheck reads a whole table in one statement.
const maxIndexCheckBytes = 256 << 20

// checkIndexes runs amcheck on the table's B-tree indexes. It uses the extension only in pg_catalog,
// because the owner of another schema could replace the function that the superuser calls.
func (s *snapshot) checkIndexes(ctx context.Context, table relation) error {
	indexes, err := s.reader.query(ctx, `SELECT c.oid FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = c.relam
		WHERE indrelid = $1::oid AND indisvalid AND amname = 'btree' AND to_regprocedure('pg_catalog.bt_index_check(regclass, boolean)') IS NOT NULL`, table.oid)
	for _, index := range indexes {
		if _, err := s.reader.query(ctx, "SELECT pg_catalog.bt_index_check($1::oid::regclass, true)", index[0]); err != nil {
			return err
		}
	}
	return err
}

// checksum sums a 64-bit hash of each row's ctid and text. It calls type output functions directly,
// because a cast to text could be a function that a user has defined.
func (s *snapshot) checksum(ctx context.Context, table relation, from, limit int64) (*agentv1.VerifyChunk, error) {
	ctid := func(slot int64) string {
		return fmt.Sprintf("'(%d,%d)'", min(slot/slotsPerPage, math.MaxUint32-1), slot%slotsPerPage)
	}
	key := "NULL"
	if limit == 1 {
		key = "min(" + strings.TrimPrefix(table.key+" || ', ' || ", " || ', ' || ") + "'ctid ' || format('%s', t.ctid))"
	}
	row, err := s.reader.row(ctx, fmt.Sprintf(`SELECT count(*), sum(hashtextextended(textin(record_out(ROW(%s))) COLLATE "C", 0)), %s
		FROM ONLY %s t WHERE t.ctid >= %s AND t.ctid < %s`, strings.TrimSuffix("t.ctid, "+table.columns, ", "), key, table.name, ctid(from), ctid(from+limit)))
	if err != nil {
		return nil, err
	}
	return &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_READ, Definition: xxhash.Sum64String(table.filenode + " " + table.columns),
		Rows: integer(row[0]), Checksum: xxhash.Sum64String(row[1]), LastKey: row[2], NextCursor: strconv.AppendInt(nil, from+limit, 10)}, nil
}

// catalogUnchanged compares the snapshot's catalog with the current one, which queries use.
func (s *snapshot) catalogUnchanged(ctx context.Context, table relation) (bool, error) {
	then, err := s.reader.row(ctx, catalogVersionQuery, table.oid)
	if err != nil {
		return false, err
	}
	now, err := s.helper.row(ctx, catalogVersionQuery, table.oid)
	return slices.Equal(then, now), err
}

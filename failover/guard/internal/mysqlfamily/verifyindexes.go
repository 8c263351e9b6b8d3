package mysqlfamily

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/sqlquote"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// maxChunkLookups limits the random reads of one chunk, during which DDL on the table waits.
const maxChunkLookups = 10000

type secondaryIndex struct {
	name    string
	unique  bool
	columns []string
	// unsupported is true if a lookup by equality cannot find a row in the index.
	unsupported bool
}

func (s *Reader) secondaryIndexes(ctx context.Context, t *tableDefinition, table string) (indexes []secondaryIndex, _ error) {
	parts, err := s.Query(ctx, `SELECT index_name, non_unique, column_name, sub_part IS NULL AND index_type = 'BTREE' FROM information_schema.STATISTICS
		WHERE table_schema = ? AND table_name = ? AND index_name <> 'PRIMARY' ORDER BY index_name, seq_in_index`, s.database, table)
	for _, part := range parts {
		if len(indexes) == 0 || indexes[len(indexes)-1].name != part[0] {
			indexes = append(indexes, secondaryIndex{name: part[0], unique: part[1] == "0"})
		}
		index := &indexes[len(indexes)-1]
		index.columns = append(index.columns, part[2])
		index.unsupported = index.unsupported || part[3] != "1" || t.keyColumn(part[2]) < 0
	}
	return slices.DeleteFunc(indexes, func(i secondaryIndex) bool { return i.unsupported }), err
}

// checkIndexes looks up each row of a chunk in the table's secondary indexes. It returns a CORRUPT chunk if one lacks a row, and otherwise nil.
func (s *Reader) checkIndexes(ctx context.Context, t *tableDefinition, r *agentv1.VerifyRequest) (*agentv1.VerifyChunk, error) {
	const invisibleIndex = 1176 // ER_KEY_DOES_NOT_EXITS
	indexes, err := s.secondaryIndexes(ctx, t, r.GetTable().GetName())
	if err != nil {
		return nil, err
	}
	for _, index := range indexes {
		query, err := t.selectMissing(index, r.GetCursor(), r.GetLimit())
		if err != nil {
			return nil, err
		}
		missing, err := s.Query(ctx, query)
		if err != nil && server.ErrorNumber(err) != invisibleIndex {
			return nil, err
		}
		if len(missing) > 0 {
			return &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_CORRUPT,
				Reason: fmt.Sprintf("index %s lacks rows of the table", sqlquote.MySQLIdentifier(index.name))}, nil
		}
	}
	return nil, nil
}

// selectMissing uses a scalar subquery, because the server could execute NOT EXISTS by scanning the whole index for each chunk.
func (t *tableDefinition) selectMissing(index secondaryIndex, cursor []byte, limit int64) (string, error) {
	names := slices.Clone(index.columns)
	for _, i := range t.key {
		names = append(names, t.columns[i].name)
	}
	var columns, equal, filters []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		name = sqlquote.MySQLIdentifier(name)
		columns, equal = append(columns, name), append(equal, fmt.Sprintf("entry.%s <=> chunk.%[1]s", name))
		if index.unique { // The server cannot seek to one of many NULLs in a unique index.
			filters = append(filters, "chunk."+name+" IS NOT NULL")
		}
	}
	rows, err := t.selectAfter("SELECT "+strings.Join(columns, ", ")+" FROM "+t.name, cursor, limit)
	filters = append(filters, fmt.Sprintf("(SELECT 1 FROM %s entry FORCE INDEX (%s) WHERE %s LIMIT 1) IS NULL",
		t.name, sqlquote.MySQLIdentifier(index.name), strings.Join(equal, " AND ")))
	return fmt.Sprintf("SELECT 1 FROM (%s) chunk WHERE %s LIMIT 1", rows, strings.Join(filters, " AND ")), err
}

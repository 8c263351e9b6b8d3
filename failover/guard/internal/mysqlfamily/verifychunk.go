package mysqlfamily

import (
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/go-sql-driver/mysql"

	"tripod.dev/tripod/internal/sqlquote"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// ErrSchemaChanged means that the table cannot be compared in this snapshot.
var ErrSchemaChanged = errors.New("the table's definition changed while the replica was being compared with the primary")

// tableScan is a running SELECT. It holds the table's metadata lock until it ends. The scan of a
// table without a primary key stays open between chunks, and the server waits for the guard to read on.
type tableScan struct {
	table    *tableDefinition
	rows     *sql.Rows
	read     int64
	checksum uint64
	cancel   context.CancelCauseFunc
	cause    func() error
	watchdog sync.WaitGroup
}

// Read returns one chunk of a table.
func (s *Reader) Read(ctx context.Context, r *agentv1.VerifyRequest) (*agentv1.VerifyChunk, error) {
	chunk, err := s.readChunk(ctx, r)
	if state, reason := stateOf(err); state != agentv1.ChunkState_CHUNK_STATE_UNSPECIFIED {
		chunk, err = &agentv1.VerifyChunk{State: state, Reason: reason}, nil
	}
	if err != nil || chunk.GetSequential() && !chunk.GetLast() {
		return chunk, err
	}
	if s.scan != nil {
		_ = s.scan.rows.Close() // reads the end of the result, so that the connection survives endScan
		s.endScan()
	}
	return chunk, s.ReleaseLocks(ctx)
}

// stateOf translates the errors that are a property of the table.
func stateOf(err error) (agentv1.ChunkState, string) {
	var failure *mysql.MySQLError
	switch {
	case errors.Is(err, ErrSchemaChanged):
		return agentv1.ChunkState_CHUNK_STATE_SCHEMA_CHANGED, ""
	case !errors.As(err, &failure):
	case failure.Number == 1412, failure.Number == 1054: // ER_TABLE_DEF_CHANGED, and ER_BAD_FIELD_ERROR for a column in MySQL's snapshot of its catalog
		return agentv1.ChunkState_CHUNK_STATE_SCHEMA_CHANGED, ""
	case failure.Number == 1034, failure.Number == 1712, failure.Number == 1877, failure.Number == 1932:
		// ER_NOT_KEYFILE, ER_INDEX_CORRUPT, ER_TABLE_CORRUPT, ER_NO_SUCH_TABLE_IN_ENGINE
		return agentv1.ChunkState_CHUNK_STATE_CORRUPT, failure.Message
	}
	return agentv1.ChunkState_CHUNK_STATE_UNSPECIFIED, ""
}

func (s *Reader) readChunk(ctx context.Context, r *agentv1.VerifyRequest) (*agentv1.VerifyChunk, error) {
	if s.scan != nil {
		if s.scan.table.name != sqlquote.MySQLIdentifier(s.database, r.GetTable().GetName()) || string(r.GetCursor()) != strconv.FormatInt(s.scan.read, 10) {
			return nil, errors.New("rows were requested out of order. Run tripodctl verify again")
		}
		return s.scan.next(ctx, r.GetLimit())
	}
	table, err := s.lockTable(ctx, r)
	switch {
	case err != nil:
		return nil, err
	case table == nil:
		return &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_ABSENT}, nil
	case table.engine != "InnoDB":
		return &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_UNSUPPORTED,
			Reason: fmt.Sprintf("only InnoDB tables can be compared, and this table uses storage engine %s", table.engine)}, nil
	}
	query := table.selectAll()
	if len(table.key) > 0 {
		if damaged, err := s.checkIndexes(ctx, table, r); damaged != nil || err != nil {
			return damaged, err
		}
		query, err = table.selectAfter(query, r.GetCursor(), r.GetLimit())
	} else if len(r.GetCursor()) > 0 {
		err = ErrSchemaChanged // the primary key was dropped
	}
	if err == nil {
		err = s.startScan(ctx, table, r.GetTable().GetName(), query)
	}
	if err != nil {
		return nil, err
	}
	return s.scan.next(ctx, r.GetLimit())
}

// lockTable takes the table's metadata lock and returns its definition, or nil if it does not exist.
func (s *Reader) lockTable(ctx context.Context, r *agentv1.VerifyRequest) (table *tableDefinition, err error) {
	const noSuchTable, noSuchDatabase = 1146, 1049
	name := r.GetTable().GetName()
	err = s.exec(ctx, "SELECT 1 FROM "+sqlquote.MySQLIdentifier(s.database, name)+" LIMIT 0")
	var failure *mysql.MySQLError
	if errors.As(err, &failure) && (failure.Number == noSuchTable || failure.Number == noSuchDatabase) {
		err = nil
	} else if err == nil {
		table, err = s.describe(ctx, name, r.GetScope())
	}
	if err == nil && r.GetStrict() {
		err = s.checkNoDDL(ctx, name)
	}
	return table, err
}

func (s *Reader) startScan(request context.Context, table *tableDefinition, name, query string) error {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(request))
	defer context.AfterFunc(request, func() { cancel(request.Err()) })()
	scan := &tableScan{table: table, cancel: cancel, cause: func() error { return context.Cause(ctx) }}
	s.scan = scan
	scan.watchdog.Go(func() { cancel(s.awaitLockWaiter(ctx, name)) })
	rows, err := s.conn.QueryContext(ctx, query)
	if err != nil {
		s.endScan()
		return err
	}
	scan.rows = rows
	return nil
}

// endScan breaks the connection if rows are still unread.
func (s *Reader) endScan() {
	if s.scan == nil {
		return
	}
	s.scan.cancel(nil)
	s.scan.watchdog.Wait()
	if s.scan.rows != nil {
		_ = s.scan.rows.Close() // fails because of the cancellation
	}
	s.scan = nil
}

// next adds up the hashes of at most limit rows.
func (t *tableScan) next(ctx context.Context, limit int64) (*agentv1.VerifyChunk, error) {
	defer context.AfterFunc(ctx, func() { t.cancel(ctx.Err()) })()
	chunk := &agentv1.VerifyChunk{State: agentv1.ChunkState_CHUNK_STATE_READ, Definition: t.table.checksum(), Sequential: len(t.table.key) == 0}
	values, targets := scanTargets(len(t.table.columns))
	lastRow := make([]sql.RawBytes, len(values))
	var encoded []byte
	for chunk.Rows < limit && t.rows.Next() {
		if err := t.rows.Scan(targets...); err != nil {
			return nil, errors.Join(t.cause(), err)
		}
		encoded = encodeRow(encoded[:0], values)
		t.checksum += xxhash.Sum64(encoded)
		for _, i := range t.table.key {
			lastRow[i] = append(lastRow[i][:0], values[i]...)
		}
		chunk.Rows++
	}
	if err := t.rows.Err(); err != nil {
		return nil, errors.Join(t.cause(), err)
	}
	t.read += chunk.Rows
	chunk.Last, chunk.SizeBytes = chunk.Rows < limit, chunk.Rows*t.table.rowBytes
	if chunk.Last || !chunk.Sequential {
		chunk.Checksum = t.checksum
	}
	if chunk.Sequential {
		chunk.NextCursor = strconv.AppendInt(nil, t.read, 10)
	} else if chunk.Rows > 0 {
		chunk.NextCursor, chunk.LastKey = t.table.keyOf(lastRow)
	}
	return chunk, nil
}

// encodeRow prefixes each value with its length, and distinguishes NULL from an empty value.
func encodeRow(to []byte, values []sql.RawBytes) []byte {
	for _, value := range values {
		if value == nil {
			to = append(to, 0)
			continue
		}
		to = append(binary.AppendUvarint(to, uint64(len(value))+1), value...)
	}
	return to
}

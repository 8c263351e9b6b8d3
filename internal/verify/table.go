package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var errSchemaChanged = errors.New("DDL changed the table during every attempt to compare it. Verify again after the schema changes have finished")

// permanent is the reason why no attempt can compare a table.
type permanent struct{ error }

// tableScan is the progress within one table.
type tableScan struct {
	table
	cursor      []byte
	rows, bytes int64
	definition  uint64
	sequential  bool
	// strict is true after a mismatch, until a second snapshot has confirmed or refuted it.
	strict bool
	// failures counts the failed attempts since the scan last passed furthest, its highest number of rows.
	failures int
	furthest int64
}

func (s *tableScan) restart() { s.cursor, s.rows, s.bytes = nil, 0, 0 }

// compareTable records the table's result. An error ends the whole comparison.
func (c *comparison) compareTable(ctx context.Context, t table) error {
	s := &tableScan{table: t}
	for {
		if err := c.ensureSnapshot(ctx, s); err != nil {
			return err
		}
		finished, err := c.compareChunk(ctx, s)
		switch {
		case ctx.Err() != nil, errors.Is(err, ErrRefused):
			return cmp.Or(context.Cause(ctx), err)
		case errors.As(err, &permanent{}), err != nil && s.failures == attempts-1:
			c.close(ctx)
			c.addSkipped(t.String(), err)
			return nil
		case err != nil:
			c.close(ctx)
			if s.failures++; s.sequential {
				s.restart()
			}
			if err := retry.Sleep(ctx, c.RetryDelay); err != nil {
				return err
			}
		}
		err = c.throttle(ctx)
		c.report.CopyID = c.copyID
		c.Progress(Progress{t.String(), c.done + min(s.bytes, t.GetSizeBytes()), c.total, c.report})
		if err != nil || finished {
			return err
		}
	}
}

func (c *comparison) ensureSnapshot(ctx context.Context, s *tableScan) error {
	scanning := s.sequential && s.cursor != nil
	if c.snapshot != "" && c.database == s.database && (scanning || time.Since(c.opened) < c.SnapshotLifetime) {
		return nil
	}
	return c.retry(ctx, func() error { return c.open(ctx, s.database) })
}

// compareChunk advances the scan by one chunk, and is true when the table's result is recorded.
func (c *comparison) compareChunk(ctx context.Context, s *tableScan) (finished bool, err error) {
	read, err := c.read(ctx, s.table, s.cursor, max(1, s.GetChunkSize()), s.strict)
	if err = cmp.Or(err, unusable(read)); err != nil {
		if errors.Is(err, errSchemaChanged) {
			s.restart()
		}
		return false, err
	}
	if s.cursor != nil && read.primary.GetDefinition() != s.definition {
		s.restart() // the cursor belongs to the old definition
		return false, errSchemaChanged
	}
	s.definition, s.sequential = read.primary.GetDefinition(), read.primary.GetSequential()
	switch {
	case !read.equal() && !s.strict:
		c.close(ctx)
		if s.strict = true; s.sequential {
			s.restart()
		}
		return false, nil
	case !read.equal():
		c.addDifference(c.describe(ctx, s, read))
		c.close(ctx) // a sequential scan may still be open
		return true, nil
	}
	s.cursor, s.rows, s.bytes = read.primary.GetNextCursor(), s.rows+read.primary.GetRows(), s.bytes+read.primary.GetSizeBytes()
	if read.last() {
		if read.primary.GetState() == agentv1.ChunkState_CHUNK_STATE_READ {
			c.report.EqualTables, c.report.Rows = c.report.EqualTables+1, c.report.Rows+s.rows
		} else {
			c.vanished = append(c.vanished, s.String())
		}
		return true, nil
	}
	if s.rows > s.furthest && !s.sequential {
		s.furthest, s.failures = s.rows, 0
	}
	s.strict = s.strict && s.sequential
	return false, nil
}

// unusable says why the chunks prove neither equality nor a difference, or is nil.
func unusable(read chunks) error {
	switch {
	case read.either(agentv1.ChunkState_CHUNK_STATE_UNSPECIFIED):
		return permanent{errors.New("tripod-guard in the database pod returned no checksum. Check that tripod-guard has the same version as the hub")}
	case read.either(agentv1.ChunkState_CHUNK_STATE_SCHEMA_CHANGED):
		return errSchemaChanged
	case read.primary.GetState() == agentv1.ChunkState_CHUNK_STATE_CORRUPT:
		return permanent{fmt.Errorf("the primary cannot read the table: %s", read.primary.GetReason())}
	case read.either(agentv1.ChunkState_CHUNK_STATE_UNSUPPORTED) && !read.either(agentv1.ChunkState_CHUNK_STATE_ABSENT):
		return permanent{errors.New(cmp.Or(read.primary.GetReason(), read.replica.GetReason()))}
	}
	return nil
}

// describe explains a confirmed difference, and narrows it down to the first row that differs.
func (c *comparison) describe(ctx context.Context, s *tableScan, read chunks) Finding {
	f := Finding{Table: s.String()}
	switch {
	case read.replica.GetState() == agentv1.ChunkState_CHUNK_STATE_ABSENT:
		f.Message = "the table is missing on the replica"
	case read.primary.GetState() == agentv1.ChunkState_CHUNK_STATE_ABSENT:
		f.Message = "the table exists only on the replica"
	case read.replica.GetState() == agentv1.ChunkState_CHUNK_STATE_CORRUPT:
		f.Message = "the replica cannot read the table: " + read.replica.GetReason()
	case !read.comparable():
		f.Message = "the table's definition differs"
	case s.sequential && read.primary.GetRows() < read.replica.GetRows():
		f.KeyRange, f.Message = wholeTable, "the replica has more rows than the primary"
	case s.sequential && read.primary.GetRows() > read.replica.GetRows():
		f.KeyRange, f.Message = wholeTable, "the replica has fewer rows than the primary"
	case s.sequential:
		f.KeyRange, f.Message = wholeTable, "row contents differ"
	default:
		f.KeyRange, f.Message = rowSearch{c, s}.locate(ctx)
	}
	return f
}

const wholeTable = "whole table (no usable primary key)"

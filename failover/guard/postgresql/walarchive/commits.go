package walarchive

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

// The layout of transaction records, from xact.h.
const (
	operationMask                                                        = 0x70
	operationCommit, operationAbort, operationCommitPrepared, hasDetails = 0x00, 0x20, 0x30, 0x80

	hasDatabase, hasSubtransactions, hasFiles, hasInvalidations, hasPreparedXID, hasDroppedStatistics = 1 << 0, 1 << 1, 1 << 2, 1 << 3, 1 << 4, 1 << 8

	relationStatistics = 2
	databaseDrop       = 0x20
	// epochMicros is PostgreSQL's epoch, the year 2000, as a Unix time.
	epochMicros = 946684800_000000
)

// point is a place at which a recovery can stop.
type point struct {
	// lsn is the first record that is not replayed, and lastCommit is the time of the commit before it.
	lsn        wal.LSN
	lastCommit time.Time
}

// commit is a committed transaction.
type commit struct {
	xid uint32
	at  time.Time
	lsn wal.LSN
	// before is the latest point at which the transaction has had no effect.
	before point
	activity
	files, relations int
	changesCatalog   bool
}

// activity is what a transaction has written before its commit.
type activity struct {
	bytes         int64
	heartbeat     bool
	dropsDatabase bool
	// began is the point after the last commit that precedes the transaction's first record.
	began point
}

// commitReader finds the commits in consecutive segments.
type commitReader struct {
	recordReader
	version  int
	onCommit func(commit) error
	open     map[uint32]activity
	// afterCommit follows the latest commit. Its LSN is zero until the next record is read.
	afterCommit point
}

func newCommitReader(version int, onCommit func(commit) error) *commitReader {
	r := &commitReader{version: version, onCommit: onCommit, open: map[uint32]activity{}}
	r.visit = r.readRecord
	return r
}

func (r *commitReader) readRecord(rec record) error {
	if r.afterCommit.lsn == 0 {
		r.afterCommit.lsn = rec.lsn
	}
	if rec.xid != 0 {
		a, known := r.open[rec.xid]
		if a.bytes += int64(rec.size); !known {
			a.began = r.afterCommit
		}
		a.dropsDatabase = a.dropsDatabase || rec.manager == managerDatabase && rec.info == databaseDrop
		a.heartbeat = !known && rec.manager == managerMessage && bytes.HasSuffix(rec.body, []byte(heartbeatPrefix+"\x00")) ||
			a.heartbeat && rec.manager == managerTransaction
		r.open[rec.xid] = a
	}
	operation := rec.info & operationMask
	if rec.manager != managerTransaction || operation != operationCommit && operation != operationCommitPrepared && operation != operationAbort {
		return nil
	}
	c, ok := r.decode(rec)
	if !ok {
		return fmt.Errorf("the transaction record at %v is invalid", rec.lsn)
	}
	if operation == operationAbort {
		return nil
	}
	// DROP DATABASE invalidates the database and removes its files before it commits.
	if c.before = (point{rec.lsn, r.afterCommit.lastCommit}); c.dropsDatabase {
		c.before = c.began
	}
	r.afterCommit = point{lastCommit: c.at}
	return r.onCommit(c)
}

// decode reads a commit or an abort record, and forgets the transaction and its subtransactions.
func (r *commitReader) decode(rec record) (c commit, ok bool) {
	f := fields{rest: rec.mainData()}
	c = commit{xid: rec.xid, lsn: rec.lsn, at: time.UnixMicro(epochMicros + int64(f.uint32()) + int64(f.uint32())<<32).UTC()}
	if rec.info&hasDetails != 0 {
		f.present = f.uint32()
	}
	if f.present&hasDatabase != 0 {
		f.next(8)
	}
	var subtransactionBytes int64
	for _, item := range f.array(hasSubtransactions, 4) {
		xid := binary.LittleEndian.Uint32(item)
		subtransactionBytes += r.open[xid].bytes
		delete(r.open, xid)
	}
	c.files = len(f.array(hasFiles, 12))
	statisticsSize := 12
	if r.version >= 18 {
		statisticsSize = 16
	}
	for _, item := range f.array(hasDroppedStatistics, statisticsSize) {
		if binary.LittleEndian.Uint32(item) == relationStatistics {
			c.relations++
		}
	}
	c.changesCatalog = len(f.array(hasInvalidations, 16)) > 0
	if f.present&hasPreparedXID != 0 {
		c.xid = f.uint32()
	}
	c.activity = r.open[c.xid]
	c.bytes += subtransactionBytes
	delete(r.open, c.xid)
	return c, !f.truncated
}

// summary counts indexes and TOAST tables as relations. Temporary tables have no files in a commit record.
func (c commit) summary() string {
	var effects []string
	switch {
	case c.dropsDatabase:
		effects = append(effects, "drops a database")
	case c.files > 0 && c.relations > 0:
		effects = append(effects, "drops "+relations(min(c.files, c.relations)))
	case c.files > 0:
		effects = append(effects, "truncates or rewrites "+relations(c.files))
	case c.changesCatalog:
		effects = append(effects, "changes the system catalog")
	}
	return strings.Join(append(effects, fmt.Sprintf("writes %d bytes of WAL", c.bytes)), ", ")
}

func relations(count int) string {
	if count == 1 {
		return "1 relation"
	}
	return fmt.Sprintf("%d relations", count)
}

// fields reads a record's data. It returns zeros after the end, and sets truncated.
type fields struct {
	rest      []byte
	present   uint32
	truncated bool
}

func (f *fields) next(size int) (field []byte) {
	if size > len(f.rest) {
		f.truncated = true
		return make([]byte, size)
	}
	field, f.rest = f.rest[:size], f.rest[size:]
	return field
}

func (f *fields) uint32() uint32 { return binary.LittleEndian.Uint32(f.next(4)) }

// array reads a count and that many items, if the record has the flag.
func (f *fields) array(flag uint32, itemSize int) (items [][]byte) {
	if f.present&flag == 0 {
		return nil
	}
	for count := f.uint32(); count > 0 && !f.truncated; count-- {
		items = append(items, f.next(itemSize))
	}
	return items
}

// Package binlog reads the transactions in MariaDB's binary logs and relay logs, but does not
// decode their rows. The format is in "Replication Protocol" of MariaDB's documentation;
// events must have checksums.
package binlog

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/mysql/gtid"
)

// Magic begins every file.
const Magic = "\xfebin"

const headerSize, checksumSize = 19, 4

// Types of events.
const (
	query             = 2
	stop              = 3
	rotate            = 4
	formatDescription = 15
	xid               = 16
	xaPrepare         = 38
	checkpoint        = 161
	gtidEvent         = 162
	gtidList          = 163
)

// Log reads files that continue one another. Its zero value is ready.
type Log struct {
	// Whole, if set, is shown each transaction that is complete, with its events. These are
	// valid until it returns.
	Whole func(id gtid.ID, events []byte) error

	// Before is the history at the beginning of the last file, which only a binary log tells.
	Before gtid.History
	// Begun is true once the last file has told Before.
	Begun bool
	// InUse is true when the last file was not closed in order.
	InUse bool
	// TornAt is the offset of an event inside which the last file ends, or 0.
	TornAt int64
	// Format is the event that describes the first file.
	Format []byte
	// LastDDL is the last complete transaction that is more than row changes. Statements on accounts count as DDL, and XA statements do not.
	LastDDL gtid.ID
	// DDL holds the last such transaction of each server in each domain.
	DDL gtid.History

	open       gtid.ID // the transaction under way, or zero
	standalone bool
	ddl        bool
	events     []byte
}

// Read goes through a file up to its end, or to the first event that is torn, as a crash leaves it.
func (l *Log) Read(ctx context.Context, path string) error {
	file, err := nofollow.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	l.Before, l.Begun, l.InUse, l.TornAt = nil, false, true, 0
	in := bufio.NewReaderSize(file, 1<<16)
	if magic, _ := in.Peek(len(Magic)); string(magic) != Magic {
		return nil
	}
	_, _ = in.Discard(len(Magic))
	var event bytes.Buffer
	for offset := int64(len(Magic)); ctx.Err() == nil; offset += int64(event.Len()) {
		switch err := next(in, &event, info.Size()-offset); {
		case errors.Is(err, io.ErrUnexpectedEOF):
			l.TornAt = offset
			return nil
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("cannot read %s: %w", path, err)
		}
		if err := l.take(event.Bytes()); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// next returns io.ErrUnexpectedEOF if the remaining bytes end inside an event, and io.EOF at any other end of the valid events.
func next(in *bufio.Reader, event *bytes.Buffer, remaining int64) error {
	if remaining > 0 && remaining < headerSize {
		return io.ErrUnexpectedEOF
	}
	header, err := in.Peek(headerSize)
	if err != nil {
		return err
	}
	size := int64(binary.LittleEndian.Uint32(header[9:]))
	if size > remaining {
		return io.ErrUnexpectedEOF
	}
	if size < headerSize+checksumSize {
		return io.EOF
	}
	event.Reset()
	if _, err := io.CopyN(event, in, size); err != nil {
		return err
	}
	content, sum := event.Bytes()[:size-checksumSize], binary.LittleEndian.Uint32(event.Bytes()[size-checksumSize:])
	// The flag of a file in use is set after the description's checksum was made.
	if content[4] != formatDescription && crc32.ChecksumIEEE(content) != sum {
		return io.EOF
	}
	return nil
}

func (l *Log) take(event []byte) error {
	const inUse, standalone, ddl = 1, 1, 32
	kind, body := event[4], event[headerSize:len(event)-checksumSize]
	switch {
	case kind == formatDescription:
		if l.InUse = event[17]&inUse != 0; l.Format == nil {
			l.Format = bytes.Clone(event)
			l.Format[17] &^= inUse
		}
		return nil
	case kind == gtidList && !l.Begun:
		l.Before, l.Begun = DecodeGTIDList(body), true
		return nil
	case kind == gtidEvent && len(body) > 12:
		l.open = gtid.ID{Sequence: int64(binary.LittleEndian.Uint64(body)), Domain: binary.LittleEndian.Uint32(body[8:]),
			Server: binary.LittleEndian.Uint32(event[5:])}
		l.standalone, l.ddl, l.events = body[12]&standalone != 0, body[12]&(standalone|ddl) != 0 && body[12]&completedXA == 0, l.events[:0]
	case l.open == gtid.ID{}, kind == rotate, kind == stop, kind == checkpoint, kind == gtidList:
		return nil // a relay log may have these in the middle of a transaction
	}
	l.events = append(l.events, event...)
	ends := kind == xid || kind == xaPrepare ||
		kind == query && (l.standalone || bytes.HasSuffix(body, []byte("\x00COMMIT")) || bytes.HasSuffix(body, []byte("\x00ROLLBACK")))
	if !ends {
		return nil
	}
	id := l.open
	if l.ddl {
		l.LastDDL, l.DDL = id, l.DDL.With(id)
	}
	if l.open = (gtid.ID{}); l.Whole == nil {
		return nil
	}
	return l.Whole(id, l.events)
}

// DecodeGTIDList reads the body of a GTID list event.
func DecodeGTIDList(body []byte) (h gtid.History) {
	const entry, countBits = 16, 1<<28 - 1
	if len(body) < 4 {
		return nil
	}
	count := binary.LittleEndian.Uint32(body) & countBits
	for body = body[4:]; count > 0 && len(body) >= entry; body, count = body[entry:], count-1 {
		h = h.With(gtid.ID{Domain: binary.LittleEndian.Uint32(body), Server: binary.LittleEndian.Uint32(body[4:]),
			Sequence: int64(binary.LittleEndian.Uint64(body[8:]))})
	}
	return h
}

// Server is the ID of the server that began the first file. That file must have a beginning.
func (l *Log) Server() uint32 { return binary.LittleEndian.Uint32(l.Format[5:]) }

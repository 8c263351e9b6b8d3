// Package binlog finds the transactions in MySQL's binlog and relay log files, which must have CRC32
// checksums. The formats are those of control_events.h and statement_events.h in MySQL's source.
package binlog

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

// Event types.
const (
	queryEvent     = 2
	stopEvent      = 3
	rotateEvent    = 4
	formatEvent    = 15
	gtidEvent      = 33
	anonymousEvent = 34
	previousEvent  = 35
	taggedEvent    = 42
)

const (
	magic = "\xfebin"
	// An event's header has the type at offset 4, the size at 9 and the flags at 17.
	headerSize, typeOffset, sizeOffset, flagsOffset = 19, 4, 9, 17
	checksumSize                                    = 4
	inUseFlag                                       = 1
)

var (
	errCorrupt   = errors.New("the event is corrupt")
	errAnonymous = errors.New("the transaction has no GTID")
)

// Transaction is a transaction whose events are all in the files.
type Transaction struct {
	// Source is a key of a gtidset.Set.
	Source        string
	Number, Bytes int64
	// CommitMicros is the Unix time at which the transaction committed on its original server.
	CommitMicros int64
	// Statements holds the text of its query events.
	Statements []string
}

// File describes a file that was read.
type File struct {
	// Previous holds the transactions of the earlier files. It is nil if a crash cut off the file's beginning.
	Previous gtidset.Set
	// InUse means that the server has not closed the file.
	InUse bool
	// ValidBytes is the length of the file without a torn last event.
	ValidBytes int64
}

// Reader reads the files of one log. In a relay log, a transaction can continue in the next file.
type Reader struct {
	// Visit is called for each complete transaction.
	Visit func(Transaction)
	// Split is true once a transaction has continued in another file.
	Split bool

	current Transaction
	// missing counts the bytes of current that are still to come.
	missing int64
	event   []byte
}

// Read tolerates a torn end. It fails on other damage, which could hide transactions.
func (r *Reader) Read(ctx context.Context, path string) (file File, err error) {
	f, err := nofollow.Open(path)
	if err != nil {
		return file, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() < int64(len(magic)) {
		return file, err
	}
	file.ValidBytes = int64(len(magic))
	in := bufio.NewReaderSize(io.NewSectionReader(f, file.ValidBytes, info.Size()-file.ValidBytes), 1<<16)
	if !hasMagic(f) && !onlyZeros(in) {
		return file, fmt.Errorf("%s is not an unencrypted binlog file", path)
	}
	for ctx.Err() == nil {
		err := r.next(in, info.Size()-file.ValidBytes, &file)
		if errors.Is(err, io.EOF) || errors.Is(err, errCorrupt) && onlyZeros(in) {
			return file, nil
		}
		if err == nil {
			err = r.interpret(&file)
		}
		if err != nil {
			return file, fmt.Errorf("cannot read %s at offset %d: %w", path, file.ValidBytes, err)
		}
		file.ValidBytes += int64(len(r.event))
	}
	return file, ctx.Err()
}

func hasMagic(f io.ReaderAt) bool {
	var start [len(magic)]byte
	_, err := f.ReadAt(start[:], 0)
	return err == nil && string(start[:]) == magic
}

// onlyZeros recognizes blocks that were allocated but not written before a power loss.
func onlyZeros(in *bufio.Reader) bool {
	for {
		if b, err := in.ReadByte(); err != nil || b != 0 {
			return errors.Is(err, io.EOF)
		}
	}
}

// next reads one event and verifies its checksum. It returns io.EOF if no complete event is left.
func (r *Reader) next(in *bufio.Reader, left int64, file *File) error {
	header, err := in.Peek(headerSize)
	if err != nil {
		return err
	}
	size := max(int64(binary.LittleEndian.Uint32(header[sizeOffset:])), headerSize+checksumSize)
	if size > left {
		return io.EOF
	}
	r.event = slices.Grow(r.event[:0], int(size))[:size]
	if _, err := io.ReadFull(in, r.event); err != nil {
		return err
	}
	if r.event[typeOffset] == formatEvent { // the checksum does not cover this flag
		file.InUse = r.event[flagsOffset]&inUseFlag != 0
		r.event[flagsOffset] &^= inUseFlag
	}
	if end := size - checksumSize; crc32.ChecksumIEEE(r.event[:end]) != binary.LittleEndian.Uint32(r.event[end:]) {
		return errCorrupt
	}
	return nil
}

func (r *Reader) interpret(file *File) error {
	body := &decoder{rest: r.event[headerSize : len(r.event)-checksumSize]}
	switch r.event[typeOffset] {
	case stopEvent, rotateEvent, formatEvent:
		r.Split = r.Split || r.missing > 0
		return nil
	case anonymousEvent:
		return errAnonymous
	case previousEvent:
		file.Previous = body.set()
		return body.err
	case gtidEvent:
		r.current = body.transaction()
		r.missing = r.current.Bytes
	case taggedEvent:
		r.current = body.taggedTransaction()
		r.missing = r.current.Bytes
	case queryEvent:
		r.current.Statements = append(r.current.Statements, body.statement())
	}
	if r.missing -= int64(len(r.event)); r.missing == 0 && body.err == nil {
		r.Visit(r.current)
	}
	return body.err
}

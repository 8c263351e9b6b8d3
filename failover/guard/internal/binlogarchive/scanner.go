package binlogarchive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"tripod.dev/tripod/internal/mysql/gtidset"
)

// The layout of an event, and the event types that both products share.
const (
	magic                    = "\xfebin"
	headerSize, checksumSize = 19, 4
	flagsOffset, inUseFlag   = 17, 1

	queryEvent           = 2
	formatEvent          = 15
	xidEvent             = 16
	tableMapEvent        = 19
	incidentEvent        = 26
	xaPrepareEvent       = 38
	compressedQueryEvent = 165

	// maxKeptBytes limits the memory for one event. The checksum covers the rest, which nothing decodes.
	maxKeptBytes = 4 << 20
)

// errDamaged stands for an event that is cut off or has a wrong checksum, as at the end of a binlog after a crash.
var errDamaged = errors.New("the binlog has an incomplete or damaged event")

// Event is a binlog event. Body is valid until the next event is read, and lacks the end of a very large event.
type Event struct {
	Type     byte
	ServerID uint32
	Time     time.Time
	Body     []byte
}

// transaction is a complete transaction, and its range in the scanned file.
type transaction struct {
	Begin
	start, end int64
}

// scanner reads events without holding a whole transaction in memory.
type scanner struct {
	format Format
	in     *bufio.Reader
	offset int64
	// raw is the last event without its checksum.
	raw []byte
	// observe, if set, is shown each event of a transaction.
	observe func(Event)
	// copyTo, if set, receives each event that is read.
	copyTo io.Writer
}

func newScanner(format Format, in io.Reader, offset int64) *scanner {
	return &scanner{format: format, in: bufio.NewReaderSize(in, 1<<16), offset: offset}
}

// event returns io.EOF if the input ends before an event.
func (s *scanner) event() (Event, error) {
	header, err := s.in.Peek(headerSize)
	if len(header) == 0 {
		return Event{}, err
	} else if err != nil {
		return Event{}, truncated(err)
	}
	size := int64(binary.LittleEndian.Uint32(header[9:])) - checksumSize
	if size < headerSize {
		return Event{}, errDamaged
	}
	kept := int(min(size, maxKeptBytes))
	s.raw = slices.Grow(s.raw[:0], kept)[:kept]
	if _, err := io.ReadFull(s.in, s.raw); err != nil {
		return Event{}, truncated(err)
	}
	if s.raw[4] == formatEvent { // The server sets this flag after it has computed the checksum.
		s.raw[flagsOffset] &^= inUseFlag
	}
	sum := crc32.NewIEEE()
	out := io.Writer(sum)
	if s.copyTo != nil {
		out = io.MultiWriter(sum, s.copyTo)
	}
	if _, err = out.Write(s.raw); err == nil && size > maxKeptBytes {
		_, err = io.CopyN(out, s.in, size-maxKeptBytes)
	}
	var stored [checksumSize]byte
	if err == nil {
		_, err = io.ReadFull(s.in, stored[:])
	}
	if err == nil && s.copyTo != nil {
		_, err = s.copyTo.Write(stored[:])
	}
	if err != nil || binary.LittleEndian.Uint32(stored[:]) != sum.Sum32() {
		return Event{}, truncated(err)
	}
	s.offset += size + checksumSize
	return Event{Type: s.raw[4], ServerID: binary.LittleEndian.Uint32(s.raw[5:]), Time: time.Unix(int64(binary.LittleEndian.Uint32(s.raw)), 0),
		Body: s.raw[headerSize:]}, nil
}

// encodeEvent returns an event of server 1, without a time or a position.
func encodeEvent(eventType byte, body []byte) []byte {
	event := append(make([]byte, headerSize), body...)
	event[4], event[5] = eventType, 1
	binary.LittleEndian.PutUint32(event[9:], uint32(len(event)+checksumSize))
	return binary.LittleEndian.AppendUint32(event, crc32.ChecksumIEEE(event))
}

// truncated keeps an I/O error, and converts anything else to errDamaged.
func truncated(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errDamaged
	}
	return err
}

// preamble reads the start of a file: the magic number and the format description event. It returns them as in a closed file.
func (s *scanner) preamble() ([]byte, error) {
	if start, err := s.in.Peek(len(magic)); string(start) != magic {
		return nil, truncated(err)
	}
	_, _ = s.in.Discard(len(magic))
	s.offset += int64(len(magic))
	if event, err := s.event(); err != nil || event.Type != formatEvent {
		return nil, truncated(err)
	}
	return binary.LittleEndian.AppendUint32(append([]byte(magic), s.raw...), crc32.ChecksumIEEE(s.raw)), nil
}

// previous reads the event after the preamble of a server's binlog file.
func (s *scanner) previous() (gtidset.Set, error) {
	event, err := s.event()
	if err != nil || event.Type != s.format.PreviousEvent {
		return nil, truncated(err)
	}
	return s.format.Previous(event.Body)
}

// next returns the next complete transaction. It returns io.EOF if none is left, and errDamaged if the input ends inside one.
func (s *scanner) next() (t transaction, _ error) {
	for open := false; ; {
		start := s.offset
		event, err := s.event()
		if err != nil && open {
			return t, truncated(err)
		} else if err != nil {
			return t, err
		}
		begin, begins, err := s.format.Begin(event)
		if err != nil || begins && (open || begin.Number < 1) {
			return t, errors.Join(fmt.Errorf("%w at offset %d", errDamaged, start), err)
		}
		if begins {
			t, open = transaction{Begin: begin, start: start}, true
		}
		if !open {
			continue
		}
		if s.observe != nil {
			s.observe(event)
		}
		if t.end = s.offset; t.endsWith(event) {
			if t.Standalone && event.Type == queryEvent && len(event.Body) >= queryFixedPart {
				// Unlike a row event, a DDL statement records its duration.
				t.Time = t.Time.Add(time.Duration(binary.LittleEndian.Uint32(event.Body[4:])) * time.Second)
			}
			return t, nil
		}
	}
}

func (t transaction) endsWith(event Event) bool {
	switch {
	case t.Bytes > 0:
		return t.end-t.start >= t.Bytes
	case event.Type == queryEvent && !t.Standalone:
		text := statement(event.Body)
		return bytes.Equal(text, []byte("COMMIT")) || bytes.Equal(text, []byte("ROLLBACK"))
	case event.Type == queryEvent, event.Type == compressedQueryEvent, event.Type == incidentEvent:
		return t.Standalone
	}
	return event.Type == xidEvent || event.Type == xaPrepareEvent
}

// queryFixedPart has the length of the database's name at offset 8, and that of the status variables at 11.
const queryFixedPart = 13

// statement returns the text of a query event.
func statement(body []byte) []byte {
	if len(body) < queryFixedPart {
		return nil
	}
	return body[min(len(body), queryFixedPart+int(binary.LittleEndian.Uint16(body[11:]))+int(body[8])+1):]
}

// each calls visit for the transactions until visit returns false, or the input ends.
func (s *scanner) each(visit func(transaction) bool) error {
	for {
		t, err := s.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil || !visit(t) {
			return err
		}
	}
}

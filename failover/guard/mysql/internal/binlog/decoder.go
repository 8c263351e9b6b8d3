package binlog

import (
	"fmt"
	"math/bits"

	"tripod.dev/tripod/internal/mysql/gtidset"
)

// PreviousEvent is the type of the event that DecodePrevious reads.
const PreviousEvent = previousEvent

// DecodePrevious reads the body of the event that lists the transactions of earlier files.
func DecodePrevious(body []byte) (gtidset.Set, error) {
	d := &decoder{rest: body}
	set := d.set()
	return set, d.err
}

// DecodeGTID reads the body of an event that begins a transaction. It returns false for other types of events.
func DecodeGTID(eventType byte, body []byte) (t Transaction, begins bool, _ error) {
	d := &decoder{rest: body}
	switch eventType {
	case anonymousEvent:
		return t, false, errAnonymous
	case gtidEvent:
		t = d.transaction()
	case taggedEvent:
		t = d.taggedTransaction()
	default:
		return t, false, nil
	}
	return t, true, d.err
}

// decoder reads the body of an event. Past the end it returns zeros and sets err.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) take(n int64) []byte {
	if n > int64(len(d.rest)) {
		d.err = errCorrupt
		return make([]byte, n)
	}
	taken := d.rest[:n]
	d.rest = d.rest[n:]
	return taken
}

func (d *decoder) integer(size int64) (n int64) {
	for i, b := range d.take(size) {
		n |= int64(b) << (8 * i)
	}
	return n
}

func (d *decoder) packedInteger() int64 {
	switch first := d.integer(1); first {
	case 252:
		return d.integer(2)
	case 253:
		return d.integer(3)
	case 254:
		return d.integer(8)
	default:
		return first
	}
}

// varint reads an integer of MySQL's serialization library. The trailing ones of the first byte count the further bytes.
func (d *decoder) varint() uint64 {
	first := d.take(1)[0]
	more := bits.TrailingZeros8(^first)
	high := uint64(d.integer(int64(more)))
	if more == 8 {
		return high
	}
	return (high<<8 | uint64(first)) >> (more + 1)
}

const uuidSize = 16

func formatUUID(b []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func (d *decoder) uuid() string { return formatUUID(d.take(uuidSize)) }

func (d *decoder) tag() string {
	const maxTagSize = 32
	size := d.varint()
	if size > maxTagSize {
		d.err = errCorrupt
		return ""
	}
	return string(d.take(int64(size)))
}

func (d *decoder) set() gtidset.Set {
	const taggedFormat = 1
	s, sources := gtidset.Set{}, d.integer(8)
	format := uint64(sources) >> 56
	if format > taggedFormat {
		d.err = fmt.Errorf("the GTID set has the unknown format %d", format)
	} else if format == taggedFormat { // the lowest byte repeats the format
		sources = sources >> 8 & (1<<48 - 1)
	}
	for ; sources > 0 && d.err == nil; sources-- {
		source := d.uuid()
		if format == taggedFormat {
			source = gtidset.Source(source, d.tag())
		}
		for intervals := d.integer(8); intervals > 0 && d.err == nil; intervals-- {
			s.Add(source, d.integer(8), d.integer(8)-1)
		}
	}
	return s
}

// taggedTransaction reads numbered fields, which come in ascending order, up to the transaction's length.
func (d *decoder) taggedTransaction() (t Transaction) {
	const uuidField, numberField, tagField, immediateTimeField, originalTimeField, lengthField = 1, 2, 3, 6, 7, 8
	for range 3 { // the format's version, the size, and the last mandatory field
		d.varint()
	}
	for d.err == nil {
		switch d.varint() {
		case uuidField:
			uuid := make([]byte, uuidSize)
			for i := range uuid {
				uuid[i] = byte(d.varint())
			}
			t.Source = formatUUID(uuid)
		case numberField:
			t.Number = int64(d.varint() >> 1) // the lowest bit is the sign
		case tagField:
			t.Source = gtidset.Source(t.Source, d.tag())
		case immediateTimeField, originalTimeField: // the second is omitted if it equals the first
			t.CommitMicros = int64(d.varint())
		case lengthField:
			t.Bytes = int64(d.varint())
			return t
		default:
			d.varint()
		}
	}
	return t
}

func (d *decoder) transaction() (t Transaction) {
	const flagsSize, logicalClockSize, timestampSize, originalTimestampFollows = 1, 17, 7, 1 << 55
	d.take(flagsSize)
	t.Source, t.Number = d.uuid(), d.integer(8)
	d.take(logicalClockSize)
	if t.CommitMicros = d.integer(timestampSize); t.CommitMicros&originalTimestampFollows != 0 {
		t.CommitMicros = d.integer(timestampSize)
	}
	t.Bytes = d.packedInteger()
	return t
}

func (d *decoder) statement() string {
	const threadAndDurationSize, errorCodeSize = 8, 2
	d.take(threadAndDurationSize)
	databaseSize := d.integer(1) + 1
	d.take(errorCodeSize)
	statusSize := d.integer(2)
	d.take(statusSize + databaseSize)
	return string(d.rest)
}

package walarchive

import (
	"encoding/binary"
	"fmt"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

// The layout of WAL pages and records, from xlog_internal.h and xlogrecord.h. It is the same in PostgreSQL 15 to 18.
const (
	shortHeaderSize, longHeaderSize = 24, 40
	pageInfoOffset                  = 2
	pageAddressOffset               = 8
	remainingLengthOffset           = 16
	pageSizeOffset                  = 36
	pageContinuesRecord             = 0x0001

	recordHeaderSize = 24
	recordAlignment  = 8
	xidOffset        = 4
	infoOffset       = 16
	managerOffset    = 17

	managerXLOG, managerTransaction, managerDatabase, managerMessage = 0, 1, 4, 21
	xlogSwitch                                                       = 0x40
)

// record is a WAL record.
type record struct {
	lsn           wal.LSN
	size          int
	xid           uint32
	manager, info uint8
	// body follows the header. It is complete only for transaction records and logical messages, and valid only during the visit.
	body []byte
}

// recordReader splits consecutive segments into records. It leaves the records' checksums to PostgreSQL.
type recordReader struct {
	visit func(record) error

	// The record that is being read. It is skipped if it began before the first segment.
	lsn             wal.LSN
	size, remaining int
	skipped         bool
	buffer          []byte
}

// read accepts a segment that ends early.
func (r *recordReader) read(segment wal.LSN, content []byte) error {
	if len(content) < longHeaderSize {
		return nil
	}
	pageSize := int(binary.LittleEndian.Uint32(content[pageSizeOffset:]))
	for offset, header := 0, longHeaderSize; offset+header <= len(content); offset, header = offset+pageSize, shortHeaderSize {
		page, address := content[offset:min(offset+pageSize, len(content))], segment+wal.LSN(offset)
		if len(page) < header || wal.LSN(binary.LittleEndian.Uint64(page[pageAddressOffset:])) != address {
			return fmt.Errorf("the WAL page at %v is invalid", address)
		}
		switch continues := binary.LittleEndian.Uint16(page[pageInfoOffset:])&pageContinuesRecord != 0; {
		case !continues: // After a crash, PostgreSQL overwrites the rest of an incomplete record.
			r.remaining = 0
		case r.remaining == 0:
			r.remaining, r.skipped = int(binary.LittleEndian.Uint32(page[remainingLengthOffset:])), true
		}
		if switched, err := r.readPage(address, page, header); switched || err != nil {
			return err
		}
	}
	return nil
}

// readPage reports whether a WAL switch has ended the segment.
func (r *recordReader) readPage(address wal.LSN, page []byte, offset int) (switched bool, _ error) {
	for offset < len(page) {
		if r.remaining == 0 {
			if offset+xidOffset > len(page) {
				return false, nil
			}
			r.lsn, r.size, r.skipped, r.buffer = address+wal.LSN(offset), int(binary.LittleEndian.Uint32(page[offset:])), false, r.buffer[:0]
			if r.remaining = r.size; r.size == 0 {
				return true, nil // The switch record began in the previous segment, and was skipped.
			} else if r.size < recordHeaderSize {
				return false, fmt.Errorf("the WAL record at %v is invalid", r.lsn)
			}
		}
		piece := page[offset:min(offset+r.remaining, len(page))]
		if !r.skipped && (len(r.buffer) < recordHeaderSize || r.buffer[managerOffset] == managerTransaction || r.buffer[managerOffset] == managerMessage) {
			r.buffer = append(r.buffer, piece...)
		}
		r.remaining -= len(piece)
		offset = (offset + len(piece) + recordAlignment - 1) &^ (recordAlignment - 1)
		if r.remaining > 0 || r.skipped {
			continue
		}
		complete := record{lsn: r.lsn, size: r.size, xid: binary.LittleEndian.Uint32(r.buffer[xidOffset:]),
			manager: r.buffer[managerOffset], info: r.buffer[infoOffset] & 0xF0, body: r.buffer[recordHeaderSize:]}
		if err := r.visit(complete); err != nil || complete.manager == managerXLOG && complete.info == xlogSwitch {
			return true, err
		}
	}
	return false, nil
}

// mainData returns the data of a record that refers to no page.
func (r record) mainData() []byte {
	const short, long, origin, topLevelXID = 255, 254, 253, 252
	headerSizes := map[byte]int{short: 2, long: 5, origin: 3, topLevelXID: 5}
	for rest := r.body; len(rest) > 0 && headerSizes[rest[0]] > 0 && headerSizes[rest[0]] <= len(rest); {
		id := rest[0]
		if rest = rest[headerSizes[id]:]; id == short || id == long {
			return rest
		}
	}
	return nil
}

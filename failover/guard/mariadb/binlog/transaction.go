package binlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"strings"
)

// The functions of this file take the events of one transaction, as Log.Whole is shown them.

// Flags of a GTID event.
const hasCommitID, preparedXA, completedXA = 2, 64, 128

const tableMap = 19

// eachEvent yields the body of each event, and the whole event.
func eachEvent(events []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(body, event []byte) bool) {
		for rest := events; len(rest) > 0; {
			size := binary.LittleEndian.Uint32(rest[9:])
			if !yield(rest[headerSize:size-checksumSize], rest[:size]) {
				return
			}
			rest = rest[size:]
		}
	}
}

// Statements returns the text of a transaction's query events. An empty string stands for the changes to a table's rows.
func Statements(events []byte) (statements []string) {
	const fixedPart = 13 // it has the length of the database's name at offset 8, and that of the status variables at 11
	for body, event := range eachEvent(events) {
		switch {
		case event[4] == tableMap:
			statements = append(statements, "")
		case event[4] == query && len(body) >= fixedPart:
			start := fixedPart + int(binary.LittleEndian.Uint16(body[11:])) + int(body[8]) + 1
			statements = append(statements, string(body[min(start, len(body)):]))
		}
	}
	return statements
}

// CommitEnd returns the offset at which a transaction ends in the binlog that has logged it, if it ends with the
// two-phase commit of a storage engine. Otherwise it returns 0.
func CommitEnd(events []byte) int64 {
	for _, event := range eachEvent(events) {
		if event[4] == xid {
			return int64(binary.LittleEndian.Uint32(event[13:]))
		}
	}
	return 0
}

// XAStep is a statement of an XA transaction that has a GTID of its own.
type XAStep int

// NotXA is the step of any other transaction.
const (
	NotXA XAStep = iota
	XAPrepare
	XACommit
	XARollback
)

// XID returns the identifier of an XA transaction as it is written in SQL.
func XID(gtrid, bqual []byte, format int64) string {
	return fmt.Sprintf("X'%x',X'%x',%d", gtrid, bqual, format)
}

// ReadXA says which step of which XA transaction the events are.
func ReadXA(events []byte) (step XAStep, xid string) {
	flags, rest := events[headerSize+12], events[headerSize+13:]
	if flags&(preparedXA|completedXA) == 0 {
		return NotXA, ""
	}
	if flags&hasCommitID != 0 {
		rest = rest[8:]
	}
	gtrid, bqual := int(rest[4]), int(rest[5])
	xid = XID(rest[6:6+gtrid], rest[6+gtrid:6+gtrid+bqual], int64(binary.LittleEndian.Uint32(rest)))
	if flags&preparedXA != 0 {
		return XAPrepare, xid
	}
	if statements := Statements(events); len(statements) > 0 && strings.HasPrefix(statements[0], "XA COMMIT") {
		return XACommit, xid
	}
	return XARollback, xid
}

// Change is a part of a prepared XA transaction. Exactly one field is set.
type Change struct {
	// Rows are the table maps and row events of one statement.
	Rows []byte
	// Savepoint is a SAVEPOINT or ROLLBACK TO statement.
	Savepoint string
}

// Changes returns what a prepared XA transaction has done. It fails for one that was logged as statements.
func Changes(events []byte) (changes []Change, err error) {
	const annotateRows, endOfStatement = 160, 1
	var rows []byte
	for body, event := range eachEvent(events) {
		switch kind := event[4]; {
		case kind == gtidEvent, kind == xaPrepare, kind == annotateRows:
		case kind == tableMap:
			rows = append(rows, event...)
		case kind >= 23 && kind <= 25, kind >= 30 && kind <= 32, kind >= 166 && kind <= 171: // row events: version 1, version 2 and compressed
			if rows = append(rows, event...); body[6]&endOfStatement != 0 {
				changes, rows = append(changes, Change{Rows: rows}), nil
			}
		case kind == query:
			switch statement := Statements(event)[0]; {
			case strings.HasPrefix(statement, "SAVEPOINT "), strings.HasPrefix(statement, "ROLLBACK TO "):
				changes = append(changes, Change{Savepoint: statement})
			case !strings.HasPrefix(statement, "XA END "):
				return nil, errNotRowFormat
			}
		default:
			return nil, errNotRowFormat
		}
	}
	return changes, nil
}

var errNotRowFormat = errors.New("the transaction was not logged with binlog_format = ROW")

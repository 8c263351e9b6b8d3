package binlog

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tripod.dev/tripod/internal/mysql/gtid"
)

func event(kind byte, body string) []byte {
	e := make([]byte, headerSize)
	e[4], e[5] = kind, 9
	binary.LittleEndian.PutUint32(e[9:], uint32(headerSize+len(body)+checksumSize))
	e = append(e, body...)
	return binary.LittleEndian.AppendUint32(e, crc32.ChecksumIEEE(e))
}

func begin(sequence, flags byte) []byte {
	return event(gtidEvent, string([]byte{sequence, 0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, flags}))
}

func TestLastDDLIgnoresRowChanges(t *testing.T) {
	const rows, standalone, transactional, ddl = 23, 1, 4, 32
	insert := func(sequence byte) []byte {
		return slices.Concat(begin(sequence, transactional), event(rows, "a"), event(xid, "x"))
	}
	for name, c := range map[string]struct {
		transactions []byte
		want         int64
	}{
		"only row changes":   {insert(1), 0},
		"an account change":  {slices.Concat(begin(1, standalone), event(query, "\x00DROP USER u"), insert(2)), 1},
		"a table with rows":  {slices.Concat(insert(1), begin(2, ddl), event(query, "db\x00CREATE TABLE t"), event(rows, "a"), event(xid, "x")), 2},
		"a torn transaction": {slices.Concat(insert(1), begin(2, standalone)), 0},
	} {
		path := filepath.Join(t.TempDir(), "binlog.000001")
		if err := os.WriteFile(path, slices.Concat([]byte(Magic), event(formatDescription, "format"), c.transactions), 0o600); err != nil {
			t.Fatal(err)
		}
		var log Log
		if err := log.Read(t.Context(), path); err != nil || log.LastDDL.Sequence != c.want {
			t.Errorf("%s: the last DDL is %v (%v), want transaction %d", name, log.LastDDL, err, c.want)
		}
	}
}

// The tests of member-agent/effector read the logs of real servers. These are the ends that a
// power loss leaves: cut anywhere, with or without zeros after the cut.
func TestOnlyWholeTransactionsCount(t *testing.T) {
	const rows = 23
	content := slices.Concat([]byte(Magic), event(formatDescription, "format"))
	var ends []int
	for _, transaction := range [][]byte{
		slices.Concat(begin(1, 0), event(rows, "a"), event(xid, "x")),
		slices.Concat(begin(2, 1), event(query, "db\x00CREATE TABLE t")),
		slices.Concat(begin(3, 0), event(query, "db\x00SAVEPOINT s"), event(rotate, "r"), event(formatDescription, "f"),
			event(rows, "b"), event(query, "db\x00COMMIT")),
	} {
		content = append(content, transaction...)
		ends = append(ends, len(content))
	}
	path := filepath.Join(t.TempDir(), "relay.000001")
	for cut := range len(content) + 1 {
		for _, zeros := range []int{0, 64} {
			if err := os.WriteFile(path, append(content[:cut:cut], make([]byte, zeros)...), 0o600); err != nil {
				t.Fatal(err)
			}
			var last gtid.ID
			log := Log{Whole: func(id gtid.ID, _ []byte) error { last = id; return nil }}
			whole, _ := slices.BinarySearch(ends, cut+1)
			if err := log.Read(t.Context(), path); err != nil || last.Sequence != int64(whole) || whole > 0 && (last.Domain != 7 || last.Server != 9) {
				t.Fatalf("cut after %d bytes, with %d zeros, it ends at %v (%v), want transaction %d", cut, zeros, last, err, whole)
			}
		}
	}
}

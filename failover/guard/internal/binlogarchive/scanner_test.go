package binlogarchive

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// testFormat has a GTID event whose body is the transaction's number, and a flag for a standalone statement.
var testFormat = Format{Begin: func(e Event) (Begin, bool, error) {
	if e.Type != testGTIDEvent || len(e.Body) < 2 {
		return Begin{}, false, nil
	}
	return Begin{GTID: GTID{Source: "a", Number: int64(e.Body[0])}, Standalone: e.Body[1] == 1}, true, nil
}}

const testGTIDEvent, writeRowsEvent, rotateEvent = 162, 23, 4

func query(text string) []byte {
	return encodeEvent(queryEvent, append(make([]byte, queryFixedPart+1), text...))
}

func rowTransaction(number byte, rows int, commit []byte) []byte {
	return slices.Concat(encodeEvent(testGTIDEvent, []byte{number, 0}), query("BEGIN"),
		encodeEvent(tableMapEvent, []byte("12345678\x06ledger\x00\x08transfer\x00")), encodeEvent(writeRowsEvent, make([]byte, rows)), commit)
}

func ddlTransaction(number byte, text string) []byte {
	return slices.Concat(encodeEvent(testGTIDEvent, []byte{number, 1}), query(text))
}

func summaries(binlog []byte) (found []string, _ error) {
	s, parts := newScanner(testFormat, bytes.NewReader(binlog), 0), &summary{}
	s.observe = func(e Event) { parts.observe(e) }
	err := s.each(func(t transaction) bool {
		found, parts = append(found, parts.describe(t.end-t.start)), &summary{}
		return true
	})
	return found, err
}

var testBinlog = slices.Concat(rowTransaction(1, 10, encodeEvent(xidEvent, nil)), encodeEvent(rotateEvent, nil), ddlTransaction(2, "DROP\n\x1bTABLE t"),
	rowTransaction(3, 10, query("COMMIT")), ddlTransaction(4, "ALTER USER a identified by 'secret'"))

func TestSummariesShowStatementsAndTablesWithoutPasswords(t *testing.T) {
	got, err := summaries(testBinlog)
	if err != nil || len(got) != 4 {
		t.Fatal(got, err)
	}
	if diff := cmp.Diff([]string{"DROP TABLE t", "ALTER USER a identified ..."}, []string{got[1], got[3]}); diff != "" || !strings.Contains(got[2], "ledger.transfer") {
		t.Error(got, diff)
	}
}

func TestNoCutOrChangedByteYieldsADamagedTransaction(t *testing.T) {
	whole := rowTransaction(1, 10, encodeEvent(xidEvent, nil))
	for i := 1; i < len(whole); i++ {
		changed := slices.Clone(whole)
		changed[i] ^= 4
		for _, binlog := range [][]byte{whole[:i], changed} {
			if got, err := summaries(binlog); len(got) > 0 || !errors.Is(err, errDamaged) {
				t.Fatalf("at byte %d, the scanner found %v (%v)", i, got, err)
			}
		}
	}
}

func TestALargeEventIsCopiedButNotKept(t *testing.T) {
	binlog, copied := rowTransaction(1, 3*maxKeptBytes, encodeEvent(xidEvent, nil)), &bytes.Buffer{}
	s := newScanner(testFormat, bytes.NewReader(binlog), 0)
	s.copyTo = copied
	if _, err := s.next(); err != nil || !bytes.Equal(copied.Bytes(), binlog) || cap(s.raw) > 2*maxKeptBytes {
		t.Errorf("the scanner copied %d of %d bytes, and kept %d (%v)", copied.Len(), len(binlog), cap(s.raw), err)
	}
}

// FuzzScanner also wraps its input in valid events, because a checksum would stop nearly every other mutation.
func FuzzScanner(f *testing.F) {
	f.Add(byte(queryEvent), testBinlog)
	f.Add(byte(tableMapEvent), []byte("12345678\x06ledger\x00\xff"))
	f.Fuzz(func(t *testing.T, eventType byte, data []byte) {
		for _, binlog := range [][]byte{data, slices.Concat(encodeEvent(testGTIDEvent, []byte{1, 0}), encodeEvent(eventType, data), encodeEvent(xidEvent, nil))} {
			found, _ := summaries(binlog)
			if text := strings.Join(found, ""); strings.ContainsAny(text, "\x00\n\x1b") {
				t.Errorf("the summaries %q have control characters", found)
			}
		}
	})
}

func TestACommitTimeIsNeverBeforeTheSampleThatLackedIt(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	s := samples{}.with(sample{1, 100, time.Time{}, at(10)}).with(sample{1, 100, at(10), at(20)}).with(sample{1, 200, at(20), at(21)}).with(sample{2, 50, at(21), at(90)})
	for name, c := range map[string]struct{ file, end, logged, want int64 }{
		"a transaction before the first sample keeps its timestamp": {1, 100, 5, 5},
		"a long statement gets the time of its sample":              {1, 150, 5, 21},
		"a timestamp in the future is limited by the sample":        {1, 200, 99, 21},
		"after a pause of the samples, the timestamp is closer":     {2, 50, 40, 40},
		"a statement that began before that pause is not early":     {2, 50, 15, 90},
	} {
		if got := s.commitTime(c.file, transaction{Begin: Begin{Time: at(c.logged)}, end: c.end}); !got.Equal(at(c.want)) {
			t.Errorf("%s: got %d, want %d", name, got.Unix(), c.want)
		}
	}
}

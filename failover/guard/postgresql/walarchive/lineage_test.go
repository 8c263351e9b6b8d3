package walarchive

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

const segmentSize = 16 << 20

// forked has two promotions in segment 3, and one at the start of segment 5.
var forked = lineage{Version: 17, SegmentSize: segmentSize, Timelines: []timeline{
	{1, 0, "1-a"}, {2, 3*segmentSize + 100, "2-b"}, {4, 3*segmentSize + 500, "4-c"}, {5, 5 * segmentSize, "5-d"}}}

func TestASegmentIsReadFromTheNewestTimelineThatItContains(t *testing.T) {
	for segment, want := range map[wal.LSN]string{
		2: "000000010000000000000002", 3: "000000040000000000000003", 4: "000000040000000000000004", 5: "000000050000000000000005", 257: "000000050000000100000001",
	} {
		if got := forked.fileName(segment * segmentSize); got != want {
			t.Errorf("segment %d is read from %s, want %s", segment, got, want)
		}
	}
	name, content := forked.until(4 * segmentSize).historyFile()
	history, err := wal.ParseHistory(content, 4)
	if want := []wal.End{{Timeline: 1, LSN: 3*segmentSize + 100}, {Timeline: 2, LSN: 3*segmentSize + 500}}; err != nil || name != "00000004.history" || !slices.Equal(history.Ended, want) {
		t.Errorf("the file %s has the history %v (%v)", name, history, err)
	}
}

func TestTheIncompleteSegmentHasNeitherHolesNorDiscardedCommits(t *testing.T) {
	const start = 3 * segmentSize
	at := func(stanza string, from, to wal.LSN) part {
		return part{stanza: stanza, from: start + from, to: start + to}
	}
	for name, tt := range map[string]struct {
		tail              []part
		reached, frontier wal.LSN
	}{
		"a part beyond the fork is ignored":         {[]part{at("1-a", 0, 80), at("1-a", 80, 900)}, 80, 100},
		"the newest timeline with parts is used":    {[]part{at("1-a", 0, 80), at("2-b", 0, 300)}, 300, 300},
		"another timeline of that number is unused": {[]part{at("1-a", 0, 80), at("2-x", 0, 300)}, 80, 80},
		"a hole ends the chain":                     {[]part{at("4-c", 0, 600), at("4-c", 700, 800)}, 600, 800},
		"an overlapping part fills a hole":          {[]part{at("4-c", 0, 600), at("4-c", 700, 800), at("4-c", 600, 900)}, 900, 900},
	} {
		chain := forked.longestChain(tt.tail, start)
		if reached, frontier := chain[len(chain)-1].to-start, forked.frontier(tt.tail)-start; reached != tt.reached || frontier != tt.frontier {
			t.Errorf("%s: the chain reaches %d and the frontier is %d, want %d and %d", name, reached, frontier, tt.reached, tt.frontier)
		}
	}
}

func TestAPartsNameIsAStoredFormat(t *testing.T) {
	const name = "tail/2-b/0000000103000000-00000001030000A8-1798797074801716-0000BEEF.zst"
	want := part{stanza: "2-b", from: 0x103000000, to: 0x1030000A8, through: time.UnixMicro(1798797074801716).UTC(), checksum: 0xBEEF}
	if got, ok := parsePart(name); !ok || got != want || want.name() != name {
		t.Errorf("%s is read as %+v, and written as %s", name, got, want.name())
	}
}

func TestEveryListingOfALargeArchiveIsRepeatedInTurn(t *testing.T) {
	c, old := newCache(), time.Now().Add(-time.Hour)
	const directories = 3 * refreshedWALListings
	for round := range 4 {
		listed := 0
		for i := range directories {
			if _, cached := c.listings[fmt.Sprint(i)]; !cached {
				c.listings[fmt.Sprint(i)] = listing{at: old.Add(time.Duration(round) * time.Second)}
				listed++
			}
		}
		if c.age(); round > 0 && listed != refreshedWALListings {
			t.Errorf("round %d has listed %d directories", round, listed)
		}
	}
	for prefix, l := range c.listings {
		if l.at.Equal(old) {
			t.Errorf("the directory %s was listed only once", prefix)
		}
	}
}

func FuzzCommitReader(f *testing.F) {
	commitRecord := make([]byte, recordHeaderSize+2+8)
	commitRecord[0], commitRecord[managerOffset], commitRecord[recordHeaderSize] = byte(len(commitRecord)), managerTransaction, 255
	f.Add(commitRecord)
	f.Fuzz(func(_ *testing.T, records []byte) {
		header := make([]byte, longHeaderSize)
		binary.LittleEndian.PutUint32(header[pageSizeOffset:], 8192)
		_ = newCommitReader(18, func(c commit) error { c.summary(); return nil }).read(0, append(header, records...))
	})
}

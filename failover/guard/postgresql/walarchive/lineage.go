package walarchive

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

// timeline is one timeline of a lineage.
type timeline struct {
	Number int64   `json:"number"`
	Start  wal.LSN `json:"start"`
	// Stanza has the timeline's WAL and base backups. Two promotions can choose the same Number, but never the same
	// Stanza. It is empty until a primary has named the timeline.
	Stanza string `json:"stanza"`
}

// lineage is the timeline history of a primary. A segment is identified by the LSN of its first byte.
type lineage struct {
	System      string  `json:"system"`
	Version     int     `json:"version"`
	SegmentSize wal.LSN `json:"segmentSize"`
	// Timelines is never empty. The oldest is first, and starts at zero.
	Timelines []timeline `json:"timelines"`
}

func (l lineage) current() timeline { return l.Timelines[len(l.Timelines)-1] }

func (l lineage) segmentOf(lsn wal.LSN) wal.LSN { return lsn - lsn%l.SegmentSize }

// until returns the lineage without the timelines that start after lsn.
func (l lineage) until(lsn wal.LSN) lineage {
	for l.current().Start > lsn {
		l.Timelines = l.Timelines[:len(l.Timelines)-1]
	}
	return l
}

// owner returns the timeline from whose file a recovery reads a segment. A promotion copies the old timeline's part of
// its segment into the new timeline's file, so the old timeline's partial segment is never needed.
func (l lineage) owner(segment wal.LSN) timeline {
	return l.until(segment + l.SegmentSize - 1).current()
}

// end returns where the lineage leaves a stanza's timeline. It is zero for a stanza of another lineage.
func (l lineage) end(stanza string) wal.LSN {
	switch i := slices.IndexFunc(l.Timelines, func(t timeline) bool { return t.Stanza == stanza }); {
	case i < 0:
		return 0
	case i == len(l.Timelines)-1:
		return wal.Endless
	default:
		return l.Timelines[i+1].Start
	}
}

// fileName is PostgreSQL's name of a segment.
func (l lineage) fileName(segment wal.LSN) string {
	return fmt.Sprintf("%08X%08X%08X", l.owner(segment).Number, uint64(segment>>32), l.indexInDirectory(segment))
}

func (l lineage) indexInDirectory(segment wal.LSN) int {
	return int(segment % directorySize / l.SegmentSize)
}

// historyFile returns the name and the content of the current timeline's history file.
func (l lineage) historyFile() (name, content string) {
	var text strings.Builder
	for i, t := range l.Timelines[1:] {
		fmt.Fprintf(&text, "%d\t%v\tno recovery target specified\n", l.Timelines[i].Number, t.Start)
	}
	return fmt.Sprintf("%08X.history", l.current().Number), text.String()
}

// part is a stored range of a segment that was incomplete at the time.
type part struct {
	stanza   string
	from, to wal.LSN
	// through is a time before which every commit has an LSN below to. A later commit has such an LSN, too.
	through  time.Time
	checksum uint32
}

const partFormat = "%016X-%016X-%d-%08X.zst"

func (p part) name() string {
	return tailPrefix + p.stanza + "/" + fmt.Sprintf(partFormat, uint64(p.from), uint64(p.to), p.through.UnixMicro(), p.checksum)
}

func parsePart(name string) (p part, ok bool) {
	stanza, file, _ := strings.Cut(strings.TrimPrefix(name, tailPrefix), "/")
	var through int64
	_, err := fmt.Sscanf(file, partFormat, &p.from, &p.to, &through, &p.checksum)
	p.stanza, p.through = stanza, time.UnixMicro(through).UTC()
	return p, err == nil && p.from <= p.to
}

// includes is false for a part that reaches beyond a failover's fork, because it may have discarded commits.
func (l lineage) includes(p part) bool { return p.to <= l.end(p.stanza) }

// frontier is the LSN up to which primaries of this lineage have finished archiving. It is zero if none has.
func (l lineage) frontier(tail []part) (lsn wal.LSN) {
	for _, p := range tail {
		lsn = max(lsn, min(p.to, l.end(p.stanza)))
	}
	return lsn
}

// chain returns the parts of one stanza that cover the start of a segment without a hole, in their order.
func (l lineage) chain(tail []part, stanza string, segment wal.LSN) (chain []part) {
	reached := segment
	for _, p := range slices.SortedFunc(slices.Values(tail), func(a, b part) int { return cmp.Or(cmp.Compare(a.to, b.to), a.through.Compare(b.through)) }) {
		if p.stanza == stanza && l.includes(p) && l.segmentOf(p.from) == segment && p.from <= reached {
			chain, reached = append(chain, p), p.to
		}
	}
	return chain
}

// longestChain also considers a timeline that ends in the segment, because its successor may not have archived yet.
func (l lineage) longestChain(tail []part, segment wal.LSN) []part {
	for _, t := range slices.Backward(l.until(segment + l.SegmentSize - 1).Timelines) {
		if chain := l.chain(tail, t.Stanza, segment); len(chain) > 0 || t.Start <= segment {
			return chain
		}
	}
	return nil
}

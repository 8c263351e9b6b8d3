package binlogarchive

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"tripod.dev/tripod/internal/mysql/gtidset"
)

// tail is the end of the last committed transaction in the binlog.
type tail struct {
	file   binlogFile
	offset int64
	// previous holds the transactions before the file, and logged those before the offset.
	previous, logged gtidset.Set
}

// advance reads on to the committed position. It leaves the receiver and its sets unchanged.
func (t tail) advance(format Format, files []binlogFile, committed Committed) (tail, error) {
	for _, file := range slices.Backward(files) {
		if committed.File != "" && file.number != fileNumber(committed.File) {
			continue
		}
		b, err := file.open(format)
		if errors.Is(err, errDamaged) && committed.File == "" { // The server is just creating it.
			continue
		} else if err != nil {
			return t, err
		}
		defer b.Close()
		// A new file can reuse the inode of a deleted one.
		if t.file.info == nil || !os.SameFile(t.file.info, file.info) || t.previous.String() != b.previous.String() ||
			t.offset > cmp.Or(committed.Offset, file.info.Size()) {
			t = tail{offset: b.first, previous: b.previous, logged: b.previous}
		}
		t.file = file
		return t.read(b, committed)
	}
	return t, fmt.Errorf("the data directory lacks the binlog file %s", cmp.Or(committed.File, binlogName+".*"))
}

func (t tail) read(b *openBinlog, committed Committed) (tail, error) {
	t.logged = clone(t.logged)
	// The standby acknowledges a position, so each transaction before a committed one has finished its wait, too.
	var waiting []GTID
	err := b.scan(t.offset, cmp.Or(committed.Offset, wholeFile)).each(func(next transaction) bool {
		if waiting = append(waiting, next.GTID); committed.File != "" || has(committed.Executed, next.GTID) {
			for _, id := range waiting {
				b.format.add(t.logged, id)
			}
			waiting, t.offset = waiting[:0], next.end
		}
		return true
	})
	if err != nil && (committed.File != "" || !errors.Is(err, errDamaged)) { // Without a limit, the scan can reach a write in progress.
		return t, fmt.Errorf("cannot read %s: %w", b.Name(), err)
	}
	return t, nil
}

// sample says that the transactions since the previous sample, up to this position, committed between after and at.
type sample struct {
	file, offset int64
	after, at    time.Time
}

const (
	// maxSamples covers a day of samples at one a second.
	maxSamples = 86400
	// maxSamplePeriod is the longest period for which a sample is more precise than the binlog's timestamp.
	maxSamplePeriod = 5 * time.Second
)

// samples are in the binlog's order. Elements never change, so a copy of the slice is a snapshot.
type samples []sample

func (s sample) compare(other sample) int {
	return cmp.Or(cmp.Compare(s.file, other.file), cmp.Compare(s.offset, other.offset))
}

func (s samples) with(next sample) samples {
	if len(s) > 0 {
		switch last := s[len(s)-1]; last.compare(next) {
		case 0:
			return s
		case 1: // The binlog was reset.
			return samples{{file: next.file, offset: next.offset, at: next.at}}
		}
	}
	return append(s[max(0, len(s)+1-maxSamples):], next)
}

// commitTime corrects a timestamp that says when a transaction's last statement began.
func (s samples) commitTime(file int64, t transaction) time.Time {
	i, _ := slices.BinarySearchFunc(s, sample{file: file, offset: t.end}, sample.compare)
	switch {
	case i == len(s):
		return t.Time
	case i == 0: // The transaction may be much older than this sample.
		return earliest(t.Time, s[i].at)
	case s[i].at.Sub(s[i].after) <= maxSamplePeriod, t.Time.Before(s[i].after):
		return s[i].at
	}
	return earliest(t.Time, s[i].at)
}

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

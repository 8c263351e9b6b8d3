package binlogarchive

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

// segmentBinlog is the binlog file in a segment.
type segmentBinlog struct {
	*scanner
	commits  []commit
	preamble []byte
}

// openBinlogOf reads what follows a segment's header. A segment without commits has no binlog.
func openBinlogOf(format Format, content *bufio.Reader) (b segmentBinlog, err error) {
	if err := readLine(content, &b.commits); err != nil || len(b.commits) == 0 {
		return b, err
	}
	b.scanner = newScanner(format, content, 0)
	b.preamble, err = b.scanner.preamble()
	return b, err
}

// read returns the transaction of the next commit.
func (b segmentBinlog) read(c commit) (transaction, error) {
	t, err := b.next()
	if errors.Is(err, io.EOF) || err == nil && t.GTID != c.GTID {
		err = fmt.Errorf("%w: it lacks the transaction %s", errDamaged, b.format.formatGTID(c.GTID))
	}
	return t, err
}

// between returns the segments of the chain that can hold a commit of the period.
func (c chain) between(from, to time.Time) []segment {
	first, _ := slices.BinarySearchFunc(c.segments, from, func(s segment, t time.Time) int { return s.through.Compare(t) })
	last, _ := slices.BinarySearchFunc(c.segments, to, func(s segment, t time.Time) int { return s.through.Compare(t) })
	return c.segments[first:max(first, min(last+1, len(c.segments)))]
}

// Transactions follows the history of the latest primary.
func (d *Driver) Transactions(ctx context.Context, store bucket.Bucket, from, to time.Time, visit func(archive.Transaction)) error {
	c, err := newIndex(d.dialect.Format, store).read(ctx)
	if err != nil {
		return err
	}
	for _, chain := range c.chains {
		for _, s := range chain.between(from, to) {
			if s.idle {
				continue
			}
			if err := readSegment(ctx, d.dialect.Format, store, s.name, func(_ header, content *bufio.Reader) error {
				return d.describe(content, from, to, visit)
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *Driver) describe(content *bufio.Reader, from, to time.Time, visit func(archive.Transaction)) error {
	b, err := openBinlogOf(d.dialect.Format, content)
	if err != nil {
		return err
	}
	for _, c := range b.commits {
		if c.time().After(to) {
			break
		}
		var parts summary
		b.observe = parts.observe
		t, err := b.read(c)
		if err != nil {
			return err
		}
		if !c.time().Before(from) {
			visit(archive.Transaction{ID: d.dialect.Format.formatGTID(c.GTID), CommittedAt: c.time(), Summary: parts.describe(t.end - t.start)})
		}
	}
	return nil
}

package binlogarchive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/mysql/gtidset"
)

// maxCommits limits the transactions of a segment. A segment also ends with its binlog file.
const maxCommits = 50000

// Ship uploads the committed transactions that the store lacks. It neither rotates the binlog nor writes to the database.
func (d *Driver) Ship(ctx context.Context, config archive.Config, store bucket.Bucket) (archive.Shipment, error) {
	state := d.state(store)
	if err := state.shipping.Acquire(ctx, 1); err != nil {
		return archive.Shipment{}, err
	}
	defer state.shipping.Release(1)
	// The listing comes first, so that the snapshot is later than every segment in it.
	listErr := state.shipIndex.refresh(ctx, time.Hour)
	now, err := d.observe(ctx)
	primary, archived := err == nil, ""
	switch {
	case listErr != nil:
		err = listErr
	case primary:
		s := &shipper{index: state.shipIndex, state: state, now: now}
		if err = s.run(ctx); s.archived != nil {
			archived, state.through = d.dialect.Format.FormatSet(s.archived), s.through
		}
	case errors.Is(err, errNotPrimary):
		archived, err = state.shipIndex.archived(ctx)
	}
	shipment, retainErr := d.retention(config, store.Store.Name, archived)
	if shipment.Primary = primary; primary {
		shipment.ArchivedThrough = state.through
	}
	return shipment, errors.Join(err, retainErr)
}

// archived returns the GTIDs at the end of the newest segment.
func (x *index) archived(ctx context.Context) (end string, _ error) {
	err := skippingUnreadable(func() error {
		if len(x.segments) == 0 {
			return nil
		}
		h, err := x.header(ctx, x.segments[len(x.segments)-1])
		end = h.End
		return err
	})
	return end, err
}

// cursor remembers where in the binlog a segment ended, so that the next Ship does not read the file again.
type cursor struct {
	segment string
	file    binlogFile
	offset  int64
}

// shipper is one call of Ship on a primary.
type shipper struct {
	*index
	state *storeState
	now   snapshot
	// parent is the name of the segment to continue. It ends with archived, and the store has every commit up to through.
	parent   string
	archived gtidset.Set
	through  time.Time
}

// errGap means that the chain cannot be continued.
var errGap = errors.New("the archive has a gap")

func (s *shipper) run(ctx context.Context) error {
	before := s.segments
	err := skippingUnreadable(func() error { return s.findParent(ctx) })
	parent := digest(s.parent)
	if err == nil {
		err = s.shipFiles(ctx)
	}
	switch {
	case errors.Is(err, errGap), errors.Is(err, errUnreadable):
		return s.startChain(ctx, err)
	case err == nil && s.now.at.After(s.through):
		err = s.put(ctx, segment{idle: true, through: s.now.at}, header{}, s.archived, nil, bytes.NewReader(nil))
	}
	if err != nil || !s.now.at.Equal(s.through) {
		return err
	}
	// A newer segment has replaced these. A store that forbids deletions keeps them, which is harmless.
	for _, old := range slices.Backward(before[max(0, len(before)-3):]) {
		if old.idle && old.parent == parent {
			_ = s.store.Delete(ctx, old.name)
		}
	}
	return nil
}

// findParent chooses the newest segment that has only transactions of this primary's history.
func (s *shipper) findParent(ctx context.Context) error {
	segments := s.segments
	for _, candidate := range slices.Backward(segments) {
		if candidate.term.compare(s.now.term) > 0 {
			return fmt.Errorf("the store %s has binlogs of the later primary of epoch %d", s.store.Store.Name, candidate.term.epoch)
		}
		h, err := s.header(ctx, candidate)
		if err != nil {
			return err
		}
		switch {
		case !s.now.history.Contains(h.end) && candidate.term == s.now.term:
			return fmt.Errorf("%w: the primary's GTID history was reset", errGap)
		case unrelated(s.now.history, h.end):
			return fmt.Errorf("%w: the database was replaced", errGap)
		case !s.now.history.Contains(h.end):
		case !candidate.idle:
			s.parent, s.archived, s.through = candidate.name, h.end, candidate.through
			return nil
		case slices.ContainsFunc(segments, func(other segment) bool { return other.name == h.Parent }):
			s.parent, s.archived, s.through = h.Parent, h.end, candidate.through
			return nil
		}
	}
	return fmt.Errorf("%w: the store had no binlog of this primary's history", errGap)
}

// startChain begins a new chain at the present. It becomes restorable with the next base backup.
func (s *shipper) startChain(ctx context.Context, reason error) error {
	next := *s
	next.parent, next.archived, next.through = "", s.now.history, s.now.at
	if n := len(s.segments); n > 0 && s.segments[n-1].term == s.now.term { // The clock may have gone back.
		next.through = latest(next.through, s.segments[n-1].through.Add(time.Microsecond))
	}
	err := next.put(ctx, segment{through: next.through}, header{Gap: reason.Error()}, s.now.history, nil, bytes.NewReader(nil))
	if err == nil {
		*s = next
	}
	return err
}

// put stores the next segment, which ends with the GTIDs end.
func (s *shipper) put(ctx context.Context, next segment, h header, end gtidset.Set, commits []commit, binlog io.Reader) error {
	if next.term, next.parent = s.now.term, noParent; s.parent != "" {
		next.parent = digest(s.parent)
	}
	next = next.named(end, time.Now())
	h.Parent, h.From, h.start, h.end = s.parent, s.through, s.archived, clone(end)
	h.Start, h.End = s.format.FormatSet(h.start), s.format.FormatSet(h.end)
	if err := putSegment(ctx, s.store, next.name, h, commits, binlog); err != nil {
		return err
	}
	s.remember(next, h)
	if s.archived, s.through = h.end, next.through; !next.idle {
		s.parent = next.name
	}
	return nil
}

// shipFiles uploads the local binlog from the parent's end to the snapshot.
func (s *shipper) shipFiles(ctx context.Context) error {
	if unlogged := s.now.history.Subtract(s.now.tail.logged).Subtract(s.archived); len(unlogged) > 0 {
		return s.lacks(unlogged)
	}
	files := slices.DeleteFunc(slices.Clone(s.now.files), func(f binlogFile) bool { return f.number > s.now.tail.file.number })
	first, err := firstNeeded(s.format, files, s.archived)
	if err != nil {
		return err
	}
	for _, file := range files[max(0, first):] {
		b, err := file.open(s.format)
		if errors.Is(err, errDamaged) {
			continue
		} else if err != nil {
			return err
		}
		if err := errors.Join(s.shipFile(ctx, file, b), b.Close()); err != nil {
			return err
		}
	}
	if missing := s.now.history.Subtract(s.archived); len(missing) > 0 {
		return s.lacks(missing)
	}
	return nil
}

func (s *shipper) lacks(missing gtidset.Set) error {
	return fmt.Errorf("%w: the primary had no binlog of the transactions up to GTID %.200s", errGap, s.format.FormatSet(missing))
}

// batch collects the transactions of the next segment.
type batch struct {
	end     gtidset.Set
	commits []commit
	// ranges are the offsets at which the transactions begin and end. Adjacent ones are joined.
	ranges [][2]int64
}

func (s *shipper) shipFile(ctx context.Context, file binlogFile, b *openBinlog) error {
	if missing := b.previous.Subtract(s.archived); len(missing) > 0 {
		return s.lacks(missing)
	}
	from, to := int64(0), int64(wholeFile)
	if c := s.state.cursor; c.segment == s.parent && c.file.number == file.number && os.SameFile(c.file.info, file.info) {
		from = c.offset
	}
	if file.number == s.now.tail.file.number {
		to = s.now.tail.offset
	}
	scanner := b.scan(from, to)
	for {
		next := batch{end: clone(s.archived)}
		err := scanner.each(func(t transaction) bool {
			// After a crash, a file can end with a transaction that recovery has rolled back.
			if !has(next.end, t.GTID) && has(s.now.history, t.GTID) {
				s.add(&next, file, t)
			}
			return len(next.commits) < maxCommits && ctx.Err() == nil
		})
		// A crash leaves a damaged end. If it hides a committed transaction, the next file's list of previous GTIDs shows that.
		if err = cmp.Or(ctx.Err(), err); err != nil && !errors.Is(err, errDamaged) || len(next.commits) == 0 {
			return ignoreDamage(err)
		}
		if err := s.putBatch(ctx, file, b, next); err != nil || len(next.commits) < maxCommits {
			return err
		}
	}
}

func ignoreDamage(err error) error {
	if errors.Is(err, errDamaged) {
		return nil
	}
	return err
}

func (s *shipper) add(next *batch, file binlogFile, t transaction) {
	micros := max(earliest(s.now.samples.commitTime(file.number, t), s.now.at).UnixMicro(), s.through.UnixMicro()+1)
	if n := len(next.commits); n > 0 {
		micros = max(micros, next.commits[n-1].Micros)
	}
	next.commits = append(next.commits, commit{GTID: t.GTID, Micros: micros})
	s.format.add(next.end, t.GTID)
	if n := len(next.ranges); n > 0 && next.ranges[n-1][1] == t.start {
		next.ranges[n-1][1] = t.end
	} else {
		next.ranges = append(next.ranges, [2]int64{t.start, t.end})
	}
}

func (s *shipper) putBatch(ctx context.Context, file binlogFile, b *openBinlog, next batch) error {
	through := next.commits[len(next.commits)-1].time()
	if next.end.Contains(s.now.history) {
		through = latest(through, s.now.at)
	}
	parts := []io.Reader{bytes.NewReader(b.preamble)}
	for _, r := range next.ranges {
		parts = append(parts, io.NewSectionReader(b, r[0], r[1]-r[0]))
	}
	if err := s.put(ctx, segment{through: through}, header{}, next.end, next.commits, io.MultiReader(parts...)); err != nil {
		return err
	}
	s.state.cursor = cursor{segment: s.parent, file: file, offset: next.ranges[len(next.ranges)-1][1]}
	return nil
}

package walarchive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

// span is a stretch of WAL without a gap that starts with a base backup.
type span struct {
	archive.Interval
	lineage
	// backups are in the order of their LSNs.
	backups []backup
	// incomplete is the first segment that the store lacks, and parts is what the store has of it.
	incomplete wal.LSN
	parts      []part
}

// survey is the content of a store.
type survey struct {
	publications []publication
	// lineages has the newest lineage of each system identifier, oldest first.
	lineages []lineage
	// usable are those of backups that are complete and part of a lineage. Both are sorted by time.
	backups, usable []backup
	spans           []span
}

func (d *driver) List(ctx context.Context, store bucket.Bucket) (catalog archive.Catalog, _ error) {
	state := d.state(store)
	if err := state.listing.acquire(ctx); err != nil {
		return catalog, err
	}
	defer state.listing.release()
	r := d.open(store)
	r.cache = state.cache
	r.cache.age()
	found, err := r.survey(ctx)
	if err != nil {
		return catalog, err
	}
	for _, b := range found.usable {
		catalog.Backups = append(catalog.Backups, b.Backup)
	}
	for _, s := range found.spans {
		catalog.Intervals = append(catalog.Intervals, s.Interval)
	}
	return catalog, nil
}

// survey reads the store in the reverse of the order in which a primary writes it, so that a concurrent upload never looks like a gap.
func (r *repository) survey(ctx context.Context) (found survey, err error) {
	tail, err := r.tail(ctx)
	if err != nil {
		return found, err
	}
	if found.backups, err = r.backups(ctx); err != nil {
		return found, err
	}
	if found.publications, err = r.publications(ctx); err != nil {
		return found, err
	}
	for _, p := range found.publications {
		l, err := r.lineage(ctx, p)
		if err != nil {
			return found, err
		}
		found.lineages = append(slices.DeleteFunc(found.lineages, func(older lineage) bool { return older.System == l.System }), l)
	}
	for i, l := range found.lineages {
		backups, err := r.backupsOf(ctx, l, found.backups)
		if err != nil {
			return found, err
		}
		spans, err := r.spans(ctx, l, backups, tail)
		if err != nil {
			return found, err
		}
		if last := len(spans) - 1; last >= 0 && i+1 < len(found.lineages) {
			spans[last].Gap = cmp.Or(spans[last].Gap, "the database was upgraded or replaced, and has the system identifier "+found.lineages[i+1].System)
		}
		found.usable, found.spans = append(found.usable, backups...), append(found.spans, spans...)
	}
	found.separate()
	return found, nil
}

// separate gives each moment to the newest span that has it. It hides a backup whose time belongs to another span,
// because the sidecar would rely on it for that span.
func (s *survey) separate() {
	for i := len(s.spans) - 2; i >= 0; i-- {
		if latest := s.spans[i+1].From.Add(-time.Microsecond); s.spans[i].To.After(latest) {
			s.spans[i].To = latest
		}
		if s.spans[i].To.Before(s.spans[i].From) {
			s.spans = slices.Delete(s.spans, i, i+1)
		}
	}
	s.usable = slices.DeleteFunc(s.usable, func(b backup) bool {
		return slices.ContainsFunc(s.spans, func(in span) bool { return in.Contains(b.FinishedAt) && in.end(b.Stanza) == 0 })
	})
	slices.SortFunc(s.usable, func(a, b backup) int { return a.StartedAt.Compare(b.StartedAt) })
}

// backupsOf returns the backups of a lineage whose objects are all there, in the order of their LSNs.
func (r *repository) backupsOf(ctx context.Context, l lineage, all []backup) (backups []backup, _ error) {
	for _, b := range all {
		if b.Stop > l.end(b.Stanza) {
			continue
		}
		complete, err := r.hasObjects(ctx, b.prefix(), b.Objects)
		if complete {
			complete, err = r.hasObjects(ctx, stanzaBackupPrefix(b.Stanza)+"backup.info", 1)
		}
		if err != nil {
			return nil, err
		}
		if complete {
			backups = append(backups, b)
		}
	}
	slices.SortFunc(backups, func(a, b backup) int { return cmp.Compare(a.Start, b.Start) })
	return backups, nil
}

func (r *repository) spans(ctx context.Context, l lineage, backups []backup, tail []part) (spans []span, _ error) {
	for len(backups) > 0 {
		s := span{lineage: l, incomplete: l.segmentOf(backups[0].Start)}
		for ; ; s.incomplete += l.SegmentSize {
			if stored, err := r.hasSegment(ctx, l, s.incomplete); err != nil {
				return nil, err
			} else if !stored {
				break
			}
		}
		for len(backups) > 0 && l.segmentOf(backups[0].Start) <= s.incomplete {
			s.backups, backups = append(s.backups, backups[0]), backups[1:]
		}
		// A part is uploaded after all segments before it.
		if len(backups) > 0 || slices.ContainsFunc(tail, func(p part) bool { return l.includes(p) && l.segmentOf(p.from) > s.incomplete }) {
			s.Gap = fmt.Sprintf("the WAL segment %s is missing", l.fileName(s.incomplete))
		}
		s.From, s.parts = s.backups[0].FinishedAt, l.longestChain(tail, s.incomplete)
		var err error
		if s.To, err = r.lastRestorable(ctx, s); err != nil {
			return nil, err
		}
		if !s.To.Before(s.From) {
			spans = append(spans, s)
		}
	}
	return spans, nil
}

// lastRestorable returns the latest time after which the span has a commit, because a restore stops before such a commit.
func (r *repository) lastRestorable(ctx context.Context, s span) (time.Time, error) {
	if len(s.parts) > 0 {
		return s.parts[len(s.parts)-1].through, nil
	}
	for segment := s.incomplete; segment > s.backups[0].Stop; {
		segment -= s.SegmentSize
		key := s.directory(segment) + s.fileName(segment)
		last, known := r.cache.lastCommits[key]
		if !known {
			var err error
			if _, last, err = r.commitTimes(ctx, s, segment); err != nil {
				return last, err
			}
			r.cache.lastCommits[key] = last
		}
		if !last.IsZero() {
			return last.Add(-time.Microsecond), nil
		}
	}
	return time.Time{}, nil
}

package walarchive

import (
	"context"
	"errors"
	"strconv"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
)

// disorder is how far the commit times in the WAL are assumed to be out of order. A backend reads the clock before it writes its record.
const disorder = 10 * time.Second

// Transactions omits the archiver's heartbeats. A size lacks what the transaction wrote in segments before the period.
func (d *driver) Transactions(ctx context.Context, store bucket.Bucket, from, to time.Time, visit func(archive.Transaction)) error {
	r := d.open(store)
	found, err := r.survey(ctx)
	if err != nil {
		return err
	}
	for _, s := range found.spans {
		if s.To.Before(from) || s.From.After(to) {
			continue
		}
		start, err := r.segmentBefore(ctx, s, from.Add(-disorder))
		if err != nil {
			return err
		}
		reader := newCommitReader(s.Version, func(c commit) error {
			if c.at.After(to.Add(disorder)) {
				return errStop
			}
			if !c.heartbeat && s.Contains(c.at) && !c.at.Before(from) && !c.at.After(to) {
				visit(archive.Transaction{ID: strconv.FormatUint(uint64(c.xid), 10), CommittedAt: c.at, Summary: c.summary()})
			}
			return nil
		})
		if err := r.stream(ctx, s, start, reader.read); err != nil && !errors.Is(err, errStop) {
			return err
		}
	}
	return nil
}

// segmentBefore searches for a late segment that precedes every commit from t on.
func (r *repository) segmentBefore(ctx context.Context, s span, t time.Time) (wal.LSN, error) {
	low, high := s.segmentOf(s.newestBackup(t).Start), s.incomplete
	for high-low > parallelTransfers*s.SegmentSize {
		middle := s.segmentOf(low + (high-low)/2)
		first, _, err := r.commitTimes(ctx, s, middle)
		if err != nil {
			return 0, err
		}
		if !first.IsZero() && first.Before(t) {
			low = middle
		} else {
			high = middle
		}
	}
	return low, nil
}

// newestBackup returns the last backup that had finished at t, or else the first.
func (s span) newestBackup(t time.Time) backup {
	newest := s.backups[0]
	for _, b := range s.backups {
		if !b.FinishedAt.After(t) {
			newest = b
		}
	}
	return newest
}

package restorer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/archive/restorejob"
)

// firstSearchPeriod doubles with each step back, so a recent transaction is found without reading the whole archive.
const firstSearchPeriod = 5 * time.Minute

// commitTime finds the latest commit of the target's transaction. The driver needs that time to choose an earlier base backup.
func commitTime(ctx context.Context, driver archiver.Restorer, store bucket.Bucket, intervals []archive.Interval, target archive.Target) (time.Time, error) {
	for _, interval := range slices.Backward(clip(intervals, time.Time{}, target.Time)) {
		for to, period := interval.To, firstSearchPeriod; to.After(interval.From); to, period = to.Add(-period), 2*period {
			var found time.Time
			err := driver.Transactions(ctx, store, later(interval.From, to.Add(-period)), to, func(t archive.Transaction) {
				if strings.EqualFold(t.ID, target.BeforeTransaction) {
					found = t.CommittedAt
				}
			})
			if err != nil || !found.IsZero() {
				return found, err
			}
		}
	}
	return time.Time{}, fmt.Errorf("the restorable intervals of the store %s have no commit of transaction %s. "+
		"Run `tripodctl restore transactions` to list the commits",
		store.Store.Name, target.BeforeTransaction)
}

// clip returns the parts of the intervals that lie in a period. A zero end does not limit it.
func clip(intervals []archive.Interval, from, to time.Time) (parts []archive.Interval) {
	for _, part := range intervals {
		part.From = later(part.From, from)
		if !to.IsZero() && to.Before(part.To) {
			part.To = to
		}
		if !part.To.Before(part.From) {
			parts = append(parts, part)
		}
	}
	return parts
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Filter selects transactions.
type Filter struct {
	// If Until is zero, the period ends with the archive, once that has reached the present. It does not end with the present,
	// because MariaDB's archive can date a commit a few seconds late.
	Since, Until time.Time
	// Match is text that the summary must contain, in any case.
	Match string
	// Limit is the number of transactions to keep, counted from the end.
	Limit int
}

// WriteTransactions prints the restorable transactions that pass the filter, oldest first.
func WriteTransactions(ctx context.Context, driver archiver.Restorer, store bucket.Bucket, filter Filter, w io.Writer) error {
	catalog, err := listThrough(ctx, driver, store, cmp.Or(filter.Until, time.Now()))
	if err != nil {
		return err
	}
	parts := clip(catalog.Intervals, filter.Since, filter.Until)
	if len(parts) == 0 {
		return restorejob.CheckTime(catalog.Intervals, filter.Since)
	}
	var kept []archive.Transaction
	omitted, match := 0, strings.ToLower(filter.Match)
	for _, part := range parts {
		err := driver.Transactions(ctx, store, part.From, part.To, func(t archive.Transaction) {
			if strings.Contains(strings.ToLower(t.Summary), match) {
				kept = append(kept, t)
			}
			if len(kept) > filter.Limit {
				kept, omitted = kept[1:], omitted+1
			}
		})
		if err != nil {
			return err
		}
	}
	for _, t := range kept {
		if err := (restorejob.Report{Transaction: &t}).Write(w); err != nil {
			return err
		}
	}
	return restorejob.Report{Omitted: omitted}.Write(w)
}

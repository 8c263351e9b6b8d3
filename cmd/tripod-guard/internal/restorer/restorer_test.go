package restorer

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/bucket"
	"tripod.dev/tripod/internal/archive/restorejob"
)

func minute(n int) time.Time { return time.Unix(int64(60*n), 0).UTC() }

// history is an archive with a gap, in which the transaction ID 7 was used twice.
type history struct {
	archiver.Restorer
	end     func() time.Time
	fetched []archive.Target
	failure error
}

func (h *history) List(context.Context, bucket.Bucket) (archive.Catalog, error) {
	end := minute(1000)
	if h.end != nil {
		end = h.end()
	}
	return archive.Catalog{Intervals: []archive.Interval{{From: minute(0), To: minute(100), Gap: "missing"}, {From: minute(200), To: end}}}, nil
}

func (*history) Transactions(_ context.Context, _ bucket.Bucket, from, to time.Time, visit func(archive.Transaction)) error {
	for _, t := range []archive.Transaction{{ID: "7", CommittedAt: minute(1), Summary: "DROP"}, {ID: "8", CommittedAt: minute(150), Summary: "drop"},
		{ID: "7", CommittedAt: minute(201), Summary: "drop"}, {ID: "9", CommittedAt: minute(1000)}} {
		if (archive.Interval{From: from, To: to}).Contains(t.CommittedAt) {
			visit(t)
		}
	}
	return nil
}

func (h *history) Fetch(_ context.Context, _ bucket.Bucket, target archive.Target, _ func(archive.Progress)) error {
	h.fetched = append(h.fetched, target)
	return h.failure
}

func ignore(archive.Progress) {}

func TestTargetOfATransactionIsItsLatestRestorableCommit(t *testing.T) {
	for target, want := range map[archive.Target]time.Time{
		{BeforeTransaction: "9"}: minute(1000), {BeforeTransaction: "7"}: minute(201), {BeforeTransaction: "7", Time: minute(200)}: minute(1),
		{BeforeTransaction: "8"}: {}, {Time: minute(50)}: minute(50), {Time: minute(150)}: {},
	} {
		if got, err := resolve(t.Context(), &history{}, bucket.Bucket{}, target, ignore); (err != nil) != want.IsZero() || err == nil && !got.Time.Equal(want) {
			t.Errorf("%+v: %v, %v, want %v", target, got.Time, err, want)
		}
	}
}

func TestRecentTargetIsAwaitedForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		lagging := &history{end: func() time.Time { return time.Now().Add(-10 * time.Second) }}
		stalled := &history{end: func() time.Time { return now.Add(-time.Second) }}
		if _, err := resolve(t.Context(), lagging, bucket.Bucket{}, archive.Target{Time: now}, ignore); err != nil {
			t.Error(err)
		}
		_, err := resolve(t.Context(), stalled, bucket.Bucket{}, archive.Target{Time: now}, ignore)
		if !errors.As(err, new(*restorejob.OutsideError)) || time.Since(now) > 2*uploadTimeout {
			t.Errorf("%v after %v", err, time.Since(now))
		}
	})
}

func TestInterruptedFetchKeepsItsTarget(t *testing.T) {
	volume, h := Volume{Path: t.TempDir(), Owner: "a"}, &history{failure: errors.New("the store is down")}
	fetch := func() error {
		return errors.Join(volume.Claim(), Fetch(t.Context(), h, bucket.Bucket{}, archive.Target{BeforeTransaction: "9"}, volume, ignore))
	}
	if fetch() == nil || volume.IsFetched() {
		t.Fatal("a failed download counts as complete")
	}
	h.failure, h.end = nil, func() time.Time { return minute(300) }
	if err := fetch(); err != nil || !volume.IsFetched() || !h.fetched[1].Time.Equal(minute(1000)) {
		t.Errorf("%v, %+v", err, h.fetched)
	}
}

func TestOnlyAnEmptyVolumeIsClaimed(t *testing.T) {
	for existing, want := range map[string]error{"lost+found": nil, "restore-a": nil, "restore-b": ErrVolumeNotEmpty, "data": ErrVolumeNotEmpty} {
		volume := Volume{Path: t.TempDir(), Owner: "a"}
		if err := os.Mkdir(filepath.Join(volume.Path, existing), 0o700); err != nil {
			t.Fatal(err)
		}
		err := volume.Claim()
		if entries, _ := os.ReadDir(volume.Path); !errors.Is(err, want) || want != nil && len(entries) != 1 {
			t.Errorf("with %s: %v, %v", existing, err, entries)
		}
	}
}

func TestListHasTheLastMatchingRestorableTransactions(t *testing.T) {
	var log bytes.Buffer
	err := WriteTransactions(t.Context(), &history{}, bucket.Bucket{}, Filter{Since: minute(0), Until: minute(2000), Match: "Drop", Limit: 1}, &log)
	if got := restorejob.ParseReports(log.Bytes()); err != nil || len(got) != 2 || !got[0].Transaction.CommittedAt.Equal(minute(201)) || got[1].Omitted != 1 {
		t.Errorf("%v, %s", err, &log)
	}
}

// lateHistory dates its only commit after the present, as MariaDB's archive can.
type lateHistory struct{ history }

func (h *lateHistory) Transactions(_ context.Context, _ bucket.Bucket, _, to time.Time, visit func(archive.Transaction)) error {
	if to.After(time.Now()) {
		visit(archive.Transaction{ID: "0-1-2", CommittedAt: to})
	}
	return nil
}

func TestListWithoutAnEndHasTheLatestCommit(t *testing.T) {
	var log bytes.Buffer
	h := &lateHistory{history{end: func() time.Time { return time.Now().Add(time.Minute) }}}
	err := WriteTransactions(t.Context(), h, bucket.Bucket{}, Filter{Since: time.Now().Add(-time.Hour), Limit: 1}, &log)
	if got := restorejob.ParseReports(log.Bytes()); err != nil || len(got) != 2 {
		t.Errorf("%v, %s", err, &log)
	}
}

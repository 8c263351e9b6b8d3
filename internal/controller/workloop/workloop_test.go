package workloop

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/internal/retry/backoff"
)

// A goroutine that outlived Run would make the bubble fail.
func TestAFailedKeyBacksOffUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		q, start := New[string]("test", backoff.Exponential{Initial: time.Second, Max: 3 * time.Second}), time.Now()
		q.Add("key")
		q.AddAfter("other", 2*time.Minute)
		var calls []time.Duration
		err := q.Run(ctx, 2, func(_ context.Context, key string) error {
			if calls = append(calls, time.Since(start)/time.Second); len(calls) != 4 {
				return ErrRetry
			}
			return nil
		})
		if want := []time.Duration{0, 1, 3, 6}; err != nil || !slices.Equal(calls, want) {
			t.Errorf("calls at %d seconds, want %d: %v", calls, want, err)
		}
	})
}

func TestNoKeyIsProcessedAfterTheContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	q, calls := New[int]("test", DefaultBackoff), 0
	q.Add(1)
	q.Add(2)
	if err := q.Run(ctx, 1, func(context.Context, int) error { calls++; cancel(); return nil }); err != nil || calls != 1 {
		t.Errorf("%d calls: %v", calls, err)
	}
}

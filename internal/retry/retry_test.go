package retry

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnErrorEndsAPollButIsRetriedByUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		failure, calls := errors.New("refused"), 0
		fail := func() error { calls++; return failure }
		if err := Poll(ctx, time.Second, func() (bool, error) { return false, fail() }); !errors.Is(err, failure) || calls != 1 {
			t.Errorf("Poll returned %v after %d calls", err, calls)
		}
		calls = 0
		if err := Until(ctx, time.Second, fail); !errors.Is(err, failure) || !errors.Is(err, context.DeadlineExceeded) || calls != 3 {
			t.Errorf("Until returned %v after %d calls", err, calls)
		}
	})
}

func TestAStepThatOutlastsItsIntervalDoesNotRunAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			calls := 0
			Every(ctx, time.Second, func() { calls++; <-ctx.Done() })
			if cancel(); calls != 1 {
				t.Fatalf("the step ran %d times", calls)
			}
		}
	})
}

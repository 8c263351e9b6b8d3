package controller

import (
	"testing"
	"time"
)

func TestWritesGiveWayWhereTheyAreLate(t *testing.T) {
	w := newConcurrency()
	batch := func(n int, slowest time.Duration) {
		w.took(time.Millisecond)
		w.took(slowest)
		w.adapt(n)
	}
	for range 10 {
		batch(maxConcurrency, 2*time.Second)
	}
	if w.limit != minConcurrency {
		t.Errorf("after ten late batches %d writes are on their way at once, want %d", w.limit, minConcurrency)
	}
	batch(minConcurrency, time.Millisecond)
	if w.limit != minConcurrency+concurrencyStep {
		t.Errorf("after a batch in time %d, want %d: the one before counts no longer", w.limit, minConcurrency+concurrencyStep)
	}
	batch(3, time.Millisecond)
	batch(maxConcurrency, (quickWrite+lateWrite)/2)
	if w.limit != minConcurrency+concurrencyStep {
		t.Errorf("%d, want %d: few writes say nothing, and neither do some that were neither quick nor late", w.limit, minConcurrency+concurrencyStep)
	}
	for range 100 {
		batch(maxConcurrency, time.Millisecond)
	}
	if w.limit != maxConcurrency {
		t.Errorf("after a hundred quick batches %d, want %d", w.limit, maxConcurrency)
	}
}

func TestALongTurnIsFollowedByARest(t *testing.T) {
	tests := map[string]struct {
		took          time.Duration
		rested, whole time.Duration // after its beginning
		brief         bool
	}{
		"a small fleet":               {took: time.Millisecond, rested: 4 * time.Millisecond, whole: 16 * time.Millisecond},
		"a large one":                 {took: 40 * time.Millisecond, rested: 160 * time.Millisecond, whole: 640 * time.Millisecond},
		"a machine that stands still": {took: 10 * time.Second, rested: maxTurnDelay, whole: maxFullTurnDelay},
		"a brief turn":                {took: 10 * time.Millisecond, rested: 40 * time.Millisecond, brief: true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			c := &Controller{started: time.Now().Add(-time.Hour)}
			started := c.uptime() - tt.took
			c.pace(tt.brief, tt.took)
			if off := c.nextTurn - started - tt.rested; off < 0 || off > time.Second {
				t.Errorf("the next turn is %v after this one, want %v", c.nextTurn-started, tt.rested)
			}
			if off := c.nextFullTurn - started - tt.whole; !tt.brief && (off < 0 || off > time.Second) || tt.brief && c.nextFullTurn != 0 {
				t.Errorf("the next whole turn is %v after this one, want %v", c.nextFullTurn-started, tt.whole)
			}
		})
	}
}

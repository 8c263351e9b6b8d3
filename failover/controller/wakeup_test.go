package controller

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAnIdleEngineWakesOnChangesAndDeadlines(t *testing.T) {
	const tick, never = 100 * time.Millisecond, time.Duration(math.MaxInt64)
	for name, c := range map[string]struct {
		busy    bool
		expiry  time.Duration
		changed any // after half a tick
		want    time.Duration
	}{
		"nothing happens":        {expiry: never, want: time.Second},
		"it has work":            {busy: true, expiry: never, want: tick},
		"a lease expires":        {expiry: 3 * tick, want: 3 * tick},
		"a dataset changes":      {expiry: never, changed: &v1alpha1.Dataset{}, want: tick / 2},
		"a minor object changes": {expiry: never, changed: &v1alpha1.Placement{}, want: tick},
	} {
		synctest.Test(t, func(t *testing.T) {
			engine := newController(Config{Tick: tick, IdleTick: time.Second}, nil, nil)
			engine.idle, engine.next, engine.nextExpiry = !c.busy, tick, c.expiry
			if c.changed != nil {
				time.AfterFunc(tick/2, func() { engine.objectChanged(c.changed) })
			}
			if engine.awaitNextTurn(t.Context(), 0); engine.uptime() != c.want {
				t.Errorf("%s: the next turn begins after %v, want %v", name, engine.uptime(), c.want)
			}
		})
	}
}

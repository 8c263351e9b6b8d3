package cloudnativepg

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

func TestLagCountsWALThatIsNotReceivedOrNotReplayed(t *testing.T) {
	for name, c := range map[string]struct {
		primary, flushed, replayed wal.LSN
		delay                      string
		want                       int64
	}{
		"the link is slow":                     {90, 20, 20, "", 70},
		"the replay is slow":                   {90, 90, 30, "", 60},
		"the primary's position is unknown":    {0, 90, 30, "", 60},
		"the primary's position is outdated":   {50, 90, 90, "", 0},
		"the replay is delayed by the Cluster": {90, 80, 10, "1h", 10},
	} {
		_, m := newPrimary()
		m.Set(c.delay, "spec", "replica", "minApplyDelay")
		var o driver.Observation
		if m.describeLag(&o, server{flushed: c.flushed, replayed: c.replayed}, c.primary); *o.LagBytes != c.want {
			t.Errorf("%s: got %d, want %d", name, *o.LagBytes, c.want)
		}
	}
}

func TestAnUnreachablePrimaryDelaysNoObservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sources := newSourceCache()
		sources.get(t.Context(), "north", func(context.Context) (sourceStatus, error) { return sourceStatus{flushed: 7}, nil })
		for range 2 { // The second round follows a failed query.
			synctest.Wait()
			start, timedOut := time.Now(), make(chan struct{})
			got := sources.get(t.Context(), "north", func(ctx context.Context) (sourceStatus, error) {
				defer close(timedOut)
				<-ctx.Done()
				return sourceStatus{}, ctx.Err()
			})
			if got.flushed != 7 || time.Since(start) > 0 {
				t.Errorf("got position %d after %v", got.flushed, time.Since(start))
			}
			<-timedOut
		}
	})
}

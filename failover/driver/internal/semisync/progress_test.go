package semisync

import (
	"maps"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
)

func TestAPrimaryEstimatesWhenEachStandbyCatchesUp(t *testing.T) {
	var progress standbyProgress
	o := driver.Observation{Position: driver.Position{Bytes: 5000}}
	for second := range int64(4) {
		progress.observe(&o, map[string]int64{"close": 4990, "slow": 100 * second, "stuck": 7}, time.Unix(second, 0))
	}
	if want := map[string]time.Duration{"close": 0, "slow": 37 * time.Second, "stuck": driver.Never}; !maps.Equal(o.Send, want) {
		t.Errorf("got %v, want %v", o.Send, want)
	}
}

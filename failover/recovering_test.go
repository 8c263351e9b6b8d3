package failover

import (
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestALongCrashRecoveryYieldsToAReadyStandby(t *testing.T) {
	for name, tc := range map[string]struct {
		lasted  time.Duration
		standby func(*Observed)
		moves   bool
	}{
		"the standby is ready":           {31 * time.Second, func(*Observed) {}, true},
		"the recovery is still short":    {29 * time.Second, func(*Observed) {}, false},
		"the standby has more to replay": {31 * time.Second, func(o *Observed) { o.ReplayMillis = new(int64(60_000)) }, false},
		"the standby is stopped":         {31 * time.Second, func(o *Observed) { o.State = v1alpha1.StateStopped }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := databaseWorld(t, likePostgreSQL)
			w.alter("north-1", func(o *Observed) {
				o.State, o.Fault = v1alpha1.StateUnknown, Fault{Reason: v1alpha1.FaultRecovering, Lasted: tc.lasted, Epoch: 1}
			})
			w.alter("north-2", tc.standby)
			w.beats(20)
			if started := len(w.s.Runs) > 0; started != tc.moves || tc.moves && w.db().Status.Primary != "north-2" {
				t.Errorf("the primary is %s after %d runs", w.db().Status.Primary, len(w.s.Runs))
			}
		})
	}
}

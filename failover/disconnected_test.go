package failover

import (
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAPrimaryThatAllHealthyStandbysHaveLostFailsOver(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster string
		differs func(*Observed)
		moves   bool
	}{
		"both standbys are healthy":      {"south-1", func(*Observed) {}, true},
		"one standby has a fault":        {"south-1", func(o *Observed) { o.Fault = Fault{Reason: v1alpha1.FaultDiskFull, Epoch: 1} }, false},
		"one standby replays its WAL":    {"south-1", func(o *Observed) { o.Waits = "is replaying" }, false},
		"one standby has just started":   {"south-1", func(o *Observed) { o.Runs = time.Second }, false},
		"the primary has just restarted": {"north-1", func(o *Observed) { o.Runs = time.Second }, false},
		"the primary feeds a standby":    {"north-1", func(o *Observed) { o.Streaming = []string{"south-1"} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := databaseWorld(t, likePostgreSQL)
			for _, standby := range []string{"north-2", "south-1"} {
				w.alter(standby, func(o *Observed) { o.State, o.Runs = v1alpha1.StateDetached, time.Hour })
			}
			w.alter("north-1", func(o *Observed) { o.Streaming, o.CaughtUp, o.Runs = nil, nil, time.Hour })
			w.alter(tc.cluster, tc.differs)
			w.answer = func(c Command) (Result, bool) {
				if c.Verb == VerbFollow {
					return Result{Outcome: Failed}, w.s.Observed[Copy{Dataset: ledger, Cluster: c.Cluster}].Waits == ""
				}
				return inOrder(c)
			}
			if w.beats(80); len(w.s.Runs) > 0 {
				t.Fatal("a failover has started before the threshold")
			}
			w.beats(50)
			last := w.db().Status.LastFailure
			if moved := last != nil && last.Reason == v1alpha1.FaultStandbysDisconnected && w.db().Status.Primary == "north-2"; moved != tc.moves {
				t.Errorf("the primary is %s after the failure %+v", w.db().Status.Primary, last)
			}
		})
	}
}

package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// promotedWith fails the primary, and returns the sync set of the PROMOTE that follows.
func (w *world) promotedWith(remote func(*Observed)) string {
	w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: {QuickAttach: true}}
	w.fails(v1alpha1.FaultCannotStart, time.Minute)
	for _, name := range []string{"north-2", "south-1"} {
		w.alter(name, func(o *Observed) { o.PositionBytes = 1 << 30 })
	}
	w.alter("south-1", remote)
	w.sent = nil
	w.beats(12)
	return strings.Join(w.sent[slices.IndexFunc(w.sent, func(c Command) bool { return c.Verb == VerbPromote })].SyncSet, " ")
}

func TestANewPrimaryWaitsForAReplicaThatFollowsAtOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		remote func(*Observed)
		waits  bool
	}{
		"it is level":           {func(*Observed) {}, true},
		"it is a little behind": {func(o *Observed) { o.PositionBytes -= replicas.QuickBytes }, true},
		"it is far behind":      {func(o *Observed) { o.PositionBytes -= replicas.QuickBytes + 1 }, false},
		"it is ahead":           {func(o *Observed) { o.PositionBytes++ }, false},
		"it has WAL to replay":  {func(o *Observed) { o.ReplayMillis = new(int64(600)) }, false},
		"it is stopped":         {func(o *Observed) { o.State = v1alpha1.StateStopped }, false},
	} {
		if got := newWorld(t).steady().promotedWith(tc.remote); strings.Contains(got, "south-1") != tc.waits {
			t.Errorf("%s: the promotion names %s", name, got)
		}
	}
}

func TestAFirstStandbyJoinsOnlyWithTheWritesOfEarlierEpochs(t *testing.T) {
	w := newWorld(t).steady()
	w.promotedWith(func(*Observed) {})
	for _, position := range []int64{999, 1000} {
		for range 10 {
			w.replicate()
			w.alter("north-2", func(o *Observed) { o.PositionBytes = 1000 })
			w.alter("south-1", func(o *Observed) { o.PositionBytes = position })
			w.away("north-1")
			w.beats(1)
		}
		if snapshot.InSyncSet(w.db(), "south-1") != (position == 1000) {
			t.Errorf("at position %d of 1000, the sync set is %v", position, w.db().Status.SyncSet)
		}
	}
}

func TestWritesContinueOnOneReplicaUnlessTheDatasetDemandsTwo(t *testing.T) {
	for _, minimum := range []int32{0, 2} {
		for name, remote := range map[string]func(*Observed){"quick": func(*Observed) {}, "slow": func(o *Observed) { o.PositionBytes = 0 }} {
			w := newWorld(t).steady()
			w.db().Spec.MinimumReplicas = minimum
			if got := w.promotedWith(remote); minimum == 2 && got == "north-2" {
				t.Errorf("%s: the new primary waits for nobody", name)
			}
			for range 2 { // before the remote replica has ever followed, and after it has failed again
				if w.without(false, "north-1", "south-1"); len(w.db().Status.SyncTarget) != int(minimum/2) {
					t.Errorf("%s, at least %d: without a replica, the primary waits for %v", name, minimum, w.db().Status.SyncTarget)
				}
				if got := w.without(false, "north-1"); got != "north-2 south-1" {
					t.Errorf("%s, at least %d: the sync set is %s", name, minimum, got)
				}
			}
		}
	}
}

func TestARunThatWaitsForADivergedStandbyNamesTheReclone(t *testing.T) {
	w := newWorld(t).steady()
	w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: {StreamsLog: true}}
	w.order("north-2")
	w.beats(20)
	for range 100 {
		w.alter("south-1", func(o *Observed) { o.State = v1alpha1.StateDiverged })
		w.beats(1)
	}
	if st := w.run().Status; st.Phase != v1alpha1.RunRouting || !strings.Contains(st.Message, w.db().RecloneSubject("south-1")) {
		t.Errorf("the run is %s: %s", st.Phase, st.Message)
	}
}

// Without a quorum, the first standby follows only after the promotion, and commits wait for it meanwhile.
func TestTheRTOLastsUntilAnUncomparedFirstStandbyReplicates(t *testing.T) {
	w := newWorld(t).steady()
	w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: {QuickAttach: true, StreamsLog: true}}
	w.order("north-2")
	w.beats(20)
	if st := w.run().Status; st.Timeline.PromotedAt == nil || st.Measured.RTO() != "" || !slices.Contains(w.db().Status.SyncTarget, "south-1") {
		t.Fatalf("before the standby replicates, the primary waits for %v, and the run has the status %+v", w.db().Status.SyncTarget, st)
	}
	w.replicate()
	w.beats(5)
	if st := w.run().Status; snapshot.ParseSeconds(st.Measured.RouteSeconds) < time.Second {
		t.Errorf("the RTO omits the wait for the standby: %+v", st.Measured)
	}
}

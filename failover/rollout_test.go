package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// rolling is a fleet whose copies are outdated until they are told to restart.
type rolling struct {
	*world
	outdated map[string]bool
	down     map[string]int // beats until the copy is back
	restart  int            // beats that a restart takes
	deaf     bool           // replicas hear no new sync set
	deeds    []string
	// checks returns the checks that a copy reports, and may be nil.
	checks  func(cluster string) []CopyCheck
	copyIDs map[string]string
}

func newRolling(w *world) *rolling {
	r := &rolling{world: w.steady(), outdated: map[string]bool{"north-1": true, "north-2": true, "south-1": true}, down: map[string]int{}, restart: 20}
	w.answer = func(c Command) (Result, bool) {
		deed := string(c.Verb) + " " + c.Cluster
		if (c.Verb == VerbRestart || c.Verb == VerbClose) && !slices.Contains(r.deeds, deed) {
			r.deeds = append(r.deeds, deed)
		}
		if c.Verb == VerbRestart {
			r.outdated[c.Cluster], r.down[c.Cluster] = false, r.restart
		}
		return inOrder(c)
	}
	return r
}

// play lets a minute pass. No write may wait for a restart, and under ZeroLoss the sync set
// may not shrink to the primary alone. A primary with a single standby must always wait for one.
func (r *rolling) play() string {
	r.t.Helper()
	for range 600 {
		was := r.db().Status
		r.replicate()
		for _, m := range r.db().Spec.Members {
			r.down[m.Cluster]--
			r.alter(m.Cluster, func(o *Observed) {
				if o.KnownSyncSet = was.LastingSyncSet(); r.deaf {
					o.KnownSyncSet = was.SyncSet
				}
				if o.CopyID = r.copyIDs[m.Cluster]; r.outdated[m.Cluster] {
					o.Outdated = "a new image"
				}
				if r.checks != nil {
					o.Checks = r.checks(m.Cluster)
				}
			})
			if r.down[m.Cluster] <= 0 {
				continue
			}
			r.away(m.Cluster)
			if slices.Contains(was.SyncTarget, m.Cluster) {
				r.t.Fatalf("writes wait for %s, which restarts", m.Cluster)
			}
		}
		r.beats(1)
		now := r.db()
		strict := now.Spec.Protection == v1alpha1.ZeroLoss && was.Phase == v1alpha1.DatasetSteady && len(was.SyncSet) > 1
		switch single := r.s.TraitsOf(now).SingleStandby; {
		case single && strict && len(now.Status.SyncTarget) == 0:
			r.t.Fatalf("the sync target went from %v to %v", was.SyncTarget, now.Status.SyncTarget)
		case !single && strict && len(now.Status.SyncSet) < 2:
			r.t.Fatalf("the sync set went from %v to %v", was.SyncSet, now.Status.SyncSet)
		}
	}
	return strings.Join(r.deeds, ", ")
}

func TestARollout(t *testing.T) {
	pair := func(r *rolling) { r.db().Spec.Members = r.db().Spec.Members[:2] }
	for name, tc := range map[string]struct {
		change      func(*rolling)
		deeds, says string
	}{
		"goes standbys, switchover, old primary": {func(*rolling) {}, "RESTART south-1, RESTART north-2, CLOSE north-1, RESTART north-1", ""},
		"of one standby moves nothing":           {func(r *rolling) { r.outdated = map[string]bool{"north-2": true} }, "RESTART north-2", ""},
		"ends at a copy that does not return":    {func(r *rolling) { r.restart = 9999 }, "RESTART south-1", "south-1 has no pod"},
		"waits until replicas have heard": {func(r *rolling) { r.deaf = true }, "RESTART south-1",
			"north-2 needs a restart, which waits until the other standbys have caught up"},
		"of two copies under ZeroLoss asks": {pair, "", "patch dset ledger-db"},
		"of two copies under MaxAvailability goes on": {func(r *rolling) { pair(r); r.db().Spec.Protection = v1alpha1.MaxAvailability },
			"RESTART north-2, CLOSE north-1, RESTART north-1", ""},
		"leaves the move to a person under Manual": {func(r *rolling) { r.app().Spec.Failover.WithinRegion = v1alpha1.FailoverManual },
			"RESTART south-1, RESTART north-2", "tripodctl switchover pay/ledger"},
		"does not move a primary whose guard fails its check": {func(r *rolling) {
			r.checks = func(string) []CopyCheck {
				return []CopyCheck{{Name: traits.GuardCheck, Problem: "verify the replicas first", Advisory: true}}
			}
		}, "RESTART south-1, RESTART north-2", "verify the replicas first"},
		"does not repeat a switchover that returned": {func(r *rolling) {
			answer := r.answer
			r.answer = func(c Command) (Result, bool) { result, _ := answer(c); return result, c.Verb != VerbCatchUp }
		}, "RESTART south-1, RESTART north-2, CLOSE north-1", "is not repeated"},
	} {
		for suffix, single := range map[string]bool{"": false, "/single standby": true} {
			t.Run(name+suffix, func(t *testing.T) {
				r := newRolling(newWorld(t))
				r.s.Traits = map[string]traits.Set{r.db().Spec.Driver: {SingleStandby: single}}
				tc.change(r)
				if got := r.play(); got != tc.deeds || len(r.s.Runs) > 1 {
					t.Errorf("%q in %d runs, want %q", got, len(r.s.Runs), tc.deeds)
				}
				r.lacks(v1alpha1.ConditionUpToDate, tc.says)
				if text := fmt.Sprint(r.db().Status.Conditions); strings.Contains(name, "guard fails") && strings.Contains(text, "tripodctl switchover") {
					t.Errorf("the conditions suggest an unsafe switchover: %s", text)
				}
				if st := r.db().Status; tc.says == "" && (st.Rollout != nil || len(st.SyncSet) != 2 || slices.Contains(st.SyncSet, "south-1")) {
					t.Errorf("left are %+v and the sync set %v", st.Rollout, st.SyncSet)
				}
			})
		}
	}
}

func TestASingleStandbyTakesItsPlaceBackFromAStandInThatIsLost(t *testing.T) {
	r := newRolling(newWorld(t))
	r.s.Traits = map[string]traits.Set{r.db().Spec.Driver: {SingleStandby: true}}
	r.outdated = map[string]bool{"north-2": true}
	answer := r.answer
	r.answer = func(c Command) (Result, bool) {
		if c.Verb == VerbRestart {
			return Result{Outcome: Failed}, true
		}
		return answer(c)
	}
	if r.play(); !slices.Equal(r.db().Status.SyncSet, []string{"north-1", "south-1"}) {
		t.Fatalf("the sync set is %v", r.db().Status.SyncSet)
	}
	for range 20 {
		r.replicate()
		r.alter("north-2", func(o *Observed) { o.Outdated = "a new image" })
		r.away("south-1")
		r.beats(1)
	}
	if got := r.db().Status.SyncSet; !slices.Equal(got, []string{"north-1", "north-2"}) {
		t.Errorf("the sync set is %v", got)
	}
}

func TestAStandInHoldsEveryWriteWhenThePrimaryIsLost(t *testing.T) {
	r := newRolling(newWorld(t))
	r.outdated, r.restart = map[string]bool{"north-2": true}, 9999
	r.play()
	r.lose("north-1")
	r.beats(10, "north-1")
	if run := r.run(); run.Spec.To.Cluster != "south-1" || run.Status.Loss.Possible {
		t.Errorf("to %s, with the loss %+v", run.Spec.To.Cluster, run.Status.Loss)
	}
}

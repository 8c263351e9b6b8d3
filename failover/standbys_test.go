package failover

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// without lets ten seconds pass in which some replicas do not stream, and returns the sync set.
// Replicas remember what grants tell them, unless deaf is set.
func (w *world) without(deaf bool, absent ...string) string {
	return w.withoutReporting(func(o *Observed, st v1alpha1.DatasetStatus) {
		if o.KnownSyncSet = st.LastingSyncSet(); deaf {
			o.KnownSyncSet = st.SyncSet
		}
	}, absent...)
}

// withoutReporting is without, with a function that sets what each replica remembers.
func (w *world) withoutReporting(remember func(*Observed, v1alpha1.DatasetStatus), absent ...string) string {
	for range 100 {
		st := w.db().Status
		w.replicate()
		for _, m := range w.db().Spec.Members {
			w.alter(m.Cluster, func(o *Observed) { remember(o, st) })
		}
		for _, name := range absent {
			w.away(name)
		}
		w.beats(1)
	}
	return strings.Join(w.db().Status.SyncSet, " ")
}

func (w *world) protectedReason() string {
	return meta.FindStatusCondition(w.app().Status.Conditions, v1alpha1.ConditionProtected).Reason
}

func eachKindOfPrimary(t *testing.T, test func(t *testing.T, w *world)) {
	for name, single := range map[string]bool{"several standbys": false, "single standby": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).steady()
			w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: {SingleStandby: single}}
			test(t, w)
		})
	}
}

func TestTheRemoteReplicaStandsInForALostStandbyAndStepsBack(t *testing.T) {
	eachKindOfPrimary(t, func(t *testing.T, w *world) {
		if got := w.without(false, "north-2"); got != "north-1 south-1" || w.protectedReason() != v1alpha1.ReasonStandIn {
			t.Fatalf("the sync set is %s, and Protected has the reason %s", got, w.protectedReason())
		}
		if got := w.without(false, "north-2", "south-1"); got != "north-1 south-1" {
			t.Fatalf("with both replicas lost, the sync set is %s", got)
		}
		if got := w.without(false); got != "north-1 north-2" || w.db().Status.Replacement != nil || w.protectedReason() != "AsDeclared" {
			t.Errorf("the sync set is %s, with %+v", got, w.db().Status.Replacement)
		}
	})
}

func TestAStandbyTakesItsPlaceBackFromALostStandIn(t *testing.T) {
	eachKindOfPrimary(t, func(t *testing.T, w *world) {
		w.without(false, "north-2")
		if got := w.without(false, "south-1"); got != "north-1 north-2" {
			t.Errorf("the sync set is %s", got)
		}
	})
}

func TestOnlyAReportOfTheCommittedVersionLetsAStandbyLeave(t *testing.T) {
	w := newWorld(t).steady()
	w.without(false)
	w.db().Status.SyncSetVersion = 7
	reporting := func(version int64) string {
		return w.withoutReporting(func(o *Observed, st v1alpha1.DatasetStatus) {
			o.KnownSyncSet, o.KnownSyncSetVersion = st.LastingSyncSet(), version
		}, "north-2")
	}
	if got := reporting(7); got != "north-1 north-2 south-1" || w.db().Status.SyncSetVersion != 8 {
		t.Fatalf("after reports of an earlier version, the sync set is %s at version %d", got, w.db().Status.SyncSetVersion)
	}
	if got := reporting(8); got != "north-1 south-1" {
		t.Errorf("after a report of the committed version, the sync set is %s", got)
	}
}

func TestALostStandbyStaysInTheSyncSet(t *testing.T) {
	t.Run("while a replica counts on it", func(t *testing.T) {
		eachKindOfPrimary(t, func(t *testing.T, w *world) {
			if got := w.without(true, "north-2"); !strings.Contains(got, "north-2") {
				t.Errorf("the sync set is %s", got)
			}
		})
	})
	t.Run("if the dataset refuses stand-ins", func(t *testing.T) {
		eachKindOfPrimary(t, func(t *testing.T, w *world) {
			w.db().Spec.StandIn = v1alpha1.StandInNever
			if got := w.without(false, "north-2"); got != "north-1 north-2" || w.db().Status.Replacement != nil {
				t.Errorf("the sync set is %s, with %+v", got, w.db().Status.Replacement)
			}
		})
	})
	t.Run("if the dataset waits for two standbys", func(t *testing.T) {
		w := newWorld(t).steady()
		w.db().Spec.Members[2].Link = v1alpha1.LinkSynchronous
		w.without(false)
		if got := w.without(false, "north-2"); got != "north-1 north-2 south-1" {
			t.Errorf("the sync set is %s", got)
		}
	})
}

func TestMaxAvailabilityGoesOnWithoutAStandIn(t *testing.T) {
	w := newWorld(t).steady()
	w.db().Spec.Protection = v1alpha1.MaxAvailability
	if got := w.without(false, "north-2"); got != "north-1" {
		t.Errorf("the sync set is %s", got)
	}
}

func TestAStandbyUnderMaintenanceIsReplaced(t *testing.T) {
	for _, protection := range []v1alpha1.Protection{v1alpha1.ZeroLoss, v1alpha1.MaxAvailability} {
		eachKindOfPrimary(t, func(t *testing.T, w *world) {
			w.db().Spec.Protection, w.s.Fleet.Clusters[1].Maintenance = protection, true
			if got := w.without(false); got != "north-1 south-1" {
				t.Fatalf("%s: the sync set is %s", protection, got)
			}
			if got := w.without(false, "south-1"); protection == v1alpha1.ZeroLoss && got != "north-1 north-2" {
				t.Fatalf("without the stand-in, the sync set is %s", got)
			}
			w.s.Fleet.Clusters[1].Maintenance = false
			if got := w.without(false); got != "north-1 north-2" {
				t.Errorf("%s: after the maintenance, the sync set is %s", protection, got)
			}
		})
	}
}

func TestAfterAFailoverTheRemainingReplicaIsSynchronousWhileItWorks(t *testing.T) {
	eachKindOfPrimary(t, func(t *testing.T, w *world) {
		w.fails(v1alpha1.FaultCannotStart, ttl)
		w.beats(12)
		if got := w.without(false, "north-1"); got != "north-2 south-1" {
			t.Fatalf("the sync set is %s", got)
		}
		if got := w.without(false, "north-1", "south-1"); got != "north-2" || len(w.db().Status.SyncTarget) > 0 {
			t.Fatalf("without any replica, the primary waits for %v", w.db().Status.SyncTarget)
		}
		if got := w.without(false); got != "north-2 north-1" {
			t.Errorf("the sync set is %s", got)
		}
	})
}

func TestARemotePrimaryGoesOnWithOneOfTwoStandbys(t *testing.T) {
	w := newWorld(t).steady()
	st := &w.db().Status
	st.Primary, st.SyncSet, st.SyncTarget = "south-1", []string{"south-1"}, nil
	w.without(false)
	if got := w.without(false, "north-2"); got != "south-1 north-1" || slices.Contains(w.db().Status.SyncTarget, "north-2") {
		t.Errorf("the sync set is %s", got)
	}
}

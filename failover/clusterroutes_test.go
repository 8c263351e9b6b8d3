package failover

import (
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func worldWithServices(t *testing.T) *world {
	w := newWorld(t)
	w.name().Spec.Drivers = []string{"Service"}
	w.name().Spec.ClusterServices = []v1alpha1.ClusterService{{Name: "db"}, {Name: "db-read", Role: v1alpha1.ServiceRead}}
	w.steady().reportRoute(v1alpha1.RouteProven, "north-1", "north-2", "south-1")
	return w
}

func (w *world) reportRoute(state v1alpha1.RouteState, clusters ...string) {
	st := &w.name().Status
	st.Clusters = slices.DeleteFunc(st.Clusters, func(r v1alpha1.ClusterRoute) bool { return slices.Contains(clusters, r.Cluster) })
	for _, cluster := range clusters {
		st.Clusters = append(st.Clusters, v1alpha1.ClusterRoute{Cluster: cluster, Epoch: st.Epoch, State: state, Message: "the agent's message"})
	}
}

func TestServicesAreSuspendedUntilTheNewPrimaryIsRouted(t *testing.T) {
	w := worldWithServices(t)
	w.plan("north-2", 0)
	w.answer = unanswered(VerbClose)
	if w.beats(5); w.name().Status.Suspended {
		t.Fatal("the route is suspended while the primary still runs")
	}
	w.answer = unanswered(VerbPromote)
	if w.at(v1alpha1.DatasetPromoting, 2); !w.name().Status.Suspended {
		t.Fatal("the route still points to the old primary, which restarts as a standby")
	}
	w.answer = inOrder
	if w.beats(20); w.name().Status.Suspended || w.name().Status.Active[0] != "north-2" {
		t.Fatalf("after the switchover: %+v", w.name().Status)
	}
}

func TestAnAbortedSwitchoverResumesTheRoute(t *testing.T) {
	w := worldWithServices(t)
	w.plan("north-2", 0)
	w.answer = unanswered(VerbCatchUp)
	if w.beats(8); !w.name().Status.Suspended {
		t.Fatal("the route is not suspended although the primary has shut down")
	}
	w.abort("ann")
	if w.beats(20); w.name().Status.Suspended || w.name().Status.Active[0] != "north-1" {
		t.Fatalf("after the abort: %+v", w.name().Status)
	}
}

func TestAFailoverWaitsForTheRoutesOfSurvivingClustersOnly(t *testing.T) {
	for name, test := range map[string]struct {
		south  v1alpha1.RouteState
		beats  int
		reason string
	}{
		"the route is proven":         {v1alpha1.RouteProven, 3, ""},
		"the route cannot be applied": {v1alpha1.RouteFailed, 3, "RouteUnproven"},
		"the proof never comes":       {v1alpha1.RoutePending, 310, "RouteUnproven"},
	} {
		w := worldWithServices(t)
		w.lose("north-1")
		w.beats(20, "north-1")
		w.reportRoute(v1alpha1.RouteProven, "north-2")
		if w.beats(3, "north-1"); w.run().Status.Phase != v1alpha1.RunVerifying || !strings.Contains(w.run().Status.Message, "south-1") {
			t.Fatalf("%s: the run is %s (%s), want it to wait for south-1", name, w.run().Status.Phase, w.run().Status.Message)
		}
		w.reportRoute(test.south, "south-1")
		if w.beats(test.beats, "north-1"); w.run().Status.Phase != v1alpha1.RunCompleted || w.run().Status.Reason != test.reason {
			t.Errorf("%s: the run is %s with the reason %q", name, w.run().Status.Phase, w.run().Status.Reason)
		}
	}
}

func TestAReplicaIsReadableWithinTheLagLimit(t *testing.T) {
	w, south := worldWithServices(t), Copy{Dataset: ledger, Cluster: "south-1"}
	for i, step := range []struct {
		lag  *int64
		want bool
	}{{new(int64(10)), true}, {new(int64(11)), false}, {new(int64(6)), false}, {new(int64(5)), true}, {nil, false}} {
		o := w.s.Observed[south]
		o.LagSeconds = step.lag
		w.s.Observed[south] = o
		if w.turn(); w.name().Site("south-1").Readable != step.want || !w.name().Site("north-1").Readable {
			t.Errorf("step %d: %+v", i, w.name().Status.Sites)
		}
	}
}

func TestPreflightFailsWhereARouteCannotBeApplied(t *testing.T) {
	w := worldWithServices(t)
	w.reportRoute(v1alpha1.RouteFailed, "north-2")
	w.reportRoute(v1alpha1.RoutePending, "south-1")
	w.turn()
	failed := slices.DeleteFunc(w.app().Status.Preflight, func(c v1alpha1.PreflightCheck) bool { return c.Result != v1alpha1.PreflightFailed })
	if len(failed) != 1 || failed[0].Check != "Routes" || failed[0].Target != "north-2" || !strings.Contains(failed[0].Message, "the agent's message") {
		t.Errorf("failed checks: %+v", failed)
	}
}

package failover

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// withPooler gives the ledger's service a pooler in north-1, and returns that pooler's report.
func (w *world) withPooler(onTimeout v1alpha1.DrainTimeoutAction) *v1alpha1.PoolerStatus {
	g, report := w.name(), &v1alpha1.PoolerStatus{}
	g.Spec.Drivers = []string{"Service"}
	g.Spec.ClusterServices = []v1alpha1.ClusterService{{Name: "ledger", Port: 5432}}
	g.Spec.Proxy = &v1alpha1.ServiceProxy{Pooler: &v1alpha1.ProxyPooler{DrainSeconds: 5, OnDrainTimeout: onTimeout}}
	g.Status.Clusters = []v1alpha1.ClusterRoute{{Cluster: "north-1", Proxy: &v1alpha1.ProxyStatus{ReadyPods: 1, Pooler: report}}}
	return report
}

// drain orders a switchover, and returns when the poolers have been asked to pause.
func (w *world) drain() {
	w.t.Helper()
	w.plan("north-2", 10)
	w.planned().UID = "the-run"
	w.beats(3)
	if pause := w.name().Status.PoolerPause; pause != "the-run" || w.verbs() != "" || w.db().Status.Phase != v1alpha1.DatasetSteady {
		w.t.Fatalf("before the poolers have answered, the pause is %q, the commands are %q, and the dataset is %s", pause, w.verbs(), w.db().Status.Phase)
	}
}

func TestPoolersPauseFromBeforeTheCloseUntilTheRouteHasAPrimary(t *testing.T) {
	for want, answer := range map[v1alpha1.RunPhase]func(Command) (Result, bool){v1alpha1.RunCompleted: inOrder, v1alpha1.RunAborted: unanswered(VerbCatchUp)} {
		w := newWorld(t).steady()
		w.withPooler(v1alpha1.AbortAfterDrainTimeout)
		w.drain()
		w.name().Status.Clusters[0].Proxy.Pooler.PausedFor, w.answer = "the-run", answer
		for range 400 {
			w.beats(1)
			if st := w.name().Status; st.PoolerPause == "" && (st.Suspended || w.db().Status.Phase != v1alpha1.DatasetSteady) {
				t.Fatalf("the poolers resume while the dataset is %s", w.db().Status.Phase)
			}
		}
		if run := w.planned().Status; run.Phase != want || run.Reason == "NotDrained" || w.name().Status.PoolerPause != "" {
			t.Errorf("the run is %s (%s), want %s; the pause is %q", run.Phase, run.Reason, want, w.name().Status.PoolerPause)
		}
	}
}

func TestAPoolerThatDoesNotDrainCancelsTheMoveUnlessItMayContinue(t *testing.T) {
	for _, onTimeout := range []v1alpha1.DrainTimeoutAction{v1alpha1.AbortAfterDrainTimeout, v1alpha1.ContinueAfterDrainTimeout} {
		w := newWorld(t).steady()
		w.withPooler(onTimeout).PausedFor = "an-earlier-run"
		w.drain()
		w.beats(120)
		if onTimeout == v1alpha1.AbortAfterDrainTimeout {
			w.atSource("NotDrained", 1)
		} else if primary := w.db().Status.Primary; primary != "north-2" {
			t.Errorf("the primary is in %s: %s", primary, w.planned().Status.Message)
		}
		if pause := w.name().Status.PoolerPause; pause != "" {
			t.Errorf("with %s, the poolers stay paused for %s", onTimeout, pause)
		}
	}
}

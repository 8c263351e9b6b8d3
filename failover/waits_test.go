package failover

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// alter changes the observation of a copy.
func (w *world) alter(cluster string, change func(*Observed)) {
	o := w.s.Observed[Copy{Dataset: ledger, Cluster: cluster}]
	change(&o)
	w.s.Observed[Copy{Dataset: ledger, Cluster: cluster}] = o
}

// away has a standby of a healthy cluster take no log.
func (w *world) away(cluster string) {
	w.alter(cluster, func(o *Observed) { o.State, o.Waits = v1alpha1.StateUnknown, "has no pod" })
	w.alter(w.db().Status.Primary, func(o *Observed) {
		o.Streaming, o.CaughtUp = replicas.Without(o.Streaming, cluster), replicas.Without(o.CaughtUp, cluster)
	})
}

// lacks wants a condition of the application to be False with the words; without words, not False.
func (w *world) lacks(kind, words string) {
	w.t.Helper()
	all := w.app().Status.Conditions
	if c := meta.FindStatusCondition(all, kind); meta.IsStatusConditionFalse(all, kind) != (words != "") || words != "" && !strings.Contains(c.Message, words) {
		w.t.Errorf("%s is %+v, want %q", kind, c, words)
	}
}

func TestWritesThatWaitForAStandbyAreTold(t *testing.T) {
	w := newWorld(t).steady()
	w.away("south-1")
	w.turns(2)
	w.lacks(v1alpha1.ConditionAvailable, "")
	w.lacks(v1alpha1.ConditionUpToDate, "south-1 has no pod")
	w.away("north-2")
	w.turns(2)
	w.lacks(v1alpha1.ConditionAvailable, "writes are waiting for the synchronous standby in cluster north-2 (north-2 has no pod)")
	w.lacks(v1alpha1.ConditionAvailable, snapshot.WaiveStandby(w.db()))
	w.lacks(v1alpha1.ConditionProtected, "north-2")
}

func TestTheChecksOfACopyDecideReadiness(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster  string
		seen     Observed
		result   v1alpha1.PreflightResult
		notReady string
	}{
		"a long replay":  {"north-2", Observed{ReplayMillis: new(int64(61_000))}, v1alpha1.PreflightFailed, "north-2 does not pass the preflight check Replay"},
		"a short replay": {"north-2", Observed{ReplayMillis: new(int64(900))}, v1alpha1.PreflightPassed, ""},
		"a problem of the standby": {"north-2", Observed{Checks: []CopyCheck{{Name: "Room", Problem: "full", Advisory: false}}},
			v1alpha1.PreflightFailed, "north-2 does not pass the preflight check Room"},
		"advice":                   {"north-2", Observed{Checks: []CopyCheck{{Name: "Room", Problem: "tight", Advisory: true}}}, v1alpha1.PreflightWarning, ""},
		"a problem of the primary": {"north-1", Observed{Checks: []CopyCheck{{Name: "Room", Problem: "full", Advisory: false}}}, v1alpha1.PreflightFailed, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).steady()
			w.alter(tc.cluster, func(o *Observed) { o.ReplayMillis, o.Checks = tc.seen.ReplayMillis, tc.seen.Checks })
			w.turns(2)
			w.lacks(v1alpha1.ConditionReady, tc.notReady)
			if all := w.app().Status.Preflight; !slices.ContainsFunc(all, func(c v1alpha1.PreflightCheck) bool {
				return (c.Check == "Room" || c.Check == "Replay") && c.Target == tc.cluster && c.Result == tc.result
			}) {
				t.Errorf("none is %s: %+v", tc.result, all)
			}
		})
	}
}

func TestASwitchoverCountsSeconds(t *testing.T) {
	for name, tc := range map[string]struct {
		bytes, send, replay int64
		limit               int32
		waits               string
	}{
		"few bytes on a thin line":  {1 << 20, 30_000, 0, 10, "south-1 needs about 30s"},
		"a limit that allows it":    {1 << 20, 30_000, 0, 90, ""},
		"many bytes on a fast line": {1 << 30, 900, 0, 10, ""},
		"a target that replays":     {0, 0, 20_000, 10, "has to replay"},
		"both add up":               {0, 3000, 3000, 10, "south-1 needs"},
	} {
		w := newWorld(t).steady()
		w.alter("north-1", func(o *Observed) { o.SendMillis = map[string]int64{"south-1": tc.send} })
		w.alter("north-2", func(o *Observed) { o.ReplayMillis = &tc.replay })
		w.alter("south-1", func(o *Observed) { o.LagBytes = &tc.bytes })
		w.plan("north-2", tc.limit)
		w.beats(4)
		if said := w.planned().Status.Message; (w.count(VerbClose) == 0) != (tc.waits != "") || !strings.Contains(said, tc.waits) {
			t.Errorf("%s: closed %d times, and says %q", name, w.count(VerbClose), said)
		}
	}
}

package failover

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAPolicyMovesAPrimaryThatServesBadly(t *testing.T) {
	policy := v1alpha1.SwitchoverPolicy{ClientsCutOffSeconds: 10, DiskLatencyMilliseconds: 50}
	for name, tc := range map[string]struct {
		policy        v1alpha1.SwitchoverPolicy
		cutOff        map[string]time.Duration
		latency       time.Duration
		moved, starts bool
	}{
		"clients are cut off":             {policy: policy, cutOff: map[string]time.Duration{"north-1": 11 * time.Second}, starts: true},
		"they are cut off for a moment":   {policy: policy, cutOff: map[string]time.Duration{"north-1": 9 * time.Second}},
		"the standby is cut off too":      {policy: policy, cutOff: map[string]time.Duration{"north-1": time.Minute, "north-2": 0}},
		"the disk is slow":                {policy: policy, latency: 60 * time.Millisecond, starts: true},
		"the disk is within its limit":    {policy: policy, latency: 40 * time.Millisecond},
		"the application has just moved":  {policy: policy, latency: time.Second / 2, moved: true},
		"the application has no policies": {cutOff: map[string]time.Duration{"north-1": time.Hour}, latency: time.Second / 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).steady()
			w.app().Spec.Failover.Switchover, w.app().Spec.Failover.HoldSeconds = tc.policy, 600
			w.alter("north-1", func(o *Observed) { o.WriteLatency = tc.latency })
			g := w.s.Services[0]
			for _, e := range g.Spec.Endpoints {
				if lasted, cut := tc.cutOff[e.Cluster]; cut {
					g.Status.CutOff = append(g.Status.CutOff, v1alpha1.CutOffEndpoint{Endpoint: e.Target(), Since: metav1.NewTime(w.s.Now.Add(-lasted))})
				}
			}
			if tc.moved {
				last := automatic.NewRun(&w.s, "earlier", w.app(), v1alpha1.ActionSwitchover, "north-2", "north-1")
				last.CreationTimestamp, last.Status.Phase = metav1.NewTime(w.s.Now.Add(-time.Minute)), v1alpha1.RunCompleted
				w.s.Runs = append(w.s.Runs, last)
			}
			before := len(w.s.Runs)
			w.turn()
			started := w.s.Runs[before:]
			for _, run := range started {
				if limit := run.Spec.PauseLimit(); (limit == time.Minute) != (tc.latency > 0) {
					t.Errorf("the pause limit is %v, want a minute only for the shutdown on a slow disk", limit)
				}
			}
			if (len(started) > 0) != tc.starts || tc.starts && (started[0].Spec.Action != v1alpha1.ActionSwitchover || started[0].Spec.To.Cluster != "north-2") {
				t.Errorf("the engine starts the runs %+v", started)
			}
		})
	}
}

package failover

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestDrainedAndSilentEndpointsAreLeftOutButForTheLast(t *testing.T) {
	// The primary's cluster has a and b, the standbys have c and d.
	for name, test := range map[string]struct {
		mode                  v1alpha1.ServiceMode
		drained, silent, want string
	}{
		"all serve":                             {v1alpha1.AllHealthy, "", "", "abcd"},
		"one is drained and one silent":         {v1alpha1.AllHealthy, "a", "c", "bd"},
		"all are drained":                       {v1alpha1.AllHealthy, "abcd", "", "abcd"},
		"all are silent":                        {v1alpha1.AllHealthy, "a", "abcd", "bcd"},
		"only a drained one answers":            {v1alpha1.AllHealthy, "a", "bcd", "a"},
		"the primary has another address":       {v1alpha1.ActiveOnly, "", "a", "b"},
		"a silent primary leads to no standby":  {v1alpha1.ActiveOnly, "", "ab", "ab"},
		"a drained primary leads to no standby": {v1alpha1.ActiveOnly, "ab", "", "ab"},
	} {
		for _, withDatasets := range []bool{true, false} {
			w := newWorld(t).steady()
			if !withDatasets {
				w.app().Spec.Services = nil
			}
			g := w.name()
			g.Spec.Mode, g.Spec.Endpoints = test.mode, nil
			for i, cluster := range []string{"north-1", "north-1", "north-2", "south-1"} {
				e := v1alpha1.ServiceEndpoint{Cluster: cluster, Address: "abcd"[i : i+1], Port: 80}
				if strings.Contains(test.drained, e.Address) {
					e.State = v1alpha1.EndpointDrained
				}
				if strings.Contains(test.silent, e.Address) {
					g.Status.Silent = append(g.Status.Silent, e.Target())
				}
				g.Spec.Endpoints = append(g.Spec.Endpoints, e)
			}
			epoch := g.Status.Epoch
			if w.turn(); strings.Join(w.name().Status.Answers, "") != test.want || w.name().Status.Epoch <= epoch {
				t.Errorf("%s (datasets: %t): want %s after epoch %d, got %+v", name, withDatasets, test.want, epoch, w.name().Status)
			}
		}
	}
}

func TestANameWhoseClustersAreUnknownSaysSoAndWhatIsAnswered(t *testing.T) {
	for mode, answers := range map[v1alpha1.ServiceMode][]string{v1alpha1.AllHealthy: {"192.0.2.1"}, v1alpha1.ActiveOnly: nil} {
		w := newWorld(t)
		w.app().Spec.Services = nil
		w.name().Spec.Mode, w.name().Spec.Endpoints = mode, []v1alpha1.ServiceEndpoint{{Cluster: "north-9", Address: "192.0.2.1"}}
		w.turn()
		st := w.name().Status
		ready := meta.FindStatusCondition(st.Conditions, v1alpha1.ConditionReady)
		if ready == nil || ready.Reason != "UnknownCluster" || !strings.Contains(ready.Message, "north-9") || !slices.Equal(st.Answers, answers) || st.Epoch != 0 {
			t.Errorf("%s: %+v", mode, st)
		}
		if again := w.turn(); len(again.Services) > 0 {
			t.Errorf("%s: the status is written again", mode)
		}
	}
}

package httproute

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
)

func TestPathsAreShedOnlyWhileAWholeCenterIsLost(t *testing.T) {
	up, refused, silent := peerhealth.Health{Up: true}, peerhealth.Health{Down: true}, peerhealth.Health{Down: true, Lost: true}
	for name, test := range map[string]struct {
		hubCurrent, hubSaysLost bool
		first, second           peerhealth.Health
		want                    bool
	}{
		"all is well": {true, false, up, up, false},
		"one of the center's two clusters is silent":   {true, false, silent, up, false},
		"the center is silent before the hub knows":    {true, false, silent, silent, true},
		"a policy blocks only the agent":               {true, false, refused, refused, false},
		"the hub has declared the center lost":         {true, true, up, up, true},
		"the hub and the center are lost":              {false, false, refused, silent, true},
		"the center has returned without the hub":      {false, true, up, up, false},
		"the agent restarts while both are still lost": {false, true, peerhealth.Health{}, peerhealth.Health{}, true},
	} {
		g := &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{
			Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "local"}, {Cluster: "first"}, {Cluster: "second"}},
			HTTP:      &v1alpha1.HTTPRouting{ShedWhenCenterLost: []v1alpha1.ShedPath{{PathPrefix: "/statements/"}}},
		}}
		g.Status.Sites = []v1alpha1.RouteSite{
			{Cluster: "local", Center: "a"}, {Cluster: "first", Center: "b", Lost: test.hubSaysLost}, {Cluster: "second", Center: "b", Lost: test.hubSaysLost},
		}
		got := ShedIn(g, "local", test.hubCurrent, func(cluster string) []peerhealth.Health {
			return map[string][]peerhealth.Health{"first": {test.first}, "second": {test.second}}[cluster]
		})
		if (len(got) == 1 && got[0] == "/statements") != test.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

package targets

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var clusters = []string{"n1", "n2", "s1"}

func healthy(mode v1alpha1.ServiceMode) View {
	g := &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{Mode: mode, Drivers: []string{"gateway"}}}
	for i, c := range clusters {
		g.Spec.Endpoints = append(g.Spec.Endpoints, v1alpha1.ServiceEndpoint{Cluster: c, Weight: int32(i + 1)})
		g.Status.Active = append(g.Status.Active, c)
		g.Status.Sites = append(g.Status.Sites, v1alpha1.RouteSite{Cluster: c, Region: c[:1], Center: c})
		g.Status.Clusters = append(g.Status.Clusters, v1alpha1.ClusterRoute{Cluster: c, Addresses: []string{"192.0.2.1:1"}, BackendReady: true})
	}
	return View{Service: g, Cluster: "n1", BackendReady: true}
}

func TestDestinations(t *testing.T) {
	beta := v1alpha1.RoutingRule{Header: "x-beta", Value: "1", Clusters: []string{"s1"}}
	for name, test := range map[string]struct {
		mode       v1alpha1.ServiceMode
		change     func(*View)
		want, rule string
	}{
		"weights divide the traffic":           {v1alpha1.AllHealthy, func(*View) {}, "[{n1 1} {n2 2} {s1 3}]", "[{s1 3}]"},
		"weight 0 still receives a rule":       {v1alpha1.AllHealthy, func(v *View) { v.Service.Spec.Endpoints[2].Weight = 0 }, "[{n1 1} {n2 2}]", "[{s1 1}]"},
		"a drained cluster receives nothing":   {v1alpha1.AllHealthy, func(v *View) { v.Service.Spec.Endpoints[2].State = v1alpha1.EndpointDrained }, "[{n1 1} {n2 2}]", "[{n1 1} {n2 2}]"},
		"a cluster without address is skipped": {v1alpha1.AllHealthy, func(v *View) { v.Service.Status.Clusters[1].Addresses = nil }, "[{n1 1} {s1 3}]", "[{s1 3}]"},
		"the local cluster is nearest":         {v1alpha1.Nearest, func(v *View) { v.Unreachable = []string{"s1"} }, "[{n1 1}]", "[{n1 1}]"},
		"the region comes next":                {v1alpha1.Nearest, func(v *View) { v.BackendReady = false }, "[{n2 2}]", "[{s1 3}]"},
		"the other region comes last":          {v1alpha1.Nearest, func(v *View) { v.BackendReady, v.Unreachable = false, []string{"n2"} }, "[{s1 3}]", "[{s1 3}]"},
		"a suspended route refuses everything": {v1alpha1.ActiveOnly, func(v *View) { v.Service.Status.Suspended = true }, "[]", "[]"},
	} {
		v := healthy(test.mode)
		test.change(&v)
		if got, rule := fmt.Sprint(v.Default().Destinations), fmt.Sprint(v.Rule(beta).Destinations); got != test.want || rule != test.rule {
			t.Errorf("%s: got %s and the rule %s, want %s and %s", name, got, rule, test.want, test.rule)
		}
	}
}

func TestTrafficGoesToActiveClustersOnlyAndAlwaysSomewhere(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		coin := func() bool { return random.IntN(2) == 0 }
		some := func() []string { return filter(clusters, func(string) bool { return coin() }) }
		v := healthy([]v1alpha1.ServiceMode{v1alpha1.ActiveOnly, v1alpha1.AllHealthy, v1alpha1.Nearest}[random.IntN(3)])
		g := v.Service
		v.BackendReady, v.Unreachable, g.Status.Active = coin(), some(), some()
		for i := range clusters {
			g.Spec.Endpoints[i].Weight = []int32{0, 1, math.MaxInt32}[random.IntN(3)]
			if g.Status.Clusters[i].BackendReady, g.Status.Sites[i].Readable = coin(), coin(); coin() {
				g.Spec.Endpoints[i].State = v1alpha1.EndpointDrained
			}
		}
		for _, target := range []v1alpha1.RouteTarget{v.Default(), v.Rule(v1alpha1.RoutingRule{Clusters: some()}), v.Read(false)} {
			invalid := func(d v1alpha1.RouteDestination) bool {
				return !slices.Contains(g.Status.Active, d.Cluster) || d.Weight < 1 || d.Weight > maxWeight
			}
			if slices.ContainsFunc(target.Destinations, invalid) || len(g.Status.Active) > 0 && len(target.Destinations) == 0 {
				t.Fatalf("seed %d: %+v while %v are active", seed, target, g.Status.Active)
			}
		}
	}
}

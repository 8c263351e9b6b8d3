package switchboard

import (
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routereport"
)

func TestAProofEndsWhenThePeersAddressChanges(t *testing.T) {
	g := &v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{Drivers: []string{v1alpha1.TrafficGateway}, ClientClusters: []string{"a", "b", "offline"}}}
	g.Status.Clusters = []v1alpha1.ClusterRoute{{Cluster: "offline", State: v1alpha1.RouteProven}}
	latest := map[string]routereport.Report{}
	prove := func(cluster string, addresses ...string) {
		status := v1alpha1.ClusterRoute{Cluster: cluster, State: v1alpha1.RouteProven, Addresses: addresses}
		latest[cluster] = routereport.Report{ClusterRoute: status, Peers: routereport.PeerDigest(g.Status.Clusters, cluster)}
	}
	r := &reporter{board: &Board{config: Config{Report: func(g *v1alpha1.GlobalService, cluster string) (v1alpha1.ClusterRoute, bool) {
		report, ok := latest[cluster]
		return report.Against(g.Status.Clusters), ok
	}}}}
	expectUnproven := func(want string) {
		t.Helper()
		if g.Status.Clusters = r.clusterReports(g); strings.Join(g.UnprovenClusters(), " ") != want {
			t.Errorf("got %+v, want %q unproven", g.Status.Clusters, want)
		}
	}
	prove("a")
	prove("b")
	expectUnproven("")
	prove("a", "192.0.2.1:9443")
	expectUnproven("b offline")
	expectUnproven("b offline")
	prove("b")
	expectUnproven("offline")
}

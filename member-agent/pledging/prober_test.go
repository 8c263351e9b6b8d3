package pledging

import (
	"net"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/freeport"
)

func activeAgent(t *testing.T, hub *authority.Authority, cluster string) *agentOf {
	t.Helper()
	a := serve(t, cluster, agent(t, hub, cluster), "", &shelf{})
	a.Granted(grant(3, func(g *agentv1.Grant) { g.TtlMillis = 1000 }), 0)
	a.become(true)
	return a
}

// silentAddress accepts connections in the kernel and never answers.
func silentAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener.Addr().String()
}

func TestAProbeSucceedsOnlyIfTheNamedClustersAgentAnswers(t *testing.T) {
	hub := authority.New(t, "hub")
	b, c := activeAgent(t, hub, "b"), activeAgent(t, hub, "c")
	standby := serve(t, "b", agent(t, hub, "b"), "", &shelf{})
	closed := freeport.Addresses(t, 1)[0]
	for name, test := range map[string]struct {
		addresses []string
		want      string
	}{
		"the last candidate works": {[]string{closed, silentAddress(t), c.address, b.address}, ""},
		"nothing listens":          {[]string{closed}, "the connection is refused"},
		"packets are dropped":      {[]string{silentAddress(t)}, "the address does not answer"},
		"another cluster answers":  {[]string{c.address}, "another server answers at the address"},
		"no replica is active":     {[]string{standby.address}, "the agent's pods have not elected a leader"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := serve(t, "a", agent(t, hub, "a"), "", &shelf{})
			a.SetPeers([]*agentv1.PeerAgent{{Cluster: "b", Addresses: test.addresses}, {Cluster: "d"}})
			eventually(t, "the probe reports: "+test.want, func() bool {
				probes := a.Probes()
				return len(probes) == 1 && probes[0].GetCluster() == "b" && probes[0].GetError() == test.want
			})
		})
	}
}

func TestAPrimaryGetsPledgesAtDiscoveredAddresses(t *testing.T) {
	hub := authority.New(t, "hub")
	b := activeAgent(t, hub, "b")
	a := serve(t, "a", agent(t, hub, "a"), "", &shelf{})
	a.Granted(held(""), 0)
	a.SetPeers([]*agentv1.PeerAgent{{Cluster: "b", Addresses: []string{freeport.Addresses(t, 1)[0], b.address}}})
	eventually(t, "pledges keep the primary", func() bool { return a.Kept(dbKey, 3, nil) > 0 })
}

func TestTheAddressInAGrantOverridesDiscoveredOnes(t *testing.T) {
	a := newAsker(Config{Cluster: "a"}.withDefaults())
	a.discovered = func(string) string { return "192.0.2.9:1" }
	a.granted(primary(3, "b", "d"), 0)
	a.kept(db, 3, nil)
	got := a.endpoints()
	if len(got) != 2 || !got[endpoint{"b", "192.0.2.2:1"}] || !got[endpoint{"d", "192.0.2.9:1"}] {
		t.Errorf("the endpoints are %v", got)
	}
}

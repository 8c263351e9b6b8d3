package directory

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

type fleet struct {
	clusters []*v1alpha1.Cluster
	zones    *agentv1.DNSZones
}

func (f *fleet) Clusters(context.Context) ([]*v1alpha1.Cluster, int64, error) {
	return f.clusters, 0, nil
}

func (f *fleet) Datasets(context.Context) ([]*v1alpha1.Dataset, int64, error) {
	members := []v1alpha1.DatasetMember{{Cluster: "a"}, {Cluster: "explicit"}, {Cluster: "discovered"}, {Cluster: "deleted"}}
	return []*v1alpha1.Dataset{{Spec: v1alpha1.DatasetSpec{Members: members}}}, 0, nil
}

func publish(t *testing.T) (*Publisher, *fleet) {
	t.Helper()
	f := &fleet{}
	for _, name := range []string{"a", "explicit", "discovered", "unrelated"} {
		c := &v1alpha1.Cluster{Status: v1alpha1.ClusterStatus{Agent: &v1alpha1.AgentStatus{Addresses: []string{name + ":1", name + ":2"}}}}
		c.Name = name
		f.clusters = append(f.clusters, c)
	}
	f.clusters[1].Spec.AgentAddress = "lb:443"
	p := NewPublisher(Config{Fleet: f, DNS: func(context.Context) (*agentv1.DNSZones, error) { return f.zones, nil }})
	refresh(t, p, 10)
	return p, f
}

func refresh(t *testing.T, p *Publisher, revision int64) {
	t.Helper()
	if err := p.refresh(t.Context(), 1, revision); err != nil {
		t.Fatal(err)
	}
}

func TestAnAgentLearnsOnlyTheAddressesOfClustersThatShareADataset(t *testing.T) {
	p, _ := publish(t)
	for cluster, want := range map[string]string{"a": "discovered[discovered:1 discovered:2] explicit[lb:443] ", "unrelated": ""} {
		got := ""
		for _, peer := range p.Await(t.Context(), cluster, nil).GetPeers() {
			got += fmt.Sprintf("%s%v ", peer.GetCluster(), peer.GetAddresses())
		}
		if got != want {
			t.Errorf("the peers of %s are %q, want %q", cluster, got, want)
		}
	}
}

func TestALongPollReturnsOnlyNewContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := publish(t)
		current := p.Await(t.Context(), "a", nil).GetVersion()
		refresh(t, p, 11)
		if got := p.Await(t.Context(), "a", current); got != nil {
			t.Errorf("unchanged content is sent again: %v", got)
		}
		if got := p.Await(t.Context(), "a", &agentv1.DirectoryVersion{Incarnation: 1, Revision: 12}); got != nil {
			t.Errorf("a lagging member sends its older content: %v", got)
		}
		answer, start := make(chan *agentv1.Directory), time.Now()
		go func() { answer <- p.Await(t.Context(), "a", current) }()
		synctest.Wait()
		f.zones = &agentv1.DNSZones{Zones: []string{"example.test"}}
		refresh(t, p, 12)
		if got := <-answer; got.GetDns() != f.zones || time.Since(start) > 0 {
			t.Errorf("the poll returned %v after %v", got, time.Since(start))
		}
	})
}

package clusters

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func readyCluster(name string, agent v1alpha1.AgentStatus) v1alpha1.Cluster {
	return v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: v1alpha1.ClusterStatus{
		Agent: &agent, Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue}},
	}}
}

func TestJoiningPrintsTheAgentsAddressOrAsksForOne(t *testing.T) {
	for want, addresses := range map[string][]string{
		"to the agent of north-1 at 192.0.2.11:31000":                {"192.0.2.11:31000"},
		"tripodctl agent-manifest north-1 --upgrade --agent-address": nil,
	} {
		var out strings.Builder
		cluster := readyCluster("north-1", v1alpha1.AgentStatus{Addresses: addresses})
		if reportAgentAddress(t.Context(), newFakeHub(t, &cluster), "north-1", &out); !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want %q", &out, want)
		}
	}
}

func TestTheListOfClustersNamesMissingAddressesAndFailingProbes(t *testing.T) {
	var out strings.Builder
	noteAgentNetwork(&out, []v1alpha1.Cluster{
		readyCluster("a", v1alpha1.AgentStatus{Peers: []v1alpha1.AgentPeer{{Cluster: "b", Error: "the connection is refused"}, {Cluster: "c"}}}),
		readyCluster("b", v1alpha1.AgentStatus{Addresses: []string{"192.0.2.2:31000"}}),
		readyCluster("c", v1alpha1.AgentStatus{Addresses: []string{"192.0.2.3:31000"}}),
	})
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "no address for the agent of cluster a") ||
		!strings.Contains(lines[1], `the agent of a cannot reach the agent of b at 192.0.2.2:31000: "the connection is refused"`) {
		t.Errorf("got %q", lines)
	}
}

package clusters

import (
	"fmt"
	"io"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// askForAgentAddress asks the user for an address that could not be discovered.
func askForAgentAddress(cluster string) string {
	return fmt.Sprintf("warning: other clusters have no address for the agent of cluster %s. During a hub outage, "+
		"databases with a replica there stop unless the agents can reach each other. "+
		"To set an address, run: tripodctl agent-manifest %[1]s --upgrade --agent-address HOST:PORT | kubectl apply -f -", cluster)
}

// noteAgentNetwork prints the missing addresses and the failing probes between agents.
func noteAgentNetwork(notes io.Writer, clusters []v1alpha1.Cluster) {
	addresses := map[string][]string{}
	for i, c := range clusters {
		if addresses[c.Name] = clusters[i].AgentAddresses(); c.Status.Agent != nil && len(addresses[c.Name]) == 0 {
			fmt.Fprintln(notes, askForAgentAddress(c.Name))
		}
	}
	for _, c := range clusters {
		if c.Status.Agent == nil || !meta.IsStatusConditionTrue(c.Status.Conditions, v1alpha1.ConditionReady) {
			continue
		}
		for _, peer := range c.Status.Agent.Peers {
			if peer.Error != "" {
				fmt.Fprintf(notes, "warning: the agent of %s cannot reach the agent of %s at %s: %q. Check that agent and the network path, or set another address: "+
					"tripodctl agent-manifest %[2]s --upgrade --agent-address HOST:PORT | kubectl apply -f -\n",
					c.Name, peer.Cluster, strings.Join(addresses[peer.Cluster], ", "), peer.Error)
			}
		}
	}
}

package center

import (
	"fmt"
	"testing"
)

func TestNodesOfTheLargestLabShareNoAddressOrName(t *testing.T) {
	var names []string
	counts := map[string]int{}
	for i := range MaxCenters {
		names = append(names, fmt.Sprintf("a-%d", i))
		counts[names[i]] = MaxWorkers
	}
	centers, err := Plans("default", 99, names)
	if err != nil {
		t.Fatal(err)
	}
	if err := AddWorkers(centers, counts); err != nil {
		t.Fatal(err)
	}
	owners := map[string]string{}
	for _, c := range centers {
		if len(c.Workers) != MaxWorkers {
			t.Errorf("%s has %d workers, want %d", c.Name, len(c.Workers), MaxWorkers)
		}
		for _, node := range c.Machines() {
			for _, value := range []string{node.Name, node.Address.String(), node.HardwareAddr, node.HostLink, node.NodePodCIDR.Masked().String(), string(node.Cgroup)} {
				if other, taken := owners[value]; taken {
					t.Errorf("%s and %s share %s", other, node.Name, value)
				}
				owners[value] = node.Name
			}
			if len(node.HostLink) > 15 || !c.PodCIDR.Contains(node.NodePodCIDR.Addr()) || node.APIServer() != c.APIServer() {
				t.Errorf("%s has the link %s, the pod network %s and the API server %s", node.Name, node.HostLink, node.NodePodCIDR, node.APIServer())
			}
		}
	}
}

func TestAddWorkersRefuses(t *testing.T) {
	for name, counts := range map[string]map[string]int{
		"an unknown center":       {"z-1": 1},
		"a negative count":        {"a-1": -1},
		"too many workers":        {"a-1": MaxWorkers + 1},
		"a name that is a center": {"a-1": 2},
	} {
		t.Run(name, func(t *testing.T) {
			centers, err := Plans("default", 0, []string{"a-1", "a-1-worker2"})
			if err != nil {
				t.Fatal(err)
			}
			if err := AddWorkers(centers, counts); err == nil {
				t.Error("got no error")
			}
		})
	}
}

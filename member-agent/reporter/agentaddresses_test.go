package reporter

import (
	"fmt"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/syncer"
)

func TestTheAgentFindsItsAddresses(t *testing.T) {
	resourceOf := func(name schema.GroupResource) syncer.Resource {
		return syncer.Resource{GroupVersionResource: name.WithVersion("v1")}
	}
	const nodePort = `{"spec":{"ports":[{"port":7443,"nodePort":31000}]}}`
	const balancer = `{"spec":{"ports":[{"port":443}]},"status":{"loadBalancer":{"ingress":[{"ip":"198.51.100.1"},{"hostname":"lb.example.test"}]}}}`
	onNodes := []string{"10.0.0.3:31000", "[fd00::4]:31000", "10.0.0.2:31000", "192.0.2.3:31000", "192.0.2.4:31000", "192.0.2.2:31000"}
	for name, test := range map[string]struct {
		namespace, name, service string
		want                     []string
	}{
		"a node port is advertised on the three best nodes": {"tripod-system", "tripod-agent-nodeport", nodePort, onNodes},
		"a load balancer is advertised":                     {"tripod-system", "tripod-agent-peers", balancer, []string{"198.51.100.1:443", "lb.example.test:443"}},
		"a Service of a tenant is ignored":                  {"pay", "tripod-agent-nodeport", nodePort, nil},
		"a ClusterIP Service has no address":                {"tripod-system", "tripod-agent-peers", `{"spec":{"ports":[{"port":7443}]}}`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFactsheet()
			f.namespace, f.probes = "tripod-system", func() []*agentv1.PeerProbe { return nil }
			for i, n := range []struct {
				ip, ready string
				cordoned  bool
			}{{"10.0.0.1", "False", false}, {"10.0.0.2", "True", true}, {"10.0.0.3", "True", false}, {"fd00::4", "True", false}} {
				f.note(resourceOf(nodes), syncer.Key{Name: fmt.Sprint("node-", i)}, fmt.Appendf(nil,
					`{"spec":{"unschedulable":%t},"status":{"conditions":[{"type":"Ready","status":%q}],
					"addresses":[{"type":"ExternalIP","address":"192.0.2.%d"},{"type":"InternalIP","address":%q}]}}`, n.cordoned, n.ready, i+1, n.ip))
			}
			key := syncer.Key{Namespace: test.namespace, Name: test.name}
			f.note(resourceOf(services), key, []byte(test.service))
			if facts := f.agentFactsLocked(); facts != nil {
				t.Errorf("%v is reported before the Services are listed", facts)
			}
			f.listed(resourceOf(services), []syncer.Object{{Key: key}})
			if got := f.agentFactsLocked().GetAddresses(); !slices.Equal(got, test.want) {
				t.Errorf("the addresses are %v, want %v", got, test.want)
			}
			f.forget(resourceOf(services), key)
			if got := f.agentFactsLocked().GetAddresses(); len(got) > 0 {
				t.Errorf("the addresses of a deleted Service are %v", got)
			}
		})
	}
}

package takeover

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var (
	onlyInside      = policy("cards", "podSelector: {}, policyTypes: [Ingress], ingress: [{from: [{podSelector: {}}]}]")
	clusterNetworks = []string{"192.0.2.0/24"}
)

func documents(all ...string) string { return strings.Join(all, "\n---\n") }

// planFirstRun plans as if the hub had no Dataset yet.
func (c cardsCase) planFirstRun(t *testing.T) *Takeover {
	c.request.Port = 30432
	taken, _ := c.plan(t)
	members := taken.replicas
	taken.replicas, taken.missing = nil, nil
	noError(t, taken.planClients(t.Context(), members))
	return taken
}

func wantRefusal(t *testing.T, name string, taken *Takeover, want string) {
	t.Helper()
	if len(taken.missing) > 1 || (len(taken.missing) == 0) != (want == "") || !strings.Contains(strings.Join(taken.missing, ""), want) {
		t.Errorf("%s: the refusals are %q, want one with %q", name, taken.missing, want)
	}
}

func TestReplicasThatWouldAdmitNewClientsAreRefused(t *testing.T) {
	const firewall, rule = "--node-port-firewalled", "host all all 10.1.0.0/16 md5"
	everyone, firewalled, limited := Request{AllowFrom: []string{"0.0.0.0/0"}}, Request{NodePortFirewalled: true}, Request{AllowFrom: clusterNetworks}
	balanced := Request{ReplicaService: replicaLoadBalancer, AllowFrom: clusterNetworks}
	exposed := "{apiVersion: v1, kind: Service, metadata: {name: open, namespace: cards}, " +
		"spec: {selector: {app.kubernetes.io/name: cardsdb}, ports: [{port: 5432, nodePort: 31000}]}}"
	for name, c := range map[string]struct {
		cardsCase
		refusal    string
		keepSource bool
	}{
		"only a cluster IP":             {cardsCase{}, "0.0.0.0/0", false},
		"that with every host accepted": {cardsCase{request: everyone}, "", false},
		"that with a DNS name":          {cardsCase{request: Request{Host: "db.example.test"}}, "", false},
		"that with a load balancer":     {cardsCase{request: balanced}, "", true},
		"that with unenforced networks": {cardsCase{request: limited}, "--allow-from", false},
		"an existing node port":         {cardsCase{inA: exposed}, "", false},
		"a NetworkPolicy":               {cardsCase{inA: onlyInside, request: Request{Host: "db.example.test"}}, "NetworkPolicy guarded", false},
		"that without Services":         {cardsCase{inA: onlyInside, request: Request{KeepServices: true}}, firewall, false},
		"that with a firewall":          {cardsCase{inA: onlyInside, request: firewalled}, "", false},
		"that with networks":            {cardsCase{inA: onlyInside, request: limited}, "", true},
		"that with every host":          {cardsCase{inA: onlyInside, request: everyone}, "NetworkPolicy guarded", false},
		"that with several nodes":       {cardsCase{inA: onlyInside, inB: documents(node("first", "v1"), node("second", "v1")), request: limited}, "--address b=", true},
		"a standby without the policy":  {cardsCase{inA: onlyInside, inB: otherPod, request: Request{NodePortFirewalled: true, AllowAllPods: true}}, "guarded", false},
		"an address rule":               {cardsCase{rules: rule, request: Request{Proxy: proxyNone}}, "10.1.0.0/16", false},
		"that with an open port":        {cardsCase{rules: rule, request: Request{Proxy: proxyNone, AllowFrom: everyone.AllowFrom}}, "", true},
		"an open load balancer":         {cardsCase{request: Request{ReplicaService: replicaLoadBalancer}}, "--allow-from", true},
		"an address as a network":       {cardsCase{request: Request{ReplicaService: replicaLoadBalancer, AllowFrom: []string{"192.0.2.1"}}}, `"192.0.2.1"`, true},
	} {
		taken := c.planFirstRun(t)
		wantRefusal(t, name, taken, c.refusal)
		if local := taken.replicaService(survey{}).Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal; local != c.keepSource {
			t.Errorf("%s: the Service keeps the clients' addresses: %t", name, local)
		}
	}
}

func TestPodsThatCouldBypassAPolicyThroughAnotherClusterAreNamed(t *testing.T) {
	const stranger = "{apiVersion: v1, kind: Pod, metadata: {name: stranger, namespace: web}}"
	egress := func(rules string) string {
		return documents(stranger, policy("web", "podSelector: {}, policyTypes: [Egress], egress: ["+rules+"]"))
	}
	for inB, bypasses := range map[string]bool{
		stranger: true, strings.Replace(stranger, "web", "kube-system", 1): false,
		egress(""): false, egress("{}"): true, egress("{to: [{namespaceSelector: {}}]}"): false, egress("{ports: [{port: 443}]}"): false,
		egress("{to: [{ipBlock: {cidr: 192.0.0.0/8}}]}"): true, egress("{to: [{ipBlock: {cidr: 192.0.0.0/8, except: [192.0.2.0/24]}}]}"): false,
	} {
		c := cardsCase{inA: documents(onlyInside, otherPod), inB: inB, request: Request{AllowFrom: clusterNetworks}}
		wantRefusal(t, inB, c.planFirstRun(t), map[bool]string{true: "web/stranger"}[bypasses])
		c.request.AllowAllPods = true
		wantRefusal(t, inB, c.planFirstRun(t), "")
	}
}

func TestAClusterGetsPoliciesOnlyForTheDirectionsThatItRestricts(t *testing.T) {
	denyEgress := strings.Replace(policy("cards", "podSelector: {}, policyTypes: [Egress]"), "guarded", "deny", 1)
	for _, c := range []cardsCase{
		{want: "[]"},
		{inA: onlyInside, want: "[cardsdb-tripod-ingress[a b]]"},
		{inA: onlyInside, inB: denyEgress, want: "[cardsdb-tripod-ingress[a b] cardsdb-tripod-egress[b]]"},
	} {
		taken := c.planFirstRun(t)
		placed, objects := []string{}, taken.services.policyManifests(t.Context())
		for _, o := range objects {
			if p, ok := o.(*v1alpha1.Placement); ok {
				placed = append(placed, fmt.Sprint(p.Name, p.Spec.Clusters.Names))
			}
		}
		hub := fakeClient(t, taken.manifests(taken.guarded, survey{}, nil, nil, objects...)...)
		if added, err := PolicyObjects(t.Context(), hub, taken.Set); fmt.Sprint(placed) != c.want || err != nil || len(added) != len(objects) {
			t.Errorf("the Placements are %v, want %s. A removal finds %d of %d objects: %v", placed, c.want, len(added), len(objects), err)
		}
	}
}

func TestTheManifestsGetTheAddressesOfLoadBalancers(t *testing.T) {
	const assigned = "{apiVersion: v1, kind: Service, metadata: {name: cardsdb-copy, namespace: cards}, status: {loadBalancer: {ingress: [{ip: 198.51.100.7}]}}}"
	taken := cardsCase{inB: assigned, request: Request{ReplicaService: replicaLoadBalancer, AllowFrom: clusterNetworks}}.planFirstRun(t)
	members := taken.services.members
	taken.hub, taken.guarded.ResourceVersion, members[1].Address = fakeClient(t), "", ":30432"
	taken.render = func(context.Context) error {
		return taken.setManifests(taken.manifests(taken.guarded, survey{}, members, nil))
	}
	noError(t, taken.render(t.Context()))
	if taken.PrintManifests(io.Discard) == nil {
		t.Error("manifests without an address were printed")
	}

	noError(t, taken.createLoadBalancers(t.Context()))
	if possible, err := taken.findRollback(t.Context()); !possible || err != nil {
		t.Errorf("the load balancers cannot be rolled back: %v", err)
	}
	taken.checkEarlierLoadBalancers(t.Context())
	wantRefusal(t, "the same flags", taken, "")
	noError(t, taken.create(t.Context()))
	var d v1alpha1.Dataset
	noError(t, taken.hub.Get(t.Context(), taken.Set, &d))
	egress := taken.services.databasePolicy(networkingv1.PolicyTypeEgress).Spec.Egress[1]
	if d.Spec.Members[1].Address != "198.51.100.7:30432" || egress.To[1].IPBlock.CIDR != "198.51.100.7/32" {
		t.Errorf("the members are %v, and the egress rule is %v", d.Spec.Members, egress)
	}
	taken.AllowFrom = []string{"192.0.2.0/25"}
	taken.checkEarlierLoadBalancers(t.Context())
	wantRefusal(t, "other flags", taken, "--rollback")
}

func TestANodesAddressIsChosenOnlyInAClusterOfOneNode(t *testing.T) {
	const addressed = "{apiVersion: v1, kind: Node, metadata: {name: first}, status: {addresses: [{type: InternalIP, address: 192.0.2.1}]}}"
	for nodes, refusal := range map[string]string{addressed: "", documents(addressed, node("second", "v1")): "--address b=192.0.2.1"} {
		taken, _ := cardsCase{inB: nodes}.plan(t)
		taken.Addresses, taken.missing = nil, nil
		if address := taken.address(t.Context(), "b"); address != "192.0.2.1" {
			t.Errorf("the address is %q", address)
		}
		wantRefusal(t, nodes, taken, refusal)
	}
}

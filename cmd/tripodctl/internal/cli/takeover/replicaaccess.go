package takeover

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Values of Request.ReplicaService.
const (
	ReplicaNodePort     = "node-port"
	replicaLoadBalancer = "load-balancer"
)

const orLoadBalancer = "pass --replica-service load-balancer and --allow-from with the networks from which the clusters connect to each other"

func (r Request) usesLoadBalancer() bool { return r.ReplicaService == replicaLoadBalancer }

// allowsEveryone is true if the user has accepted that any host can reach the replicas.
func (r Request) allowsEveryone() bool {
	return slices.ContainsFunc(r.AllowFrom, func(text string) bool {
		network, _ := netip.ParsePrefix(text) // checkAccessFlags reports an invalid network.
		return network.Bits() == 0
	})
}

// replicaService exposes a cluster's replica to the other clusters. With keepSource, the database and its NetworkPolicies
// see each client's own address. Otherwise Kubernetes replaces that address with a node's.
func (r Request) replicaService(s survey) *corev1.Service {
	port := corev1.ServicePort{Name: s.driver(), Port: s.standardPort(), TargetPort: intstr.FromInt(s.Port), NodePort: r.Port}
	service := &corev1.Service{ObjectMeta: r.named(r.service()), Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeNodePort, Selector: map[string]string{appsv1.StatefulSetPodNameLabel: r.Set.Name + "-0"}, PublishNotReadyAddresses: true}}
	if r.keepSource {
		service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}
	if r.usesLoadBalancer() {
		port.Port, port.NodePort = r.Port, 0
		service.Annotations, service.Spec.Type, service.Spec.LoadBalancerSourceRanges = r.LoadBalancerAnnotations, corev1.ServiceTypeLoadBalancer, r.AllowFrom
		service.Spec.AllocateLoadBalancerNodePorts = new(r.NodePortFirewalled) // The source ranges do not apply to a node port.
	}
	service.Spec.Ports = []corev1.ServicePort{port}
	return service
}

// checkReplicaAccess refuses a takeover whose replicas would admit clients that cannot connect today, unless a flag names
// those clients. It returns whether the replicas' Service must keep the clients' addresses. Decision 0072 has the reasons.
func (c *serviceConversion) checkReplicaAccess(ctx context.Context, rules addressRules) (keepSource bool) {
	c.checkAccessFlags()
	policies, restrictions := c.checkIngressPolicies(ctx), slices.Clone(rules.restricted)
	for _, name := range policies {
		restrictions = append(restrictions, "NetworkPolicy "+name)
	}
	restrictions = append(restrictions, c.foreignPolicies(ctx, c.Cluster)...)
	listed := strings.Join(restrictions, "; ")
	switch {
	case len(policies) > 0 && c.allowsEveryone():
		c.miss("--allow-from admits every address, so NetworkPolicy %s would lose its effect. Name only the networks from which the clusters connect",
			strings.Join(policies, ", "))
	case c.usesLoadBalancer():
		keepSource = true
	case c.NodePortFirewalled:
		if listed != "" {
			c.note("WARNING: The other clusters' replicas and clients arrive from this cluster's node addresses through node port %d. "+
				"Check that these restrictions or --allow-from admit them: %s.", c.Port, listed)
		}
	case len(c.AllowFrom) == 0 && listed != "":
		c.miss("every replica needs node port %d, whose clients arrive from node addresses. Any host that reaches a node could therefore bypass "+
			"these restrictions: %s. To keep them, %s. Alternatively, let a firewall admit only the nodes of the clusters %s to that port, "+
			"and pass --node-port-firewalled", c.Port, listed, orLoadBalancer, strings.Join(c.all(), ", "))
		return false
	case len(c.AllowFrom) > 0 && !c.allowsEveryone() && len(policies) == 0:
		c.miss("only a NetworkPolicy can enforce --allow-from on a node port, and none restricts the database's clients. " +
			"Create one that admits those clients, or pass --replica-service load-balancer")
	case listed != "":
		c.checkLocalNodePorts(ctx)
		keepSource = true
	default:
		c.checkOpenNodePort(ctx)
	}
	if keepSource && len(rules.restricted) > 0 {
		c.note("WARNING: Clients in one cluster reach a primary in another from the addresses in --allow-from. Check that these rules admit them: %s.",
			strings.Join(rules.restricted, "; "))
	}
	if len(policies) > 0 {
		c.checkOtherPods(ctx, policies)
	}
	return keepSource
}

func (c *serviceConversion) checkAccessFlags() {
	if !slices.Contains([]string{"", ReplicaNodePort, replicaLoadBalancer}, c.ReplicaService) {
		c.miss("--replica-service must be node-port or load-balancer")
	}
	for _, text := range c.AllowFrom {
		if network, err := netip.ParsePrefix(text); err != nil || network != network.Masked() {
			c.miss("--allow-from has %q, which is not a network such as 192.0.2.0/24 or 192.0.2.7/32", text)
		}
	}
	if c.usesLoadBalancer() && len(c.AllowFrom) == 0 {
		c.miss("every host could connect to the replicas' load balancers. Pass --allow-from with the networks from which the clusters connect to each other")
	}
	if !c.usesLoadBalancer() && len(c.LoadBalancerAnnotations) > 0 {
		c.miss("--load-balancer-annotations requires --replica-service load-balancer")
	}
}

// checkOpenNodePort accepts an unrestricted node port if the user has asked for clients outside the clusters, or already has them.
func (c *serviceConversion) checkOpenNodePort(ctx context.Context) {
	var services corev1.ServiceList
	_ = c.clusters[c.Cluster].List(ctx, &services, client.InNamespace(c.Set.Namespace)) // A Service that cannot be read does not count.
	exposed := slices.ContainsFunc(services.Items, func(s corev1.Service) bool {
		ports := databasePorts(&s, c.set)
		return selectsDatabase(&s, c.set) &&
			slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.NodePort != 0 && slices.Contains(ports, p.Port) })
	})
	if err := c.CheckOpenNodePort(exposed); err != nil {
		c.miss("%v. Alternatively, %s", err, orLoadBalancer)
	} else {
		c.note("Every host that reaches a node of the clusters %s can connect to the database on port %d, and needs only a password.",
			strings.Join(c.all(), ", "), c.Port)
	}
}

// CheckOpenNodePort returns an error if the node port would expose a database that no host outside the cluster can reach, and no flag allows that.
func (r Request) CheckOpenNodePort(exposed bool) error {
	if exposed || r.Host != "" || r.NodePortFirewalled || r.allowsEveryone() {
		return nil
	}
	return fmt.Errorf("the database has no node port today, but every host that reaches a node could connect to the replicas on node port %d. "+
		"Let a firewall admit only the clusters' nodes to that port, and pass --node-port-firewalled, or accept every host with --allow-from 0.0.0.0/0", r.Port)
}

// checkLocalNodePorts refuses an arbitrary node's address, because a node port that keeps the clients' addresses works only on the replica's node.
func (c *serviceConversion) checkLocalNodePorts(ctx context.Context) {
	for _, cluster := range c.all() {
		var nodes corev1.NodeList
		if c.Addresses[cluster] == "" && (c.clusters[cluster].List(ctx, &nodes, client.Limit(2)) != nil || len(nodes.Items) > 1) {
			c.miss("with --allow-from, node port %d works only on the replica's own node, and cluster %s may have several nodes. "+
				"Pass --replica-service load-balancer, or --address %[2]s=IP with an address that always leads to that node", c.Port, cluster)
		}
	}
	c.note("WARNING: Node port %d keeps the clients' addresses, so it works only on the replica's own node. "+
		"A replica whose pod moves away from its address is unreachable. --replica-service load-balancer avoids that.", c.Port)
}

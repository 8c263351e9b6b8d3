package takeover

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/netpolicy"
)

const orWithoutProxy = "Alternatively, pass --proxy none and give every client timeouts"

// addressRules are the database's own rules that depend on a client's address.
type addressRules struct {
	// restricted has lines of pg_hba.conf, or accounts of MySQL and MariaDB.
	restricted []string
	// unknown is true if the rules could not be read.
	unknown bool
}

var (
	hbaField = regexp.MustCompile(`(?:"[^"]*"|,\s*|[^\s"#])+|#.*`)
	// foreignPolicyKinds restrict connections in ways that the agent does not carry over to the proxy.
	foreignPolicyKinds = []schema.GroupVersionKind{{Group: "cilium.io", Version: "v2", Kind: "CiliumNetworkPolicy"},
		{Group: "crd.projectcalico.org", Version: "v1", Kind: "NetworkPolicy"}, {Group: "security.istio.io", Version: "v1beta1", Kind: "AuthorizationPolicy"}}
)

// restrictedHBARules returns the lines of pg_hba.conf that match some remote addresses but not all.
func restrictedHBARules(rules string) (restricted []string) {
	for line := range strings.Lines(strings.ReplaceAll(rules, "\\\n", "")) {
		fields := slices.DeleteFunc(hbaField.FindAllString(line, -1), func(field string) bool { return field[0] == '#' })
		if len(fields) < 5 || !strings.HasPrefix(fields[0], "host") {
			continue
		}
		address := strings.Trim(fields[3], `"`)
		network, _ := netip.ParsePrefix(address) // Invalid values are neither unrestricted nor local.
		ip, _ := netip.ParseAddr(address)
		mask, _ := netip.ParseAddr(fields[4])
		unrestricted := address == "all" || network.Bits() == 0 || mask.IsUnspecified()
		local := address == "localhost" || address == "samehost" || network.Masked().Addr().IsLoopback() || ip.IsLoopback()
		if !unrestricted && !local {
			restricted = append(restricted, strings.Join(fields[:4], " ")) // The options can contain a password.
		}
	}
	return restricted
}

// checkProxy refuses a proxy that would change who can connect to the database.
func (c *serviceConversion) checkProxy(ctx context.Context, rules addressRules) {
	if len(rules.restricted) > 0 {
		c.miss("the database would see the proxy's address instead of each client's, so these rules would lose their effect: %s. "+
			"Let them match every address, and restrict the clients with a NetworkPolicy, which the proxy keeps. %s",
			strings.Join(rules.restricted, "; "), orWithoutProxy)
	}
	if rules.unknown {
		c.note("WARNING: The database will see the proxy's address instead of each client's. Check that no account is restricted to certain hosts.")
	}
	if c.proxy.Port < 1024 || c.proxy.Port > 65533 {
		c.miss("the proxy runs without privileges, so it needs a database port between 1024 and 65533. %s", orWithoutProxy)
	}
	c.checkIngressPolicies(ctx)
	for _, cluster := range c.all() {
		policies, _ := listPolicies(ctx, c.clusters[cluster], c.Set.Namespace) // checkIngressPolicies has reported an error.
		c.checkEgress(ctx, cluster, policies)
		if c.proxyRequired() { // The user takes care of the policies that Tripod cannot evaluate.
			continue
		}
		for _, policy := range c.foreignPolicies(ctx, cluster) {
			c.miss("Tripod cannot carry %s in cluster %s over to the proxy. Give the pods with the label %s=%s the database's rules, "+
				"let them connect to the database, and pass --proxy per-node or --proxy shared. %s", policy, cluster, v1alpha1.LabelProxy, c.Set.Name, orWithoutProxy)
		}
	}
}

// checkIngressPolicies names the NetworkPolicies that restrict the database's clients, and refuses a standby's cluster that will have none.
func (c *serviceConversion) checkIngressPolicies(ctx context.Context) (restricting []string) {
	for _, cluster := range c.all() {
		policies, err := listPolicies(ctx, c.clusters[cluster], c.Set.Namespace)
		switch names := c.restrictingPolicies(append(policies, c.restrictions[cluster].policies...)); {
		case err != nil:
			c.miss("the NetworkPolicies of cluster %s cannot be read, so they could lose their effect: %v", cluster, err)
		case cluster == c.Cluster:
			restricting = names
		case len(restricting) > 0 && len(names) == 0:
			c.miss("NetworkPolicy %s restricts the database's clients in cluster %s, but every pod in cluster %s could connect to the database there. "+
				"Create the policy in namespace %s of that cluster too", strings.Join(restricting, ", "), c.Cluster, cluster, c.Set.Namespace)
		}
	}
	return restricting
}

// listPolicies includes the other namespaces if the caller may read them.
func listPolicies(ctx context.Context, cluster client.Client, namespace string) ([]*networkingv1.NetworkPolicy, error) {
	policies, err := policiesIn(ctx, cluster, corev1.NamespaceAll)
	if apierrors.IsForbidden(err) {
		return policiesIn(ctx, cluster, namespace)
	}
	return policies, err
}

func policiesIn(ctx context.Context, cluster client.Client, namespace string) (policies []*networkingv1.NetworkPolicy, _ error) {
	var list networkingv1.NetworkPolicyList
	err := cluster.List(ctx, &list, client.InNamespace(namespace))
	for i := range list.Items {
		policies = append(policies, &list.Items[i])
	}
	return policies, err
}

// restrictingPolicies names the policies that restrict who can connect to the database's pod.
func (c *serviceConversion) restrictingPolicies(policies []*networkingv1.NetworkPolicy) (names []string) {
	for _, policy := range netpolicy.Isolating(policies, databaseLabels(c.set), networkingv1.PolicyTypeIngress) {
		if policy.Namespace != c.Set.Namespace {
			continue
		}
		if slices.ContainsFunc(policy.Spec.Ingress, func(r networkingv1.NetworkPolicyIngressRule) bool {
			return len(r.From) == 0 && netpolicy.CoversPort(r.Ports, portOf(c.set), portNameOf(c.set))
		}) {
			return nil
		}
		names = append(names, policy.Name)
	}
	return names
}

// checkEgress refuses if a policy lets clients connect to the database's pod, but not to the proxy.
func (c *serviceConversion) checkEgress(ctx context.Context, cluster string, policies []*networkingv1.NetworkPolicy) {
	var namespace corev1.Namespace
	_ = c.clusters[cluster].Get(ctx, client.ObjectKey{Name: c.Set.Namespace}, &namespace) // A standby's namespace may not exist yet.
	namespaceLabels := labels.Merge(namespace.Labels, labels.Set{corev1.LabelMetadataName: c.Set.Namespace})
	allows := func(policy *networkingv1.NetworkPolicy, pod map[string]string) bool {
		return slices.ContainsFunc(policy.Spec.Egress, func(rule networkingv1.NetworkPolicyEgressRule) bool {
			return netpolicy.CoversPort(rule.Ports, c.proxy.Port, c.proxy.PortName) && netpolicy.CoversPod(rule.To, policy.Namespace, namespaceLabels, pod)
		})
	}
	for _, policy := range policies {
		if allows(policy, databaseLabels(c.set)) && !allows(policy, labels.Set{v1alpha1.LabelProxy: c.Set.Name}) && !c.selectsOnlyDatabase(ctx, cluster, policy) {
			c.miss("NetworkPolicy %s/%s in cluster %s lets clients connect to the database's pod, but would block the proxy. "+
				"Add the peer `podSelector: {matchLabels: {%s: %s}}` to its egress rule, with the same namespaceSelector as the database's peer. %s",
				policy.Namespace, policy.Name, cluster, v1alpha1.LabelProxy, c.Set.Name, orWithoutProxy)
		}
	}
}

// selectsOnlyDatabase recognizes a policy for the database's own connections, such as those for replication.
func (c *serviceConversion) selectsOnlyDatabase(ctx context.Context, cluster string, policy *networkingv1.NetworkPolicy) bool {
	var pods corev1.PodList
	selector := &policy.Spec.PodSelector
	return policy.Namespace == c.Set.Namespace && netpolicy.Matches(selector, databaseLabels(c.set)) && !netpolicy.Matches(selector, nil) &&
		c.clusters[cluster].List(ctx, &pods, client.InNamespace(policy.Namespace)) == nil &&
		!slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool {
			return pod.Name != c.Set.Name+"-0" && netpolicy.Matches(selector, pod.Labels)
		})
}

// foreignPolicies names one policy of each of foreignPolicyKinds that the namespace has.
func (c *serviceConversion) foreignPolicies(ctx context.Context, cluster string) (names []string) {
	for _, kind := range foreignPolicyKinds {
		var list unstructured.UnstructuredList
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		if c.clusters[cluster].List(ctx, &list, client.InNamespace(c.Set.Namespace), client.Limit(1)) == nil && len(list.Items) > 0 {
			names = append(names, fmt.Sprint(kind.GroupKind(), " ", list.Items[0].GetName()))
		}
	}
	return names
}

package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// serviceConversion makes the database's Services follow the primary. This file plans it, and route.go applies it.
type serviceConversion struct {
	clientScope
	// entries become spec.clusterServices of the GlobalService.
	entries []v1alpha1.ClusterService
	// proxy becomes spec.proxy.
	proxy *v1alpha1.ServiceProxy
	// existing holds the namespace's Services by cluster.
	existing map[string][]corev1.Service
	// restrictions holds what the standbys' namespaces will get from the original's, by cluster.
	restrictions map[string]namespaceRestrictions
	// detached is true if an earlier protection has left a GlobalService, whose DNS name clients may still use.
	detached bool
}

func (c *serviceConversion) plan(ctx context.Context, hubOutdated bool, rules addressRules) {
	if !c.KeepServices {
		if err := c.checkFleet(ctx, hubOutdated); err != nil {
			c.warn("The database's Services cannot be set up to follow the primary after a failover: %v.", err)
		} else {
			c.findServices(ctx)
		}
	}
	c.planProxy(ctx, rules)
	if len(c.entries) > 0 {
		if c.proxy == nil {
			c.note("`kubectl port-forward` needs a Service with a selector, which these Services lose. "+
				"To reach the primary, run: kubectl --context %s port-forward service/%s PORT", c.Set, c.service())
		}
		return
	}
	target := "list every replica's address and set target_session_attrs=read-write"
	if c.Host != "" {
		target = fmt.Sprintf("connect to %s, port %d", c.Host, c.Port)
	}
	c.note("After a failover, the database's Services may point to a read-only replica, because this command does not route them to the primary. "+
		"Clients should %s.",
		target)
}

func (c *serviceConversion) warn(format string, values ...any) {
	if c.RequireServices {
		c.miss(format, values...)
	} else {
		c.note("WARNING: "+format, values...)
	}
}

// checkFleet reads the Services, and reports what rules out all of them. It skips checks that the caller lacks permissions for.
func (c *serviceConversion) checkFleet(ctx context.Context, hubOutdated bool) error {
	if hubOutdated {
		return errors.New("the hub's version does not support this feature. Upgrade the hub and the agents, and run this command again")
	}
	endpoints := c.globalService(c.members).Spec.Endpoints
	if g := new(v1alpha1.GlobalService); c.hub.Get(ctx, c.Set, g) == nil && !c.detached {
		same := slices.EqualFunc(g.Spec.Endpoints, endpoints, func(a, b v1alpha1.ServiceEndpoint) bool { return a.Target() == b.Target() })
		if !same || g.Spec.Mode.ServesEverywhere() || g.Spec.HTTP != nil {
			field := "http"
			if !same {
				field = "endpoints"
			} else if g.Spec.Mode.ServesEverywhere() {
				field = "mode"
			}
			return fmt.Errorf("GlobalService %s already exists, and its spec.%s does not fit this database. Configure the Services as docs/services.md describes",
				c.Set, field)
		}
	}
	c.existing = map[string][]corev1.Service{}
	for _, e := range endpoints {
		api := c.clusters[e.Cluster]
		var list corev1.ServiceList
		if err := api.List(ctx, &list, client.InNamespace(c.Set.Namespace)); err != nil {
			return fmt.Errorf("cannot list the Services in cluster %s: %w", e.Cluster, err)
		}
		c.existing[e.Cluster] = list.Items
		if apierrors.IsNotFound(api.Get(ctx, client.ObjectKey{Name: "tripod-agent-traffic"}, &rbacv1.ClusterRole{})) {
			return fmt.Errorf("the agent in cluster %s lacks the permissions of the feature \"traffic\" (ClusterRole tripod-agent-traffic). "+
				"Apply the output of `tripodctl agent-manifest %[1]s --upgrade` there, and run this command again", e.Cluster)
		}
		if err := checkAddress(ctx, api, e); err != nil && !c.hasLoadBalancers(ctx) { // The agent accepts a load balancer's address.
			return err
		}
	}
	return nil
}

// checkAddress predicts whether the agent accepts an endpoint as an address of its cluster.
func checkAddress(ctx context.Context, api client.Client, e v1alpha1.ServiceEndpoint) error {
	ip, err := netip.ParseAddr(e.Address)
	if err != nil {
		return fmt.Errorf("the address %q of cluster %s is not an IP address. Use --address %[2]s=IP", e.Address, e.Cluster)
	}
	var nodes corev1.NodeList
	var namespace corev1.Namespace
	readable := api.List(ctx, &nodes) == nil && api.Get(ctx, client.ObjectKey{Name: v1alpha1.NamespaceSystem}, &namespace) == nil
	listed := strings.Fields(strings.ReplaceAll(namespace.Annotations[v1alpha1.AnnotationExternalAddresses], ",", " "))
	known := slices.Clone(listed)
	for _, node := range nodes.Items {
		for _, a := range node.Status.Addresses {
			known = append(known, a.Address)
		}
	}
	if !readable || slices.ContainsFunc(known, func(text string) bool {
		network, _ := netip.ParsePrefix(text) // Invalid text matches nothing.
		address, _ := netip.ParseAddr(text)
		return network.Contains(ip) || address == ip
	}) {
		return nil
	}
	return fmt.Errorf("%s is not the address of a node in cluster %s. If it is a virtual IP, allow it with "+
		"`kubectl --context %[2]s annotate --overwrite namespace %s %s=%s`, and run this command again",
		ip, e.Cluster, namespace.Name, v1alpha1.AnnotationExternalAddresses, strings.Join(append(listed, ip.String()), ","))
}

func (c *serviceConversion) findServices(ctx context.Context) {
	read := c.Set.Name + "-read"
	for _, s := range c.existing[c.Cluster] {
		ports := databasePorts(&s, c.set)
		governing := s.Name == c.set.Spec.ServiceName && s.Spec.ClusterIP == corev1.ClusterIPNone
		excluded := s.Name == c.service() || s.Labels[v1alpha1.LabelTrafficDriver] != "" || s.Labels[v1alpha1.LabelLocal] == "true"
		if excluded || !selectsDatabase(&s, c.set) || len(ports) == 0 && !governing {
			continue
		}
		if obstacle := c.obstacle(ctx, s.Name, ports); obstacle != "" {
			c.warn("Service %s cannot be converted to follow the primary, so its clients will be unable to write after a failover. %s.", s.Name, obstacle)
			continue
		}
		entry := v1alpha1.ClusterService{Name: s.Name, Role: v1alpha1.ServicePrimary, Port: ports[0]}
		if governing {
			entry.Hostname = c.Set.Name + "-0"
		}
		if s.Name == read && maps.Equal(s.Spec.Selector, labels.Set{appsv1.StatefulSetPodNameLabel: c.Set.Name + "-0"}) {
			entry.Role = v1alpha1.ServiceRead // An earlier protection has created this Service.
		}
		c.entries = append(c.entries, entry)
		if s.Annotations["meta.helm.sh/release-name"] != "" && readWebhook(ctx, c.clusters[c.Cluster]) != nil {
			c.note("Remove spec.selector of Service %s from its Helm chart after this command has finished. "+
				"Otherwise each Helm upgrade briefly routes clients to the local replica, which may be read-only.", s.Name)
		}
	}
	if len(c.entries) == 0 || slices.Contains(c.names(), read) {
		return
	}
	if len(validation.IsDNS1035Label(read)) > 0 {
		c.note("No Service for read-only queries is added, because %s is not a valid Service name. See docs/services.md to add one.", read)
		return
	}
	if slices.ContainsFunc(c.all(), func(cluster string) bool { return c.userService(cluster, read) != nil }) {
		c.note("No Service for read-only queries is added, because the name %s is in use. See docs/services.md to add one.", read)
		return
	}
	c.entries = append(c.entries, v1alpha1.ClusterService{Name: read, Role: v1alpha1.ServiceRead, Port: portOf(c.set)})
}

// userService returns a cluster's Service, or nil if it is missing or the agent has created it for this database.
func (c *serviceConversion) userService(cluster, name string) *corev1.Service {
	for _, s := range c.existing[cluster] {
		if s.Name == name && (s.Labels[v1alpha1.LabelTrafficDriver] == "" || s.Labels[v1alpha1.LabelGlobalService] != c.Set.Name) {
			return &s
		}
	}
	return nil
}

// obstacle says why a Service cannot be converted in one of the clusters, or is empty.
func (c *serviceConversion) obstacle(ctx context.Context, name string, ports []int32) string {
	for _, cluster := range c.all() {
		if s := c.userService(cluster, name); s != nil {
			if why := cmp.Or(c.checkSpec(s, ports), c.checkConsent(ctx, cluster, s)); why != "" {
				return fmt.Sprintf("In cluster %s, %s", cluster, why)
			}
		}
	}
	return ""
}

func (c *serviceConversion) checkSpec(s *corev1.Service, ports []int32) string {
	switch owner := s.Labels[v1alpha1.LabelGlobalService]; {
	case owner != "" && owner != c.Set.Name:
		return "the Service already belongs to GlobalService " + owner + ". Give the database's clients a separate Service"
	case !selectsDatabase(s, c.set) || !slices.Equal(databasePorts(s, c.set), ports):
		return "a different Service has the same name: rename or delete that Service"
	case len(ports) != 1:
		return fmt.Sprintf("the Service has %d ports with the target port %d, but needs exactly one", len(ports), portOf(c.set))
	case s.Spec.ClusterIP == corev1.ClusterIPNone && ports[0] != portOf(c.set):
		return fmt.Sprintf("the Service is headless, so its port must equal the database's port %d", portOf(c.set))
	case s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal,
		s.Spec.InternalTrafficPolicy != nil && *s.Spec.InternalTrafficPolicy == corev1.ServiceInternalTrafficPolicyLocal:
		return "the Service has the traffic policy Local, which cannot reach another cluster. Set the policy to Cluster"
	case s.Labels[v1alpha1.LabelManagedBy] != "":
		return "a Placement deploys the Service from the hub. Configure it as docs/services.md describes"
	}
	return ""
}

// checkConsent reports the risks that a user can accept by labelling the Service.
func (c *serviceConversion) checkConsent(ctx context.Context, cluster string, s *corev1.Service) string {
	if s.Labels[v1alpha1.LabelGlobalService] == c.Set.Name {
		return ""
	}
	consent := fmt.Sprintf("label the Service %s=%s, and run this command again", v1alpha1.LabelGlobalService, c.Set.Name)
	tool := gitOpsTool(s)
	if tool == "Flux" && readWebhook(ctx, c.clusters[cluster]) == nil {
		tool = "" // Flux detects drift with a dry run, in which the webhook removes the selector.
	}
	if len(s.OwnerReferences) > 0 {
		tool = "the controller of " + s.OwnerReferences[0].Kind + " " + s.OwnerReferences[0].Name
	}
	if tool != "" {
		return fmt.Sprintf("%s would restore the Service's selector, which Tripod must remove. Exclude spec.selector from syncing, %s", tool, consent)
	}
	var pods corev1.PodList
	_ = c.clusters[cluster].List(ctx, &pods, client.InNamespace(s.Namespace), client.MatchingLabels(selectorOf(s))) // This check is optional.
	for _, pod := range pods.Items {
		if pod.Name != c.Set.Name+"-0" && pod.Status.Phase == corev1.PodRunning {
			return fmt.Sprintf("the Service also selects pod %s. To send all database connections to the primary anyway, %s", pod.Name, consent)
		}
	}
	return ""
}

func selectsDatabase(s *corev1.Service, set *appsv1.StatefulSet) bool {
	return selects(selectorOf(s), databaseLabels(set))
}

func databaseLabels(set *appsv1.StatefulSet) labels.Set {
	return labels.Merge(set.Spec.Template.Labels, labels.Set{appsv1.StatefulSetPodNameLabel: set.Name + "-0", appsv1.PodIndexLabel: "0"})
}

// databasePorts returns the ports of a Service that forward to the database.
func databasePorts(s *corev1.Service, guarded *appsv1.StatefulSet) (ports []int32) {
	for _, p := range s.Spec.Ports {
		target := cmp.Or(p.TargetPort.IntVal, p.Port)
		if name := p.TargetPort.StrVal; name != "" {
			target = 0
			for _, declared := range guarded.Spec.Template.Spec.Containers[0].Ports {
				if declared.Name == name {
					target = declared.ContainerPort
				}
			}
		}
		if target == portOf(guarded) && cmp.Or(p.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP {
			ports = append(ports, p.Port)
		}
	}
	return ports
}

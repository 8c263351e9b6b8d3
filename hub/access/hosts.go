package access

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// checkService reserves a host and its subdomains for one namespace. The endpoints also decide which
// cluster the application's gateway route reaches.
func checkService(ctx context.Context, c *check, before, after *v1alpha1.GlobalService) error {
	for _, service := range present(before, after) {
		for _, endpoint := range service.Spec.Endpoints {
			c.requireClusters(ctx, service.Namespace, []string{endpoint.Cluster})
		}
		c.requireClusters(ctx, service.Namespace, service.Spec.ClientClusters)
		if service.ClusterDriver() != "" {
			c.strict = true
			c.require(ctx, permission{Verb: "create", Resource: "services", Namespace: service.Namespace}, "creating Services in the clusters")
		}
	}
	if after != nil && after.Spec.Proxy != nil && (before == nil || !sameProxies(before, after)) {
		for _, r := range []permission{{Group: "apps", Resource: "deployments"}, {Group: "apps", Resource: "daemonsets"},
			{Group: "networking.k8s.io", Resource: "networkpolicies"}} {
			r.Verb, r.Namespace = "create", after.Namespace
			c.require(ctx, r, "running the proxy of spec.proxy")
		}
	}
	if after == nil || before != nil && before.Spec.Host == after.Spec.Host && (before.Spec.HTTP != nil || after.Spec.HTTP == nil) {
		return nil
	}
	wanted := claimOf(after.Spec.Host, after.Namespace)
	if err := c.hosts.read(ctx, c.rules, wanted); err != nil {
		return err
	}
	// A shared gateway also serves hosts that the hub does not know, so the first claim proves nothing there.
	if _, reserved := c.hosts.reservation(wanted); after.Spec.HTTP != nil && !reserved && !c.may(ctx, permission{Verb: "patch", Resource: namespaces.Resource}) {
		c.refuse(fmt.Sprintf("a host must be reserved for the namespace before a gateway can route it. "+
			"Ask the hub's administrator to add %s to the annotation %s of namespace %s",
			after.Spec.Host, v1alpha1.AnnotationHosts, after.Namespace))
	}
	if owner, taken := c.hosts.conflict(wanted); taken {
		c.refuse(fmt.Sprintf("host %s overlaps %s, which belongs to namespace %s. "+
			"Choose another host, or have the hub's administrator reserve the host in the annotation %s of namespace %s",
			after.Spec.Host, owner.host, owner.namespace, v1alpha1.AnnotationHosts, after.Namespace))
	}
	return nil
}

// sameProxies compares the proxy's settings, and the clusters in which it runs.
func sameProxies(a, b *v1alpha1.GlobalService) bool {
	return reflect.DeepEqual(a.Spec.Proxy, b.Spec.Proxy) && slices.Equal(a.RoutedClusters(), b.RoutedClusters())
}

// claim is a namespace's claim to a host and its subdomains.
type claim struct{ host, namespace string }

func claimOf(host, namespace string) claim {
	return claim{strings.ToLower(strings.TrimSuffix(strings.TrimSpace(host), ".")), namespace}
}

func (c claim) covers(other claim) bool {
	below, ok := strings.CutSuffix(other.host, c.host)
	return ok && (below == "" || strings.HasSuffix(below, "."))
}

// hostOwners holds the claims of GlobalServices, and the reservations of administrators. Each list is nil until
// it has been read from the store. A stale cache would admit a second claim.
type hostOwners struct{ used, reserved []claim }

// read reads what conflict needs. A reservation decides alone, so a reserved host costs no list of all GlobalServices.
func (h *hostOwners) read(ctx context.Context, r *Rules, wanted claim) error {
	if h.reserved == nil {
		all, err := list[metav1.PartialObjectMetadata](ctx, r, namespaces)
		if err != nil {
			return err
		}
		h.reserved = []claim{}
		for _, namespace := range all {
			for _, host := range strings.Fields(strings.ReplaceAll(namespace.Annotations[v1alpha1.AnnotationHosts], ",", " ")) {
				h.reserved = append(h.reserved, claimOf(host, namespace.Name))
			}
		}
	}
	if _, reserved := h.reservation(wanted); reserved || h.used != nil {
		return nil
	}
	services, err := list[v1alpha1.GlobalService](ctx, r, tripod("globalservices"))
	for _, service := range services {
		h.used = append(h.used, claimOf(service.Spec.Host, service.Namespace))
	}
	return err
}

// reservation returns the nearest reservation at or above a host.
func (h *hostOwners) reservation(wanted claim) (nearest claim, found bool) {
	for _, c := range h.reserved {
		if c.covers(wanted) && len(c.host) > len(nearest.host) {
			nearest = c
		}
	}
	return nearest, nearest.host != ""
}

// conflict returns another namespace's conflicting claim. Without a reservation, the first claim wins.
func (h *hostOwners) conflict(wanted claim) (claim, bool) {
	if nearest, reserved := h.reservation(wanted); reserved {
		return nearest, nearest.namespace != wanted.namespace
	}
	for _, c := range slices.Concat(h.used, h.reserved) {
		if c.namespace != wanted.namespace && (c.covers(wanted) || wanted.covers(c)) {
			return c, true
		}
	}
	return claim{}, false
}

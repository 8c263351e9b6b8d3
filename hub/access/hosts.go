package access

import (
	"context"
	"errors"
	"fmt"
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
	if after == nil || before != nil && before.Spec.Host == after.Spec.Host && (before.Spec.HTTP != nil || after.Spec.HTTP == nil) {
		return nil
	}
	if err := c.hosts.read(ctx, c.rules); err != nil {
		return err
	}
	wanted := claimOf(after.Spec.Host, after.Namespace)
	// A shared gateway also serves hosts that the hub does not know, so the first claim proves nothing there.
	if after.Spec.HTTP != nil && !slices.ContainsFunc(c.hosts.reserved, func(r claim) bool { return r.covers(wanted) }) &&
		!c.may(ctx, permission{Verb: "patch", Resource: namespaces.Resource}) {
		c.refuse(fmt.Sprintf("a host must be reserved for a namespace before a gateway can route it: "+
			"have the hub's administrator add %s to the annotation %s of namespace %s",
			after.Spec.Host, v1alpha1.AnnotationHosts, after.Namespace))
	}
	if owner, taken := c.hosts.conflict(wanted); taken {
		c.refuse(fmt.Sprintf("host %s overlaps %s, which belongs to namespace %s together with its subdomains: choose another host, "+
			"or have the hub's administrator reserve it in the annotation %s of namespace %s",
			after.Spec.Host, owner.host, owner.namespace, v1alpha1.AnnotationHosts, after.Namespace))
	}
	return nil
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

// hostOwners holds the claims of GlobalServices, and the reservations of administrators.
type hostOwners struct {
	known          bool
	used, reserved []claim
}

// read reads the store once, because a stale cache would admit a second claim.
func (h *hostOwners) read(ctx context.Context, r *Rules) error {
	if h.known {
		return nil
	}
	services, err1 := list[v1alpha1.GlobalService](ctx, r, tripod("globalservices"))
	all, err2 := list[metav1.PartialObjectMetadata](ctx, r, namespaces)
	for _, service := range services {
		h.used = append(h.used, claimOf(service.Spec.Host, service.Namespace))
	}
	for _, namespace := range all {
		for _, host := range strings.Fields(strings.ReplaceAll(namespace.Annotations[v1alpha1.AnnotationHosts], ",", " ")) {
			h.reserved = append(h.reserved, claimOf(host, namespace.Name))
		}
	}
	h.known = true
	return errors.Join(err1, err2)
}

// conflict returns another namespace's conflicting claim. The nearest reservation above a host decides.
// Without one, the first claim wins.
func (h *hostOwners) conflict(wanted claim) (claim, bool) {
	var nearest claim
	for _, c := range h.reserved {
		if c.covers(wanted) && len(c.host) > len(nearest.host) {
			nearest = c
		}
	}
	if nearest.host != "" {
		return nearest, nearest.namespace != wanted.namespace
	}
	for _, c := range slices.Concat(h.used, h.reserved) {
		if c.namespace != wanted.namespace && (c.covers(wanted) || wanted.covers(c)) {
			return c, true
		}
	}
	return claim{}, false
}

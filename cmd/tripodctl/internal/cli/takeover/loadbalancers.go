package takeover

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// loadBalancerAddress returns the IP address that a cluster has assigned to its replica's Service.
func (t *connections) loadBalancerAddress(ctx context.Context, cluster string) (string, error) {
	var service corev1.Service
	if err := t.clusters[cluster].Get(ctx, client.ObjectKey{Namespace: t.Set.Namespace, Name: t.service()}, &service); err != nil {
		return "", fmt.Errorf("cannot read Service %s in cluster %s (see tripodctl explain placement %s): %w", t.service(), cluster, t.Set, err)
	}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		if ingress.IP != "" {
			return ingress.IP, nil
		}
	}
	return "", fmt.Errorf("the load balancer of Service %s in cluster %s has no IP address. See the Service's Events. "+
		"If the load balancer has only a host name, pass its fixed address with --address %[2]s=IP", t.service(), cluster)
}

// hasLoadBalancers is true if the replicas are behind load balancers, or will be.
func (c clientScope) hasLoadBalancers(ctx context.Context) bool {
	var service corev1.Service
	return c.usesLoadBalancer() || c.hub.Get(ctx, c.Set, &v1alpha1.Dataset{}) == nil &&
		c.hub.Get(ctx, client.ObjectKey{Namespace: c.Set.Namespace, Name: c.service()}, &service) == nil && service.Spec.Type == corev1.ServiceTypeLoadBalancer
}

func lacksAddress(m v1alpha1.DatasetMember) bool { return strings.HasPrefix(m.Address, ":") }

// awaitsLoadBalancers is true while the manifests lack an address that a cluster has yet to assign.
func (t *plan) awaitsLoadBalancers() bool {
	return len(t.objects) > 0 && slices.ContainsFunc(t.services.members, lacksAddress)
}

func (t *execution) addLoadBalancerStep(s *procedure.Steps) {
	if t.awaitsLoadBalancers() {
		s.Add(t.createLoadBalancers, "create the LoadBalancer Service %s in %s, and wait for its addresses", t.service(), strings.Join(t.all(), ", "))
	}
}

// createLoadBalancers creates the Service and its Placement ahead of the other objects, and then puts the addresses into those.
func (t *execution) createLoadBalancers(ctx context.Context) error {
	placement := slices.IndexFunc(t.objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == "Placement" })
	if err := t.createAll(ctx, t.objects[:placement+1]); err != nil {
		return err
	}
	for i, m := range t.services.members {
		if !lacksAddress(m) {
			continue
		}
		if err := procedure.Await(ctx, "the load balancers have addresses", func() (bool, error) {
			address, err := t.loadBalancerAddress(ctx, m.Cluster)
			t.services.members[i].Address = net.JoinHostPort(address, fmt.Sprint(t.Port))
			return true, err
		}); err != nil {
			return fmt.Errorf("%w. The database has not been touched. To undo the earlier steps, use --rollback", err)
		}
	}
	return t.render(ctx)
}

// checkEarlierLoadBalancers refuses flags that differ from those of an unfinished attempt, whose Service would be kept.
func (t *examination) checkEarlierLoadBalancers(ctx context.Context) {
	var earlier corev1.Service
	wanted := t.replicaService(survey{})
	if t.leftover != nil || t.hub.Get(ctx, client.ObjectKeyFromObject(wanted), &earlier) != nil || earlier.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return
	}
	if !t.usesLoadBalancer() || !slices.Equal(earlier.Spec.LoadBalancerSourceRanges, t.AllowFrom) || earlier.Spec.Ports[0].Port != t.Port ||
		!maps.Equal(ownMeta(&earlier).Annotations, ownMeta(wanted).Annotations) {
		t.miss("an earlier `tripodctl protect` has created the LoadBalancer Service %s with other flags. Run this command with --rollback, and start again",
			t.service())
	}
}

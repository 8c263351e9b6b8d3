package builtin

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// This file is the hub's side of the traffic drivers that agents execute. The hub only validates
// their GlobalServices; hub/internal/traffic delivers the routes.

// inClusterKind returns the driver Service, Gateway or Istio. None of them has settings.
func inClusterKind(name string) traffic.Kind {
	entry := traffic.Entry{Scope: traffic.InClusters, Validate: func(g *v1alpha1.GlobalService) []string { return validate(name, g) }}
	return traffic.Kind{Name: name, Configure: func(settings traffic.Settings) (traffic.Opener, error) {
		return func(traffic.Member) (traffic.Entry, error) { return entry, nil }, settings.Decode(&struct{}{})
	}}
}

func validate(driver string, g *v1alpha1.GlobalService) (faults []string) {
	switch {
	case !g.HasDriver(driver):
		return unusedFields(driver, g)
	case g.ClusterDriver() != driver:
		return []string{fmt.Sprintf("spec.drivers has both %s and %s, but a GlobalService can use only one of these traffic drivers: keep one, "+
			"and create another GlobalService for the other", g.ClusterDriver(), driver)}
	case len(g.Name) > validation.LabelValueMaxLength:
		faults = append(faults, fmt.Sprintf("metadata.name must have at most 63 characters, because the traffic driver %s uses the name as a label value", driver))
	}
	if driver == v1alpha1.TrafficService {
		return append(faults, validateServices(g)...)
	}
	return append(faults, validateHTTP(driver, g)...)
}

// unusedFields catches a forgotten entry in spec.drivers, which would otherwise do nothing without a message.
func unusedFields(driver string, g *v1alpha1.GlobalService) []string {
	switch {
	case driver == v1alpha1.TrafficService && len(g.Spec.ClusterServices) > 0:
		return []string{"spec.clusterServices has no effect unless the traffic driver \"Service\" is enabled: add Service to spec.drivers"}
	case driver == v1alpha1.TrafficService && g.Spec.Proxy != nil:
		return []string{"spec.proxy has no effect unless the traffic driver \"Service\" is enabled: add Service to spec.drivers, or remove spec.proxy"}
	case driver == v1alpha1.TrafficService && g.Spec.ChangeFeed != nil:
		return []string{"spec.changeFeed needs the traffic driver \"Service\": set spec.drivers to [Service]"}
	case driver == v1alpha1.TrafficGateway && g.Spec.HTTP != nil && !g.HasDriver(v1alpha1.TrafficIstio):
		return []string{"spec.http has no effect unless an HTTP traffic driver is enabled: add Gateway or Istio to spec.drivers"}
	}
	return nil
}

func validateServices(g *v1alpha1.GlobalService) (faults []string) {
	if len(g.Spec.ClusterServices) == 0 {
		faults = append(faults, "spec.drivers contains \"Service\", which needs spec.clusterServices. "+
			"In that field, list the Kubernetes Services that should route to the application's active cluster")
	}
	if g.Spec.Mode == v1alpha1.AllHealthy {
		faults = append(faults, "spec.mode \"AllHealthy\" splits traffic by weight, which a Kubernetes Service (the traffic driver \"Service\") cannot do. "+
			"Set spec.mode to ActiveOnly or Nearest")
	}
	if g.Spec.Mode == v1alpha1.Nearest && g.Spec.Proxy != nil {
		faults = append(faults, "spec.proxy follows a single primary, so it requires spec.mode ActiveOnly. Change the mode, or remove spec.proxy")
	}
	reads := slices.ContainsFunc(g.Spec.ClusterServices, func(s v1alpha1.ClusterService) bool { return s.Role == v1alpha1.ServiceRead })
	if g.Spec.ChangeFeed != nil && (g.Spec.Proxy == nil || g.Pooler() != nil || len(g.Spec.Drivers) > 1 || reads) {
		faults = append(faults, "every connection of a change feed must pass through a proxy, which closes it when the source changes. "+
			"Set spec.proxy without a pooler, set spec.drivers to [Service], and give no Service the role Read")
	}
	for _, e := range g.Spec.Endpoints {
		if _, err := netip.ParseAddr(e.Address); err != nil || e.Port == 0 {
			faults = append(faults, fmt.Sprintf("the entry for cluster %s in spec.endpoints needs an IP address and a port, because spec.drivers contains \"Service\"",
				e.Cluster))
		}
	}
	return faults
}

func validateHTTP(driver string, g *v1alpha1.GlobalService) (faults []string) {
	host := traffic.CanonicalHost(g.Spec.Host)
	if _, err := netip.ParseAddr(host); err == nil || len(validation.IsDNS1123Subdomain(host)) > 0 || !strings.Contains(host, ".") {
		faults = append(faults, fmt.Sprintf("spec.host is %q, but the traffic driver %s needs a fully qualified DNS name without a wildcard", g.Spec.Host, driver))
	}
	if g.Spec.HTTP == nil {
		return append(faults, fmt.Sprintf("spec.drivers contains %q, which needs spec.http. In that field, name the gateway and the backend Service", driver))
	}
	if limits := g.Spec.HTTP.Limits; driver == v1alpha1.TrafficIstio && limits != nil && limits.RequestsPerSecondPerPod > 0 {
		faults = append(faults, "spec.http.limits.requestsPerSecondPerPod is set, but Istio's routing API has no rate limits. Use concurrentRequestsPerPod")
	}
	if len(g.Spec.HTTP.ShedWhenCenterLost) > 0 && len(g.Spec.HTTP.Rules) > 11 { // Shedding takes one of an HTTPRoute's 16 rules.
		faults = append(faults, "a route with spec.http.shedWhenCenterLost can have at most 11 rules. Remove an entry from spec.http.rules")
	}
	for _, rule := range g.Spec.HTTP.Rules {
		for _, cluster := range rule.Clusters {
			if !slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return e.Cluster == cluster }) {
				faults = append(faults, fmt.Sprintf("spec.http.rules sends requests to cluster %q, which has no endpoint: add it to spec.endpoints", cluster))
			}
		}
	}
	return faults
}

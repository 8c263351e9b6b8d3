package datasettls

import (
	"net"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/dbtls"
)

// maxNames is the schema's limit for status.tls.names.
const maxNames = 256

// certificateNames returns the sorted names by which replicas and clients reach a Dataset. Every replica's certificate has all of
// them, so that a name stays valid after a failover. applications and services are those of the Dataset's namespace.
func certificateNames(d *v1alpha1.Dataset, applications []*v1alpha1.Application, services []*v1alpha1.GlobalService) []string {
	var names []string
	add := func(name string) {
		name = strings.ToLower(strings.TrimSuffix(name, "."))
		valid := net.ParseIP(name) != nil || len(validation.IsDNS1123Subdomain(strings.TrimPrefix(name, "*."))) == 0
		if valid && len(name) <= validation.DNS1123SubdomainMaxLength && len(names) < maxNames && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, m := range d.Spec.Members {
		add(dbtls.Host(m.Address))
		service := v1alpha1.StatefulSetOf(d.Name, m.Parameters)
		for _, suffix := range []string{"", "." + d.Namespace, "." + d.Namespace + ".svc", "." + d.Namespace + ".svc.cluster.local"} {
			add(service + suffix)
		}
	}
	if d.Spec.TLS != nil {
		for _, name := range d.Spec.TLS.DNSNames {
			add(name)
		}
	}
	var hosts []string
	for _, s := range services {
		if s.Spec.HTTP == nil && slices.ContainsFunc(applications, func(a *v1alpha1.Application) bool {
			return slices.Contains(a.Spec.Datasets, d.Name) && slices.Contains(a.Spec.Services, s.Name)
		}) {
			hosts = append(hosts, s.Spec.Host)
		}
	}
	for _, host := range slices.Sorted(slices.Values(hosts)) {
		add(host)
	}
	slices.Sort(names)
	return names
}

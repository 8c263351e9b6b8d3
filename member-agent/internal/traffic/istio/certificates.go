package istio

import (
	"cmp"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// checkCertificates requires a valid certificate for the host on each TLS port of clients. Istio reads the Secrets from
// the namespace of the gateway pods. Certificates from files or from an external SDS server are not checked.
func (d *Driver) checkCertificates(p *reconcile.Pass, g *gateway) (problem error) {
	var all []certificates.Secret
	byPort := map[int32][]certificates.Secret{}
	for _, s := range g.clients {
		for _, name := range append([]string{s.TLS.CredentialName}, s.TLS.CredentialNames...) {
			if name != "" && !s.plaintext() && !strings.Contains(name, "/") {
				key := certificates.Secret{Cluster: p.Cluster, Name: client.ObjectKey{Namespace: g.finder().ServiceNamespace(), Name: name}, IstioKeys: true}
				all, byPort[s.Port.Number] = append(all, key), append(byPort[s.Port.Number], key)
			}
		}
	}
	d.certificates.Subscribe(p.Key, all, func() { p.Requeue(0) })
	for _, port := range g.clientPorts() {
		problem = cmp.Or(problem, d.certificates.CheckAny(byPort[port], httproute.Host(p.Service)))
	}
	return problem
}

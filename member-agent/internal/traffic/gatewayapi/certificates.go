package gatewayapi

import (
	"cmp"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"tripod.dev/tripod/member-agent/internal/traffic/certificates"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	// peerServerName is the DNS name in the peer certificate of every gateway. It is never resolved.
	peerServerName = "peer.tripod.internal"
	peerSecretName = "tripod-peer-tls"
)

func (u *update) secret(ref gatewayv1.SecretObjectReference) certificates.Secret {
	namespace := cmp.Or(string(ptr.Deref(ref.Namespace, "")), u.gateway.Namespace)
	return certificates.Secret{Cluster: u.Cluster, Name: client.ObjectKey{Namespace: namespace, Name: string(ref.Name)}}
}

// peerSecret holds the certificate that the gateway presents to other gateways.
func (u *update) peerSecret() certificates.Secret {
	ref := u.gateway.clientCertificate()
	if u.gateway.traefik || ref == nil {
		ref = &gatewayv1.SecretObjectReference{Name: peerSecretName}
	}
	key := u.secret(*ref)
	key.PeerName = peerServerName
	return key
}

// checkCertificates subscribes the route to its certificates, and checks them. A route in one cluster needs no peer certificate.
func (u *update) checkCertificates(listeners []listener) (problem error) {
	var keys []certificates.Secret
	for _, l := range listeners {
		keys = append(keys, u.listenerSecrets(l)...)
	}
	forwards := len(u.Service.RoutedClusters()) > 1
	if forwards {
		keys = append(keys, u.peerSecret())
	}
	u.driver.certificates.Subscribe(u.Key, keys, u.requeue())
	if forwards {
		_, problem = u.driver.certificates.Valid(u.peerSecret())
		if !u.gateway.traefik && u.gateway.clientCertificate() == nil {
			problem = reconcile.Failed("CertificateMissing",
				"Gateway %s has no client certificate to authenticate to the gateways of other clusters. Set its spec.tls.backend.clientCertificateRef",
				u.gateway)
		}
	}
	for _, l := range listeners {
		problem = reconcile.MostSevere(problem, u.driver.certificates.CheckAny(u.listenerSecrets(l), httproute.Host(u.Service)))
	}
	return problem
}

func (u *update) listenerSecrets(l listener) (secrets []certificates.Secret) {
	for _, ref := range ptr.Deref(l.TLS, gatewayv1.ListenerTLSConfig{}).CertificateRefs {
		secrets = append(secrets, u.secret(ref))
	}
	return secrets
}

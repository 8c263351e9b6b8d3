package istio

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/routing/reconcile"
)

// Secrets are polled, because a watch would not notice that a certificate expires.
const secretInterval = 5 * time.Second

type secretKey struct {
	cluster *reconcile.Cluster
	name    client.ObjectKey
}

// certificate is the state of a server's Secret. The zero value means that it has not been read yet.
type certificate struct {
	missing bool
	// invalid says why the certificate cannot be used. Otherwise, der is the certificate.
	invalid, der string
}

func readCertificate(key secretKey) func(context.Context) certificate {
	var last certificate
	return func(ctx context.Context) certificate {
		ctx, cancel := context.WithTimeout(ctx, secretInterval)
		defer cancel()
		secret := &corev1.Secret{}
		if err := key.cluster.Client.Get(ctx, key.name, secret); err == nil {
			last = parseCertificate(secret.Data)
		} else if apierrors.IsNotFound(err) {
			last = certificate{missing: true}
		}
		return last
	}
}

// parseCertificate accepts both of Istio's formats, in Istio's order of preference.
func parseCertificate(data map[string][]byte) certificate {
	chain, key := data["cert"], data["key"]
	if len(chain) == 0 || len(key) == 0 {
		chain, key = data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey]
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return certificate{invalid: err.Error()}
	}
	if from, until := pair.Leaf.NotBefore, pair.Leaf.NotAfter; time.Now().Before(from) || time.Now().After(until) {
		return certificate{invalid: fmt.Sprintf("it is valid only from %s to %s", from.Format(time.RFC3339), until.Format(time.RFC3339))}
	}
	return certificate{der: string(pair.Leaf.Raw)}
}

func (c certificate) check(secret client.ObjectKey, host string) error {
	switch leaf, err := x509.ParseCertificate([]byte(c.der)); {
	case c == certificate{}:
		return reconcile.Pending("ReadingCertificate", "the agent has not been able to read Secret %s yet", secret)
	case c.missing:
		return reconcile.Failed("CertificateMissing", "Secret %s with the gateway's certificate does not exist: create it, or correct tls.credentialName", secret)
	case err != nil:
		return reconcile.Failed("CertificateInvalid", "the certificate in Secret %s cannot be used: %s. Issue a new certificate", secret, c.invalid)
	case leaf.VerifyHostname(host) != nil:
		return reconcile.Failed("CertificateInvalid", "the certificate in Secret %s is not valid for %s: add that name to it", secret, host)
	}
	return nil
}

// checkCertificates requires a valid certificate for the host on each TLS port of clients. Istio reads the Secrets from
// the namespace of the gateway pods. Certificates from files or from an external SDS server are not checked.
func (d *Driver) checkCertificates(p *reconcile.Pass, g *gateway) (problem error) {
	var all []secretKey
	byPort := map[int32][]secretKey{}
	for _, s := range g.clients {
		for _, name := range append([]string{s.TLS.CredentialName}, s.TLS.CredentialNames...) {
			if name != "" && !s.plaintext() && !strings.Contains(name, "/") {
				key := secretKey{p.Cluster, client.ObjectKey{Namespace: g.serviceKey().Namespace, Name: name}}
				all, byPort[s.Port.Number] = append(all, key), append(byPort[s.Port.Number], key)
			}
		}
	}
	d.certificates.Subscribe(p.Key, all, func() { p.Requeue(0) })
	for _, port := range g.clientPorts() {
		var results []error
		for _, key := range byPort[port] {
			results = append(results, d.certificates.Get(key).check(key.name, hostOf(p.Service)))
		}
		if !slices.Contains(results, nil) {
			problem = cmp.Or(problem, cmp.Or(results...))
		}
	}
	return problem
}

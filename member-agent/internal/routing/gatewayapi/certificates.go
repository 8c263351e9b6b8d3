package gatewayapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/routing/reconcile"
)

const (
	// peerServerName is the DNS name in the peer certificate of every gateway. It is never resolved.
	peerServerName = "peer.tripod.internal"
	peerSecretName = "tripod-peer-tls"
	caKey          = "ca.crt"
	// Secrets are polled, because a watch would not notice that a certificate expires.
	secretInterval = 5 * time.Second
)

type secretKey struct {
	cluster *reconcile.Cluster
	name    client.ObjectKey
	// peer also requires a CA that verifies the certificate for both ends of a connection.
	peer bool
}

// certificate is an immutable state of a TLS Secret.
type certificate struct {
	resourceVersion string
	pair            tls.Certificate
	ca              []byte
	roots           *x509.CertPool
	problem         error
}

// readCertificate returns a check whose result changes only when the Secret or its validity does.
func readCertificate(key secretKey) func(context.Context) *certificate {
	var last *certificate
	return func(ctx context.Context) *certificate {
		ctx, cancel := context.WithTimeout(ctx, secretInterval)
		defer cancel()
		secret, next := &corev1.Secret{}, &certificate{}
		switch err := key.cluster.Client.Get(ctx, key.name, secret); {
		case apierrors.IsNotFound(err):
			next.problem = reconcile.Failed("CertificateMissing",
				"Secret %s with the gateway's certificate does not exist: create it, as docs/gateway-api.md describes", key.name)
		case err != nil:
			return last
		default:
			if err := next.load(secret, key.peer); err != nil {
				next.problem = reconcile.Failed("CertificateInvalid", "the certificate in Secret %s cannot be used: %v. Issue a new certificate", key.name, err)
			}
		}
		if last == nil || last.resourceVersion != next.resourceVersion || (last.problem == nil) != (next.problem == nil) {
			last = next
		}
		return last
	}
}

func (c *certificate) load(secret *corev1.Secret, peer bool) (err error) {
	c.resourceVersion, c.ca, c.roots = secret.ResourceVersion, secret.Data[caKey], x509.NewCertPool()
	hasCA := c.roots.AppendCertsFromPEM(c.ca)
	switch c.pair, err = tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey]); {
	case err != nil:
		return err
	case time.Now().After(c.pair.Leaf.NotAfter):
		return fmt.Errorf("it expired at %s", c.pair.Leaf.NotAfter.Format(time.RFC3339))
	case time.Now().Before(c.pair.Leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s", c.pair.Leaf.NotBefore.Format(time.RFC3339))
	case !peer:
		c.pair.PrivateKey = nil
		return nil
	case !hasCA:
		return errors.New("the Secret has no CA certificate in ca.crt")
	}
	options := x509.VerifyOptions{DNSName: peerServerName, Roots: c.roots, Intermediates: x509.NewCertPool()}
	options.Intermediates.AppendCertsFromPEM(secret.Data[corev1.TLSCertKey])
	if _, err := c.pair.Leaf.Verify(options); err != nil {
		return err
	}
	options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if _, err := c.pair.Leaf.Verify(options); err != nil {
		return fmt.Errorf("it needs the extended key usage clientAuth: %w", err)
	}
	return nil
}

func (u *update) secret(ref reference) secretKey {
	return secretKey{cluster: u.Cluster, name: client.ObjectKey{Namespace: cmp.Or(ref.Namespace, u.gateway.Metadata.Namespace), Name: ref.Name}}
}

// peerSecret holds the certificate that the gateway presents to other gateways.
func (u *update) peerSecret() secretKey {
	ref := u.gateway.Spec.TLS.Backend.ClientCertificateRef
	if u.gateway.traefik || ref.Name == "" {
		ref = reference{Name: peerSecretName}
	}
	key := u.secret(ref)
	key.peer = true
	return key
}

func (d *Driver) validCertificate(key secretKey) (*certificate, error) {
	c := d.certificates.Get(key)
	if c == nil {
		return nil, reconcile.Pending("ReadingCertificate", "the agent has not been able to read Secret %s yet", key.name)
	}
	return c, c.problem
}

// checkCertificates subscribes the route to its certificates, and checks them. A route in one cluster needs no peer certificate.
func (u *update) checkCertificates(listeners []listener) (problem error) {
	var keys []secretKey
	for _, l := range listeners {
		for _, ref := range l.TLS.CertificateRefs {
			keys = append(keys, u.secret(ref))
		}
	}
	forwards := len(u.Service.RoutedClusters()) > 1
	if forwards {
		keys = append(keys, u.peerSecret())
	}
	u.driver.certificates.Subscribe(u.Key, keys, u.requeue())
	if forwards {
		_, problem = u.driver.validCertificate(u.peerSecret())
		if !u.gateway.traefik && u.gateway.Spec.TLS.Backend.ClientCertificateRef.Name == "" {
			problem = reconcile.Failed("CertificateMissing",
				"Gateway %s has no client certificate for other gateways: set its spec.tls.backend.clientCertificateRef", u.gateway)
		}
	}
	for _, l := range listeners {
		problem = reconcile.MostSevere(problem, u.checkListenerCertificate(l))
	}
	return problem
}

// checkListenerCertificate requires one of a listener's certificates to be valid for the host.
func (u *update) checkListenerCertificate(l listener) error {
	var problems []error
	for _, ref := range l.TLS.CertificateRefs {
		c, err := u.driver.validCertificate(u.secret(ref))
		if c == nil {
			return err
		}
		if err == nil && c.pair.Leaf.VerifyHostname(hostOf(u.Service)) != nil {
			err = reconcile.Failed("CertificateInvalid", "the certificate in Secret %s of listener %s is not valid for %s: add that name to it",
				u.secret(ref).name, l.Name, hostOf(u.Service))
		}
		problems = append(problems, err)
	}
	if slices.Contains(problems, nil) {
		return nil
	}
	return cmp.Or(problems...)
}

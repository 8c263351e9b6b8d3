// Package certificates reads and validates the TLS Secrets of gateways.
package certificates

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/traffic/poll"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// CAKey is the key of the CA certificate in a Secret or a ConfigMap.
const CAKey = "ca.crt"

// Secrets are polled, because a watch would not notice that a certificate expires.
const pollInterval = 5 * time.Second

// Secret names a TLS Secret, and the rules by which it is read.
type Secret struct {
	Cluster *reconcile.Cluster
	Name    client.ObjectKey
	// PeerName, if set, requires a CA that verifies the certificate for that name at both ends of a connection.
	PeerName string
	// IstioKeys prefers the keys cert and key to tls.crt and tls.key, as Istio does.
	IstioKeys bool
}

// Certificate is an immutable state of a Secret.
type Certificate struct {
	// Pair has its private key only if Secret.PeerName is set.
	Pair  tls.Certificate
	CA    []byte
	Roots *x509.CertPool

	secret          client.ObjectKey
	resourceVersion string
	problem         error
}

// Poller polls each Secret once for all its subscribers. It is safe for concurrent use.
type Poller struct {
	*poll.Group[Secret, *Certificate]
}

// NewPoller returns a Poller, whose Run the caller must call. remedy tells the user what to do about a missing Secret.
func NewPoller(remedy string) Poller {
	return Poller{poll.New(pollInterval, func(s Secret) func(context.Context) *Certificate { return s.newCheck(remedy) })}
}

// Valid returns a *reconcile.Problem unless the Secret has been read and its certificate is usable.
func (p Poller) Valid(s Secret) (*Certificate, error) {
	c := p.Get(s)
	if c == nil {
		return nil, reconcile.Pending("ReadingCertificate", "the agent has not been able to read the gateway's TLS certificate from Secret %s yet", s.Name)
	}
	return c, c.problem
}

// CheckAny requires one of the Secrets, if there are any, to be valid for host. It reports no failure before all have been read.
func (p Poller) CheckAny(secrets []Secret, host string) error {
	var unread, failed error
	for _, s := range secrets {
		c, err := p.Valid(s)
		if c == nil {
			unread = cmp.Or(unread, err)
			continue
		}
		if err = c.Check(host); err == nil {
			return nil
		}
		failed = cmp.Or(failed, err)
	}
	return cmp.Or(unread, failed)
}

// newCheck returns a check whose result changes only when the Secret or its validity does.
func (s Secret) newCheck(remedy string) func(context.Context) *Certificate {
	var last *Certificate
	return func(ctx context.Context) *Certificate {
		ctx, cancel := context.WithTimeout(ctx, pollInterval)
		defer cancel()
		stored, next := &corev1.Secret{}, &Certificate{}
		switch err := s.Cluster.Client.Get(ctx, s.Name, stored); {
		case apierrors.IsNotFound(err):
			next.problem = reconcile.Failed("CertificateMissing", "Secret %s with the gateway's certificate does not exist: %s", s.Name, remedy)
		case err != nil:
			return last
		default:
			next = s.Parse(stored.Data)
			next.resourceVersion = stored.ResourceVersion
		}
		if last == nil || last.resourceVersion != next.resourceVersion || (last.problem == nil) != (next.problem == nil) {
			last = next
		}
		return last
	}
}

// Parse validates the Secret's data at the current time. Check reports the result.
func (s Secret) Parse(data map[string][]byte) *Certificate {
	chain, key := data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey]
	if s.IstioKeys && len(data["cert"]) > 0 && len(data["key"]) > 0 {
		chain, key = data["cert"], data["key"]
	}
	c := &Certificate{secret: s.Name, CA: data[CAKey], Roots: x509.NewCertPool()}
	if err := c.load(chain, key, s.PeerName); err != nil {
		c.problem = reconcile.Failed("CertificateInvalid", "the certificate in Secret %s cannot be used (%v). Issue a new certificate", s.Name, err)
	}
	return c
}

// Check returns a *reconcile.Problem unless the certificate is usable and covers host.
func (c *Certificate) Check(host string) error {
	if c.problem == nil && c.Pair.Leaf.VerifyHostname(host) != nil {
		return reconcile.Failed("CertificateInvalid", "the gateway's certificate in Secret %s is not valid for %s. Reissue the certificate with that DNS name",
			c.secret, host)
	}
	return c.problem
}

func (c *Certificate) load(chain, key []byte, peerName string) (err error) {
	if c.Pair, err = tls.X509KeyPair(chain, key); peerName == "" {
		c.Pair.PrivateKey = nil
	}
	switch {
	case err != nil:
		return err
	case time.Now().After(c.Pair.Leaf.NotAfter):
		return fmt.Errorf("it expired at %s", c.Pair.Leaf.NotAfter.Format(time.RFC3339))
	case time.Now().Before(c.Pair.Leaf.NotBefore):
		return fmt.Errorf("it is not valid before %s", c.Pair.Leaf.NotBefore.Format(time.RFC3339))
	case peerName == "":
		return nil
	case !c.Roots.AppendCertsFromPEM(c.CA):
		return errors.New("the Secret has no CA certificate in ca.crt")
	}
	options := x509.VerifyOptions{DNSName: peerName, Roots: c.Roots, Intermediates: x509.NewCertPool()}
	options.Intermediates.AppendCertsFromPEM(chain)
	if _, err := c.Pair.Leaf.Verify(options); err != nil {
		return err
	}
	options.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if _, err := c.Pair.Leaf.Verify(options); err != nil {
		return fmt.Errorf("it needs the extended key usage clientAuth: %w", err)
	}
	return nil
}

package effector

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// GuardSecret is the name of the Secret that a database's pod mounts for its
// guard, in the dataset's namespace.
func GuardSecret(dataset string) string { return v1alpha1.GuardSecretPrefix + dataset }

const (
	// certificateCheckInterval is how often a valid certificate is checked again.
	certificateCheckInterval = time.Minute
	// maxCertificateChecks limits concurrent checks. If a thousand were due together, each would time out waiting
	// for the API server.
	maxCertificateChecks = 8
)

// certifier gives each guard its certificate.
type certifier struct{ *Effector }

// certify keeps the guard's Secret current, in this tick or a later one. The pod waits until the Secret
// exists, and the guard rereads it at each dial.
func (e certifier) certify(ctx context.Context, s *replica) error {
	now := time.Now()
	s.mu.Lock()
	good := now.Sub(s.certified) < certificateCheckInterval
	s.mu.Unlock()
	if good || e.Caretaker() {
		return nil
	}
	defer e.certifying.Add(-1)
	if e.certifying.Add(1) > maxCertificateChecks {
		return nil
	}
	return e.refresh(ctx, s, now)
}

// refresh checks the guard's Secret, and fills it.
func (e certifier) refresh(ctx context.Context, s *replica, now time.Time) (err error) {
	behind := ""
	defer func() {
		if err != nil {
			behind = fmt.Sprintf("the database pod of dataset %s is waiting for a certificate update: %v", s.key, err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.whyCAsStale = behind
	}()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	identity := guard.Identity{Cluster: e.cfg.Cluster, Namespace: s.key.namespace, Dataset: s.key.name}
	name := GuardSecret(s.key.name)
	data, err := e.cfg.Secrets.Secret(ctx, s.key.namespace, name)
	if err != nil {
		return err
	}
	good := usable(data, identity, e.cfg.Identity.Authority(), now)
	outdated, due := false, false
	if good {
		outdated, due = e.cfg.Identity.Outdated(leafOf(data))
	}
	hubs := e.hubs()
	switch authority := e.cfg.Identity.AuthorityPEM(); {
	case !good || due:
		if err := e.issue(ctx, identity, name, hubs); err != nil {
			return err
		}
	case !bytes.Equal(data["ca.crt"], authority):
		data = maps.Clone(data)
		data["ca.crt"] = authority
		if len(hubs) > 0 {
			data[guard.HubsFile] = hubs
		}
		if err := e.put(ctx, identity, name, data); err != nil {
			return err
		}
		behind = fmt.Sprintf("the database pod of dataset %s has not received the new CA yet", s.key)
	case len(hubs) > 0 && !bytes.Equal(hubs, data[guard.HubsFile]):
		data = maps.Clone(data)
		data[guard.HubsFile] = hubs
		if err := e.put(ctx, identity, name, data); err != nil {
			return err
		}
	}
	if outdated && !due && behind == "" {
		behind = fmt.Sprintf("the database pod of dataset %s still has a certificate from the old CA", s.key)
	}
	s.mu.Lock()
	s.certified = now
	s.mu.Unlock()
	return nil
}

// hubs returns the addresses at which a guard finds the hub if no agent answers.
func (e certifier) hubs() []byte {
	members := slices.Clone(e.cfg.Hubs())
	slices.Sort(members)
	return []byte(strings.Join(members, "\n"))
}

func (e certifier) issue(ctx context.Context, identity guard.Identity, name string, hubs []byte) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{CommonName: identity.CommonName(), Organization: []string{guard.GuardsOrganization}},
	}, key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	certificate, authority, err := e.cfg.Certificates.GuardCertificate(ctx, identity.Namespace, identity.Dataset,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request}))
	if err != nil {
		return err
	}
	return e.put(ctx, identity, name, map[string][]byte{
		"tls.crt": certificate, "tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), "ca.crt": authority,
		guard.HubsFile: hubs,
	})
}

func (e certifier) put(ctx context.Context, identity guard.Identity, name string, data map[string][]byte) error {
	return e.cfg.Secrets.PutSecret(ctx, identity.Namespace, name, data)
}

// GuardsBehind describes the guards that do not trust all of the hub's CAs yet, or whose certificate is
// not from the issuing CA.
func (e *Effector) GuardsBehind() (list []string) {
	e.mu.Lock()
	replicas := slices.Collect(maps.Values(e.replicas))
	e.mu.Unlock()
	for _, s := range replicas {
		s.mu.Lock()
		if s.whyCAsStale != "" {
			list = append(list, s.whyCAsStale)
		}
		s.mu.Unlock()
	}
	slices.Sort(list)
	return list
}

// leafOf returns the guard's certificate, or nil.
func leafOf(data map[string][]byte) *x509.Certificate {
	block, _ := pem.Decode(data["tls.crt"])
	if block == nil {
		return nil
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	return leaf
}

// usable is false for a certificate that is missing, has another subject or CA, or is in the last third of
// its lifetime.
func usable(data map[string][]byte, want guard.Identity, roots *x509.CertPool, now time.Time) bool {
	leaf := leafOf(data)
	if leaf == nil || len(data["tls.key"]) == 0 || len(data["ca.crt"]) == 0 {
		return false
	}
	_, rest := pem.Decode(data["tls.crt"])
	chain := []*x509.Certificate{leaf}
	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			chain = append(chain, c)
		}
	}
	id, err := guard.ParseIdentity(leaf)
	lifetime := leaf.NotAfter.Sub(leaf.NotBefore)
	return err == nil && id == want && now.Before(leaf.NotAfter.Add(-lifetime/3)) && verifyChain(chain, roots) == nil
}

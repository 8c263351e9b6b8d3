package effector

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/dbtls"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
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
	// firstCATimeout is how long a new database pod waits for the hub to create its Dataset's CA.
	firstCATimeout = 15 * time.Second
)

// certifier gives each guard its certificate.
type certifier struct{ *Effector }

// certify keeps the guard's Secret current, in this tick or a later one. The pod waits until the Secret
// exists, and the guard rereads it at each dial.
func (e certifier) certify(ctx context.Context, s *replica, role *agentv1.RoleGrant) error {
	now := time.Now()
	s.mu.Lock()
	good := now.Sub(s.certified) < certificateCheckInterval && s.certifiedFor == tlsRequirements(role)
	s.mu.Unlock()
	if good || e.Caretaker() {
		return nil
	}
	defer e.certifying.Add(-1)
	if e.certifying.Add(1) > maxCertificateChecks {
		return nil
	}
	return e.refresh(ctx, s, role, now)
}

// tlsRequirements changes whenever a grant requires another dbtls.Material.
func tlsRequirements(role *agentv1.RoleGrant) string {
	return role.GetTls().GetPhase() + " " + role.GetTls().GetRevision() + " " + role.GetAddress()
}

// refresh checks the guard's Secret, and fills it. If only the database's certificate fails, it writes the rest and retries
// after certificateCheckInterval, so that a hub that does not sign delays the replica's other work only rarely.
func (e certifier) refresh(ctx context.Context, s *replica, role *agentv1.RoleGrant, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	stored, err := e.cfg.Secrets.Secret(ctx, s.key.namespace, GuardSecret(s.key.name))
	if err != nil {
		return s.recordCertification("", err)
	}
	if stored == nil && role.GetTls() != nil && role.GetTls().GetRevision() == "" && s.awaitsCA(now) {
		return nil
	}
	data := map[string][]byte{}
	maps.Copy(data, stored)
	behind, err := e.updateGuardFiles(ctx, s, data, now)
	if err != nil {
		return s.recordCertification("", err)
	}
	material, materialErr := e.databaseMaterial(ctx, s, role, stored[dbtls.MaterialKey], now)
	if material != nil {
		data[dbtls.MaterialKey] = material
	}
	if !maps.EqualFunc(data, stored, bytes.Equal) {
		if err := e.cfg.Secrets.PutSecret(ctx, s.key.namespace, GuardSecret(s.key.name), data); err != nil {
			return s.recordCertification("", err)
		}
	}
	s.guardRequest.forgetIfSigned()
	s.databaseRequest.forgetIfSigned()
	if stored != nil && e.cfg.Pods != nil && !bytes.Equal(data[dbtls.MaterialKey], stored[dbtls.MaterialKey]) {
		_ = e.cfg.Pods.Remount(ctx, statefulSet(role)) // without it, the kubelet updates the mount within about a minute
	}
	s.mu.Lock()
	s.certified, s.certifiedFor = now, tlsRequirements(role)
	s.mu.Unlock()
	return errors.Join(s.recordCertification(behind, nil), materialErr)
}

func (e certifier) guardIdentity(s *replica) guard.Identity {
	return guard.Identity{Cluster: e.cfg.Cluster, Namespace: s.key.namespace, Dataset: s.key.name}
}

// awaitsCA delays a new pod for up to firstCATimeout, so that the replica's first clone already verifies its source.
func (s *replica) awaitsCA(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.awaitsCASince.IsZero() {
		s.awaitsCASince = now
	}
	return now.Sub(s.awaitsCASince) < firstCATimeout
}

// recordCertification records why the guard does not follow the hub's CAs yet, and returns err.
func (s *replica) recordCertification(behind string, err error) error {
	if err != nil {
		behind = fmt.Sprintf("the database pod of dataset %s is waiting for a certificate update: %v", s.key, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.whyCAsStale = behind
	return err
}

// updateGuardFiles updates the guard's own credentials in data. behind says why the guard does not follow the hub's CAs yet.
func (e certifier) updateGuardFiles(ctx context.Context, s *replica, data map[string][]byte, now time.Time) (behind string, err error) {
	identity := e.guardIdentity(s)
	good := usable(data, identity, e.cfg.Identity.Authority(), now)
	outdated, due := false, false
	if good {
		outdated, due = e.cfg.Identity.Outdated(leafOf(data))
	}
	if hubs := e.hubs(); len(hubs) > 0 || !good {
		data[guard.HubsFile] = hubs
	}
	switch authority := e.cfg.Identity.AuthorityPEM(); {
	case !good || due:
		data["tls.key"], err = s.guardRequest.submit(identity, string(authority)+string(data["tls.crt"]), func(request []byte) (err error) {
			data["tls.crt"], data["ca.crt"], err = e.cfg.Certificates.GuardCertificate(ctx, identity.Namespace, identity.Dataset, request)
			return err
		})
		return "", err
	case !bytes.Equal(data["ca.crt"], authority):
		data["ca.crt"] = authority
		return fmt.Sprintf("the database pod of dataset %s has not received the new CA yet", identity.Key()), nil
	case outdated:
		return fmt.Sprintf("the database pod of dataset %s still has a certificate from the old CA", identity.Key()), nil
	}
	return "", nil
}

// hubs returns the addresses at which a guard finds the hub if no agent answers.
func (e certifier) hubs() []byte {
	members := slices.Clone(e.cfg.Hubs())
	slices.Sort(members)
	return []byte(strings.Join(members, "\n"))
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

package effector

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/member-agent/drill"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// databaseSigningTimeout leaves time to store the guard's own certificate after the hub has failed to sign the database's.
const databaseSigningTimeout = 5 * time.Second

// errCAPending means that the hub has not created the Dataset's CA yet.
var errCAPending = errors.New("the hub has not created the CA of the dataset yet")

// DatabaseCertificateSource has the hub sign certificates of signer tripod.dev/database. Config.Certificates may implement it.
type DatabaseCertificateSource interface {
	// DatabaseCertificate posts a request in PEM with the subject of the dataset's guard. It returns the database's
	// certificate in PEM, followed by the CAs that the replica must trust.
	DatabaseCertificate(ctx context.Context, namespace, dataset string, request []byte) ([]byte, error)
}

// databaseMaterial returns the encoded dbtls.Material that a grant requires, given the stored one. The result is usable after an
// error too, so that the verification can be turned off while the hub signs nothing.
func (e certifier) databaseMaterial(ctx context.Context, s *replica, role *agentv1.RoleGrant, stored []byte, now time.Time) ([]byte, error) {
	var m dbtls.Material
	_ = json.Unmarshal(stored, &m) // missing or damaged material is replaced
	wanted := role.GetTls()
	var err error
	switch {
	case wanted == nil:
	case wanted.GetRevision() == "":
		err = errCAPending
	case m.Revision != wanted.GetRevision() || needsRenewal(m, now):
		err = e.renewMaterial(ctx, s, wanted, &m)
	}
	if m.Chain == "" {
		return nil, err
	}
	// A replica with outdated CAs must not begin to verify.
	if err == nil || m.Trust().Verifies() {
		m.Phase = wanted.GetPhase()
	}
	if err == nil {
		m.Host = dbtls.Host(role.GetAddress())
	}
	encoded, _ := json.Marshal(m) // plain strings
	return encoded, err
}

// needsRenewal is true after the first third of the certificate's lifetime.
func needsRenewal(m dbtls.Material, now time.Time) bool {
	chain, err := dbtls.Decode(m.Chain)
	return err != nil || now.After(chain[0].NotBefore.Add(chain[0].NotAfter.Sub(chain[0].NotBefore)/3))
}

// renewMaterial leaves m unchanged after an error.
func (e certifier) renewMaterial(ctx context.Context, s *replica, wanted *agentv1.DatasetTLS, m *dbtls.Material) error {
	source, can := e.cfg.Certificates.(DatabaseCertificateSource)
	if !can {
		return errors.New("the agent was started without a client for database certificates. This is a bug in Tripod; please report it")
	}
	ctx, cancel := context.WithTimeout(ctx, databaseSigningTimeout)
	defer cancel()
	var response []byte
	key, err := s.databaseRequest.submit(e.guardIdentity(s), wanted.GetRevision()+wanted.GetIssuer()+m.Chain, func(request []byte) (err error) {
		response, err = source.DatabaseCertificate(ctx, s.key.namespace, s.key.name, request)
		return err
	})
	if err != nil {
		return err
	}
	certificates, err := dbtls.Decode(string(response))
	if err != nil {
		return fmt.Errorf("cannot parse the database's certificate: %w", err)
	}
	leaf, bundle := certificates[0], certificates[1:]
	issuer := slices.IndexFunc(bundle, func(ca *x509.Certificate) bool { return leaf.CheckSignatureFrom(ca) == nil })
	if issuer < 0 {
		return errors.New("the hub returned the database's certificate without its CA")
	}
	// During a rotation the hub signs with a CA that the other replicas may not trust yet. The replica then takes only the CAs.
	if dbtls.IssuerID(leaf) == wanted.GetIssuer() || m.Chain == "" {
		m.Chain, m.Key = dbtls.Encode(leaf, bundle[issuer]), string(key)
	}
	m.Revision, m.CABundle = wanted.GetRevision(), dbtls.Encode(bundle...)
	return nil
}

// drillMaterial returns the standby's material, or nil. Only a drill that serves the application gets the certificate and its key.
func (e *Effector) drillMaterial(ctx context.Context, o drill.Order) ([]byte, error) {
	secret, err := e.cfg.Secrets.Secret(ctx, o.Namespace, GuardSecret(o.Dataset))
	if err != nil || secret[dbtls.MaterialKey] == nil {
		return nil, err
	}
	var m dbtls.Material
	if err := json.Unmarshal(secret[dbtls.MaterialKey], &m); err != nil {
		return nil, fmt.Errorf("cannot read the standby's certificates in Secret %s/%s: %w", o.Namespace, GuardSecret(o.Dataset), err)
	}
	if m.Host = cmp.Or(m.Host, o.StatefulSet); o.Application == nil {
		m.Chain, m.Key = "", ""
	}
	return json.Marshal(m)
}

// peerVerificationCheck warns in the preflight if a replica that must present a trusted certificate has a problem with it.
func peerVerificationCheck(c *agentv1.ServerCertificate) []driver.Check {
	if c.GetPhase() != dbtls.PhaseVerifying || c.GetProblem() == "" {
		return nil
	}
	return []driver.Check{{Name: "PeerVerification", Problem: c.GetProblem(), Advisory: true}}
}

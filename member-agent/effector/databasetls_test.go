package effector

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"testing"
	"time"

	"tripod.dev/tripod/internal/dbtls"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// databaseSigner is an office that also signs the database's certificates, at the time now.
type databaseSigner struct {
	*office
	ca   *dbtls.CA
	now  time.Time
	down error
}

func (s *databaseSigner) DatabaseCertificate(_ context.Context, _, _ string, request []byte) ([]byte, error) {
	block, _ := pem.Decode(request)
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err := errors.Join(err, s.down); err != nil {
		return nil, err
	}
	certificate, err := s.ca.Issue("north-1", []string{"192.0.2.1"}, csr.PublicKey, s.now)
	return append(certificate, dbtls.Encode(s.ca.Certificate)...), err
}

func newDatabaseSigner(t *testing.T) (*databaseSigner, certifier, *agentv1.RoleGrant) {
	s := &databaseSigner{office: newOffice(t), now: time.Now()}
	certificate, key, err := dbtls.NewCA("pay/ledger", s.now)
	if err == nil {
		s.ca, err = dbtls.ParseCA(certificate, key)
	}
	if err != nil {
		t.Fatal(err)
	}
	e := &Effector{cfg: Config{Cluster: "north-1", Identity: s, Certificates: s, Secrets: s}.withDefaults()}
	return s, certifier{e}, &agentv1.RoleGrant{Address: "192.0.2.1:5432", Tls: &agentv1.DatasetTLS{Phase: dbtls.PhaseVerifying, Revision: "1", Issuer: s.ca.ID()}}
}

// Invariant I9: whenever a hub outage begins, the certificate lasts for another seven months.
func TestTheDatabasesCertificateOutlastsALongHubOutage(t *testing.T) {
	s, e, role := newDatabaseSigner(t)
	var stored []byte
	certificates := map[string]bool{}
	for range 2 * 365 {
		s.now = s.now.Add(24 * time.Hour)
		var m dbtls.Material
		var err error
		stored, err = e.databaseMaterial(t.Context(), &replica{}, role, stored, s.now)
		if err := errors.Join(err, json.Unmarshal(stored, &m)); err != nil {
			t.Fatal(err)
		}
		chain, err := dbtls.Decode(m.Chain)
		if err != nil || m.Trust().Verify(chain, m.Host, s.now.AddDate(0, 7, 0)) != nil {
			t.Fatalf("the certificate of %v is not valid seven months later (%v)", s.now, err)
		}
		certificates[m.Chain] = true
	}
	if len(certificates) > 7 {
		t.Errorf("%d certificates were issued in two years", len(certificates))
	}
}

func TestAHubThatDoesNotSignStopsNeitherThePodNorTheEndOfVerification(t *testing.T) {
	s, e, role := newDatabaseSigner(t)
	r := &replica{key: key{"pay", "ledger"}}
	material := func(now time.Time) (m dbtls.Material) {
		_ = e.refresh(t.Context(), r, role, now)
		_ = json.Unmarshal(s.secret[dbtls.MaterialKey], &m)
		return m
	}
	role.Tls.Revision = ""
	if material(s.now); s.secret != nil {
		t.Fatal("the pod does not wait for the Dataset's CA")
	}
	if material(s.now.Add(firstCATimeout)); s.secret["tls.crt"] == nil {
		t.Fatal("the pod waits for the Dataset's CA without a limit")
	}
	role.Tls.Revision = "1"
	first := material(s.now)
	s.down, role.Tls.Revision = errors.New("no leader"), "2"
	if m := material(s.now); m != first || !m.Trust().Verifies() {
		t.Errorf("after a failed request, the phase is %q and the revision %q", m.Phase, m.Revision)
	}
	role.Tls.Phase = "Serving"
	if m := material(s.now); m.Trust().Verifies() || m.Chain != first.Chain {
		t.Error("the verification does not end, or the certificate is lost")
	}
	role.Tls.Phase = dbtls.PhaseVerifying
	if material(s.now).Trust().Verifies() {
		t.Error("the replica begins to verify with outdated CAs")
	}
}

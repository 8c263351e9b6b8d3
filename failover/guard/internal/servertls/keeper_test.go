package servertls

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/internal/dbtls"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/authority"
)

const host = "192.0.2.1"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newMaterial returns what an agent delivers for a new CA.
func newMaterial(t *testing.T, phase string) dbtls.Material {
	t.Helper()
	caCertificate, caKey, err := dbtls.NewCA("pay/ledger", time.Now())
	must(t, err)
	ca, err := dbtls.ParseCA(caCertificate, caKey)
	must(t, err)
	key, keyPEM, err := dbtls.NewKey()
	must(t, err)
	leaf, err := ca.Issue("north-1", []string{host}, key.Public(), time.Now())
	must(t, err)
	return dbtls.Material{Phase: phase, Revision: "1", CABundle: string(caCertificate), Host: host, Chain: string(leaf), Key: string(keyPEM)}
}

func customPair(t *testing.T, ca *authority.Authority, address string, validity time.Duration) *pair {
	t.Helper()
	key, keyPEM, err := dbtls.NewKey()
	must(t, err)
	der, err := ca.Sign(&x509.Certificate{IPAddresses: []net.IP{net.ParseIP(address)}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(validity)},
		key.Public())
	must(t, err)
	return parsePair(append([]byte(dbtls.Encode(&x509.Certificate{Raw: der})), keyPEM...))
}

func TestWhichCertificateIsPresented(t *testing.T) {
	bank, stranger := authority.New(t, "bank"), authority.New(t, "stranger")
	material := newMaterial(t, "")
	material.CABundle += string(bank.PEM())
	issued, good, renewed := parsePair([]byte(material.Chain+material.Key)), customPair(t, bank, host, time.Hour), customPair(t, bank, host, time.Hour)
	expired, misnamed, foreign := customPair(t, bank, host, -time.Minute), customPair(t, bank, "192.0.2.2", time.Hour), customPair(t, stranger, host, time.Hour)
	damaged := errors.New("damaged")
	for name, c := range map[string]struct {
		phase               string
		custom, inUse, want *pair
		customError         error
		trusted, problem    bool
	}{
		"the issued one replaces a self-signed one":             {phase: "Serving", inUse: foreign, want: issued, trusted: true},
		"the user's comes first":                                {phase: "Verifying", custom: good, inUse: issued, want: good, trusted: true},
		"the user's is renewed":                                 {phase: "Verifying", custom: renewed, inUse: good, want: renewed, trusted: true},
		"an untrusted one is presented while nobody verifies":   {phase: "Serving", custom: foreign, inUse: issued, want: foreign, problem: true},
		"an untrusted one is presented in a new Dataset":        {phase: "Initializing", custom: foreign, want: foreign, problem: true},
		"an untrusted one does not replace the user's last one": {phase: "Verifying", custom: foreign, inUse: good, want: good, trusted: true, problem: true},
		"one for another address does not replace the issued":   {phase: "Verifying", custom: misnamed, inUse: issued, want: issued, trusted: true, problem: true},
		"the issued one replaces an expired one":                {phase: "Verifying", custom: expired, inUse: expired, want: issued, trusted: true, problem: true},
		"a damaged one does not replace the user's last one":    {phase: "Serving", customError: damaged, inUse: foreign, want: foreign, problem: true},
		"the issued one replaces one that is not mounted":       {phase: "Verifying", inUse: good, want: issued, trusted: true},
	} {
		material.Phase = c.phase
		s := selection{material: material, now: time.Now(), custom: c.custom, inUse: c.inUse, customError: c.customError}
		got, refusal := s.choose()
		report := s.describe(got, refusal)
		if !slices.Equal(got.text, c.want.text) || report.GetTrusted() != c.trusted || (report.GetProblem() != "") != c.problem {
			t.Errorf("%s: the right certificate was chosen: %t; the report is %v", name, slices.Equal(got.text, c.want.text), report)
		}
	}
}

func TestOnlyALoadedCertificateIsReportedAndLostMaterialChangesNothing(t *testing.T) {
	dir, material := t.TempDir(), newMaterial(t, dbtls.PhaseVerifying)
	cfg := Config{MaterialFile: filepath.Join(dir, "material"), ServedFile: filepath.Join(dir, "served"), CAFile: filepath.Join(dir, "ca"),
		WriteFile: func(path string, content []byte) error { return os.WriteFile(path, content, 0o600) }}
	encoded, err := json.Marshal(material)
	must(t, errors.Join(err, cfg.WriteFile(cfg.MaterialFile, encoded)))
	k := New(cfg)
	if err := k.Refresh(func() error { return errors.New("busy") }); err == nil {
		t.Error("a failed reload is not returned")
	}
	if report, _ := k.Report(); report.GetRevision() != "" {
		t.Errorf("before the database has loaded its certificate, the report is %v", report)
	}
	reloads := 0
	for range 2 {
		must(t, k.Refresh(func() error { reloads++; return nil }))
		must(t, cfg.WriteFile(cfg.MaterialFile, []byte("{")))
	}
	if report, peerCA := k.Report(); reloads != 1 || !report.GetTrusted() || peerCA != material.CABundle || !k.Trust().Verifies() {
		t.Errorf("after %d reloads, the report is %v with the CA %q", reloads, report, peerCA)
	}
	must(t, New(cfg).Install())
	if served, _ := os.ReadFile(cfg.ServedFile); string(served) != material.Chain+material.Key {
		t.Error("a guard that starts without material replaces the issued certificate")
	}
}

func TestRefreshNoticesNewMaterialAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		cfg := Config{MaterialFile: filepath.Join(dir, "material"), ServedFile: filepath.Join(dir, "served"), CAFile: filepath.Join(dir, "ca"),
			WriteFile: func(path string, content []byte) error { return os.WriteFile(path, content, 0o600) }}
		k := New(cfg)
		refresh := func() *agentv1.ServerCertificate {
			must(t, k.Refresh(func() error { return nil }))
			report, _ := k.Report()
			return report
		}
		for _, revision := range []string{"1", "2"} {
			material := newMaterial(t, dbtls.PhaseVerifying)
			material.Revision = revision
			encoded, err := json.Marshal(material)
			must(t, errors.Join(err, cfg.WriteFile(cfg.MaterialFile, encoded)))
			for range 3 {
				if report := refresh(); report.GetRevision() != revision || !report.GetTrusted() {
					t.Fatalf("with revision %s, the report is %v", revision, report)
				}
			}
		}
		<-time.After(time.Until(time.Unix(refresh().GetNotAfterUnix(), 0)) - time.Second)
		refresh()
		<-time.After(reverifyInterval)
		if report := refresh(); report.GetTrusted() {
			t.Errorf("after the expiry, the report is %v", report)
		}
	})
}

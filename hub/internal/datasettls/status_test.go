package datasettls

import (
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/test/authority"
)

// world is a Dataset with two replicas.
type world struct {
	t *testing.T
	d *v1alpha1.Dataset
	inputs
}

func newWorld(t *testing.T, phase v1alpha1.DatasetPhase, tls *v1alpha1.DatasetTLS) *world {
	w := &world{t: t, inputs: inputs{now: time.Now()}, d: &v1alpha1.Dataset{
		Spec:   v1alpha1.DatasetSpec{Driver: "postgresql", TLS: tls, Members: []v1alpha1.DatasetMember{{Cluster: "a"}, {Cluster: "b"}}},
		Status: v1alpha1.DatasetStatus{Phase: phase, Members: []v1alpha1.DatasetMemberStatus{{Cluster: "a"}, {Cluster: "b"}}},
	}}
	w.replaceCA()
	return w
}

func (w *world) replaceCA() {
	certificate, key, err := dbtls.NewCA("pay/ledger", w.now)
	if err == nil {
		w.ca, err = dbtls.ParseCA(certificate, key)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// apply makes replicas report the current status.
func (w *world) apply(members ...int) {
	for _, i := range members {
		w.d.Status.Members[i].Certificate = &v1alpha1.MemberCertificate{Phase: w.d.TLSPhase(), Revision: w.d.Status.TLS.Revision, Trust: v1alpha1.CertificateTrusted}
	}
}

// expect advances twice, because the controller sees its own write.
func (w *world) expect(phase v1alpha1.TLSPhase, reason string, issuer *dbtls.CA, trusted int) {
	w.t.Helper()
	advance(w.d, w.inputs)
	advance(w.d, w.inputs)
	status, c := w.d.Status.TLS, meta.FindStatusCondition(w.d.Status.Conditions, v1alpha1.ConditionPeersVerified)
	bundle, _ := dbtls.Decode(status.CABundle)
	if status.Phase != phase || c.Reason != reason || (c.Status == metav1.ConditionTrue) != (reason == reasonVerified) ||
		status.Issuer != issuer.ID() || len(bundle) != trusted {
		w.t.Fatalf("got phase %s, reason %s, issuer %s and %d CAs; want %s, %s, %s and %d", status.Phase, c.Reason, status.Issuer, len(bundle),
			phase, reason, issuer.ID(), trusted)
	}
}

func verifiedWorld(t *testing.T) *world {
	w := newWorld(t, v1alpha1.DatasetSteady, nil)
	if phase := w.d.TLSPhase(); phase != "" {
		t.Fatalf("a Dataset of an earlier release has the phase %s", phase)
	}
	w.d.Spec.TLS = &v1alpha1.DatasetTLS{Verification: v1alpha1.PeerVerificationRequired}
	w.expect(v1alpha1.TLSServing, reasonDistributing, w.ca, 1)
	w.apply(0)
	w.expect(v1alpha1.TLSServing, reasonDistributing, w.ca, 1)
	w.apply(1)
	w.expect(v1alpha1.TLSVerifying, reasonDistributing, w.ca, 1)
	w.apply(0, 1)
	w.expect(v1alpha1.TLSVerifying, reasonVerified, w.ca, 1)
	return w
}

func TestOnlyTheSpecTurnsTheVerificationOff(t *testing.T) {
	w := verifiedWorld(t)
	w.d.Status.Members[1].Certificate, w.d.Status.Members[1].LastGuarded = nil, true
	w.expect(v1alpha1.TLSVerifying, reasonUpgradeRequired, w.ca, 1)
	w.apply(1)
	w.d.Spec.TLS.Verification = v1alpha1.PeerVerificationDisabled
	if phase := w.d.TLSPhase(); phase != v1alpha1.TLSServing {
		t.Errorf("without the controller, the replicas get the phase %s", phase)
	}
	w.expect(v1alpha1.TLSServing, reasonDisabled, w.ca, 1)
}

func TestANewDatasetVerifiesUnlessAReplicaCannot(t *testing.T) {
	for reason, member := range map[string]func(revision string) v1alpha1.DatasetMemberStatus{
		reasonUpgradeRequired: func(string) v1alpha1.DatasetMemberStatus {
			return v1alpha1.DatasetMemberStatus{Cluster: "a", LastGuarded: true}
		},
		reasonCertificateRejected: func(revision string) v1alpha1.DatasetMemberStatus {
			return v1alpha1.DatasetMemberStatus{Cluster: "a",
				Certificate: &v1alpha1.MemberCertificate{Revision: revision, Trust: v1alpha1.CertificateUntrusted, Problem: "untrusted"}}
		},
	} {
		w := newWorld(t, v1alpha1.DatasetForming, nil)
		w.expect(v1alpha1.TLSInitializing, reasonDistributing, w.ca, 1)
		w.apply(1)
		w.d.Status.Members[0] = member(w.d.Status.TLS.Revision)
		w.expect(v1alpha1.TLSServing, reason, w.ca, 1)
		w.apply(0)
		w.expect(v1alpha1.TLSVerifying, reasonDistributing, w.ca, 1)
	}
}

func TestANewCAIsTrustedBeforeItIssuesAndTheOldOneIsDroppedLast(t *testing.T) {
	w := verifiedWorld(t)
	old := w.ca
	w.replaceCA()
	w.expect(v1alpha1.TLSVerifying, reasonDistributing, old, 2)
	w.apply(0, 1)
	w.expect(v1alpha1.TLSVerifying, reasonVerified, old, 2)
	w.now, w.d.Status.Members[1].Certificate.Revision = w.now.Add(rotationDelay), "earlier"
	w.expect(v1alpha1.TLSVerifying, reasonDistributing, old, 2)
	w.apply(1)
	w.expect(v1alpha1.TLSVerifying, reasonDistributing, w.ca, 2)
	w.apply(0)
	w.expect(v1alpha1.TLSVerifying, reasonDistributing, w.ca, 2)
	w.apply(1)
	w.expect(v1alpha1.TLSVerifying, reasonDistributing, w.ca, 1)
}

func TestAnInvalidBundleKeepsThePreviousCAs(t *testing.T) {
	w := verifiedWorld(t)
	w.d.Spec.TLS.CABundle = string(authority.New(t, "bank").PEM())
	w.expect(v1alpha1.TLSVerifying, reasonDistributing, w.ca, 2)
	w.d.Spec.TLS.CABundle = strings.Replace(w.d.Spec.TLS.CABundle, "MII", "AAA", 1)
	w.expect(v1alpha1.TLSVerifying, reasonInvalidCABundle, w.ca, 2)
	w.d.Spec.TLS.CABundle = ""
	w.expect(v1alpha1.TLSVerifying, reasonVerified, w.ca, 1)
}

func TestCertificateNames(t *testing.T) {
	d := &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db"}, Spec: v1alpha1.DatasetSpec{
		TLS:     &v1alpha1.DatasetTLS{DNSNames: []string{"*.extra.test"}},
		Members: []v1alpha1.DatasetMember{{Address: "[2001:db8::1]:5432"}, {Address: "North.test:5432"}, {Address: "bäd:5432"}, {}}}}
	service := func(name string) *v1alpha1.GlobalService {
		return &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1alpha1.GlobalServiceSpec{Host: name + ".test"}}
	}
	got := certificateNames(d, []*v1alpha1.Application{
		{Spec: v1alpha1.ApplicationSpec{Datasets: []string{"db"}, Services: []string{"ledger"}}},
		{Spec: v1alpha1.ApplicationSpec{Datasets: []string{"other"}, Services: []string{"other"}}},
	}, []*v1alpha1.GlobalService{service("ledger"), service("other")})
	want := []string{"*.extra.test", "2001:db8::1", "db", "db.pay", "db.pay.svc", "db.pay.svc.cluster.local", "ledger.test", "north.test"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

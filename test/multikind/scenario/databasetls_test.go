package scenario

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/center/pki"
)

// S206: docs/database-tls.md.
func TestS206ReplicasAndClientsVerifyCertificates(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	f.follows(t, "database-tls", "Check a Dataset")
	f.awaitPeers(t, "PeersVerified", "verify-full")
	bundle := f.follows(t, "database-tls", "Verify from a client", " > ca.crt", "")
	load := business(t, f)
	noError(t, load.AwaitTransfers(t.Context(), 50, time.Minute))
	f.connectVerified(t, primary, bundle)

	patch := func(spec string) {
		must(t)(f.atHub(t, "-n", ledger.Namespace, "patch", "dset", "ledger-db", "--type", "merge", "-p", `{"spec":{"tls":`+spec+`}}`))
	}
	patch(`{"verification":"Disabled","dnsNames":["more.example.test"]}`)
	f.awaitPeers(t, "VerificationDisabled", "require")
	noError(t, f.await(t.Context(), time.Minute, "an Event reports that the verification is off", func(context.Context) (string, error) {
		events, err := f.atHub(t, "-n", ledger.Namespace, "get", "events", "--field-selector", "reason=VerificationDisabled,type=Warning", "-o", "name")
		if strings.Contains(events, "ledger-db") {
			return "", nil
		}
		return "there is no such Event", err
	}))
	f.follows(t, "database-tls", "Turn verification on or off")
	f.awaitPeers(t, "PeersVerified", "verify-full")
	if d, err := f.Dataset(t.Context()); err != nil || d.Status.Primary != primary {
		t.Fatalf("the change of certificates has moved the primary: %v", err)
	}

	completeSwitchover(t, load, primary, standby)
	f.awaitPeers(t, "PeersVerified", "verify-full")
	f.connectVerified(t, standby, bundle)
	metrics, err := f.metrics(t.Context(), must(t)(f.Leader(t.Context())))
	noError(t, err)
	expiry := metrics[fmt.Sprintf(`tripod_dataset_certificate_expiry_timestamp_seconds{cluster=%q,dataset="ledger-db",namespace="pay"}`, standby)]
	verified := metrics[`tripod_dataset_peers_verified{dataset="ledger-db",namespace="pay"}`]
	if verified != 1 || expiry < float64(time.Now().AddDate(0, 7, 0).Unix()) {
		t.Errorf("the metrics say that the peers are verified: %v, and that the certificate expires at %v", verified, expiry)
	}

	f.follows(t, "database-tls", "Expiry and rotation")
	patch(`null`) // the controller notices the deletion at once
	if trusted := strings.Count(f.awaitPeers(t, "PeersVerified", "verify-full").Status.TLS.CABundle, "BEGIN CERTIFICATE"); trusted != 2 {
		t.Errorf("the replicas trust %d CAs after a deletion of the CA", trusted)
	}
	f.connectVerified(t, standby, bundle)
	audit(t, load)
}

// S207: the user's certificate includes the addresses of all members.
func TestS207ADatabaseKeepsItsOwnCertificate(t *testing.T) {
	s := fleet(t).openShop(t, "bitnami", 30440)
	bank, err := pki.OpenAuthority(t.TempDir(), "bank")
	noError(t, err)
	issued, err := bank.Issue("database", pki.Request{CommonName: "database", Hosts: []string{s.address("north-1"), s.address("north-2"), s.address("south-1")}})
	noError(t, err)
	pair, err := tls.X509KeyPair(issued.Certificate, issued.Key)
	noError(t, err)
	must(t)(s.Kubectl(t.Context(), nil, "--context", "direct-north-1", "-n", "bitnami", "create", "secret", "generic", "certificate",
		"--from-literal=tls.crt="+string(issued.Certificate), "--from-literal=tls.key="+string(issued.Key)))
	must(t)(s.Tripodctl(t.Context(), s.protection("--tls-secret", "certificate", "--yes")...))
	s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 3m")
	says(t, s.kubectl(t, "hub", "get dset/postgres -o jsonpath={.status.tls.phase},{.status.conditions[*].reason}"), "Serving", "CertificateRejected")

	must(t)(s.atHub(t, "-n", "bitnami", "patch", "dset/postgres", "--type", "merge", "-p", fmt.Sprintf(`{"spec":{"tls":{"caBundle":%q}}}`, bank.Certificate)))
	s.kubectl(t, "hub", "wait dset/postgres --for condition=PeersVerified --timeout 2m")
	says(t, must(t)(s.Tripodctl(t.Context(), "switchover", "bitnami/postgres")), "Completed")
	s.kubectl(t, "hub", "wait dset/postgres --for condition=Protected --timeout 2m")
	for _, expiry := range strings.Fields(s.kubectl(t, "hub", "get dset/postgres -o jsonpath={.status.members[*].certificate.notAfter}")) {
		if expiry != pair.Leaf.NotAfter.UTC().Format(time.RFC3339) {
			t.Errorf("a replica presents another certificate, which expires at %s", expiry)
		}
	}
}

// awaitPeers waits until the condition PeersVerified has a reason, and every standby streams with an sslmode.
func (f *Fleet) awaitPeers(t *testing.T, reason, sslmode string) (d *v1alpha1.Dataset) {
	t.Helper()
	noError(t, f.await(t.Context(), 2*time.Minute, "the standbys connect with sslmode="+sslmode, func(ctx context.Context) (missing string, err error) {
		if d, err = f.Dataset(ctx); err != nil {
			return "", err
		}
		c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionPeersVerified)
		if c == nil || c.Reason != reason || c.ObservedGeneration != d.Generation {
			return fmt.Sprint("the condition is ", c), nil
		}
		for _, m := range d.Spec.Members {
			connection, err := f.execInDatabase(ctx, m.Cluster, "psql", "-XAt", "-h", "/var/lib/tripod-db/run", "-U", "postgres", "-c",
				"SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming'")
			if m.Cluster != d.Status.Primary && !strings.Contains(connection, "sslmode="+sslmode) {
				return m.Cluster + " has the connection " + connection, err
			}
		}
		return "", nil
	}))
	return d
}

// connectVerified logs in to a center's database with sslmode=verify-full, under each of the names that clients use.
func (f *Fleet) connectVerified(t *testing.T, center, bundle string) {
	t.Helper()
	for host, valid := range map[string]bool{ledger.Host: true, "ledger-db.pay.svc": true, "other.example.test": false} {
		_, err := f.execInDatabase(t.Context(), center, "sh", "-c", `printf %s "$0" > /dev/shm/ca.crt && PGPASSWORD=$(cat /etc/tripod-db/client-password) `+
			`psql -X "host=$1 hostaddr=127.0.0.1 user=ledger sslmode=verify-full sslrootcert=/dev/shm/ca.crt" -c SELECT`, bundle, host)
		if (err == nil) != valid {
			t.Errorf("a connection to %s in %s: %v", host, center, err)
		}
	}
}

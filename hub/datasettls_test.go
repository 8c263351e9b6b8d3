package hub

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/identity"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/test/hubprocess"
)

func TestEachDatasetHasItsOwnCA(t *testing.T) {
	member, err := hubprocess.Alone(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f, p := &fleet{t: t}, &process{Member: member, name: "hub-a"}
	f.start(p)
	t.Cleanup(member.Stop)
	admin := f.api(p)
	api, err := kinds.NewClient(admin)
	if err != nil {
		t.Fatal(err)
	}
	f.joinCluster(p, "north-1")
	ledger, other, remote := f.createDataset(api, "ledger", "north-1"), f.createDataset(api, "other", "north-1"), f.createDataset(api, "remote", "south-1")
	agent := rest.CopyConfig(admin)
	agent.Impersonate = rest.ImpersonationConfig{UserName: identity.Agent("north-1"), Groups: []string{identity.OrganisationAgents}}

	chain, err := f.requestDatabaseCertificate(agent, "north-1", ledger)
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"192.0.2.1", "ledger.default.svc"} {
		if err := (dbtls.Trust{CA: ledger.Status.TLS.CABundle}).Verify(chain[:1], host, time.Now()); err != nil {
			t.Error(err)
		}
	}
	for name, ca := range map[string]string{"another Dataset": other.Status.TLS.CABundle, "the hub": string(admin.CAData)} {
		if (dbtls.Trust{CA: ca}).Verify(chain, "192.0.2.1", time.Now()) == nil {
			t.Errorf("the CA of %s verifies the certificate", name)
		}
	}
	for _, cluster := range []string{"north-1", "south-1"} {
		if _, err := f.requestDatabaseCertificate(agent, cluster, remote); err == nil {
			t.Errorf("an agent gets the certificate of %s for a Dataset that has no replica in its cluster", cluster)
		}
	}
	for _, tls := range []string{`"tls":{"caBundle":"LS0t"}`, `"tls":{"dnsNames":["a b"]}`, `"tls":{},"driver":"etcd"`} {
		err := api.Patch(t.Context(), other, client.RawPatch("application/merge-patch+json", []byte(`{"spec":{`+tls+`}}`)))
		if !apierrors.IsInvalid(err) && !apierrors.IsForbidden(err) {
			t.Errorf("%s: %v", tls, err)
		}
	}
	f.checkCAIsReplacedAndDeleted(api, ledger)
}

func (f *fleet) checkCAIsReplacedAndDeleted(api client.Client, d *v1alpha1.Dataset) {
	secret, issuer := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: "dataset-ca.default." + d.Name}}, d.Status.TLS.Issuer
	patch := client.RawPatch("application/merge-patch+json", []byte(`{"spec":{"tls":{"dnsNames":["more.test"]}}}`))
	if err := errors.Join(api.Delete(f.t.Context(), secret), api.Patch(f.t.Context(), d, patch)); err != nil {
		f.t.Fatal(err)
	}
	f.eventually("a second CA is trusted, and does not issue yet", func(ctx context.Context) error {
		err := api.Get(ctx, client.ObjectKeyFromObject(d), d)
		trusted, _ := dbtls.Decode(d.Status.TLS.CABundle)
		if len(trusted) != 2 || d.Status.TLS.Issuer != issuer || !slices.Contains(d.Status.TLS.Names, "more.test") {
			return errors.Join(err, fmt.Errorf("the status is %+v", d.Status.TLS))
		}
		return nil
	})
	if err := api.Delete(f.t.Context(), d); err != nil {
		f.t.Fatal(err)
	}
	f.eventually("the CA is deleted with its Dataset", func(ctx context.Context) error {
		if err := api.Get(ctx, client.ObjectKeyFromObject(secret), secret); !apierrors.IsNotFound(err) {
			return errors.Join(err, errors.New("the Secret exists"))
		}
		return nil
	})
}

// createDataset returns when the Dataset has a CA.
func (f *fleet) createDataset(api client.Client, name, cluster string) *v1alpha1.Dataset {
	d := &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name},
		Spec: v1alpha1.DatasetSpec{Driver: "postgresql", Members: []v1alpha1.DatasetMember{{Cluster: cluster, Address: "192.0.2.1:5432"}}}}
	f.eventually("create "+name, func(ctx context.Context) error { return client.IgnoreAlreadyExists(api.Create(ctx, d)) })
	f.eventually(name+" has a CA", func(ctx context.Context) error {
		if err := api.Get(ctx, client.ObjectKeyFromObject(d), d); d.Status.TLS == nil || d.Status.TLS.CABundle == "" {
			return errors.Join(err, errors.New("status.tls has no CA"))
		}
		return nil
	})
	return d
}

func (f *fleet) requestDatabaseCertificate(config *rest.Config, cluster string, d *v1alpha1.Dataset) ([]*x509.Certificate, error) {
	key, _, err := dbtls.NewKey()
	if err != nil {
		f.t.Fatal(err)
	}
	subject := pkix.Name{CommonName: identity.Guard(cluster, d.Namespace, d.Name), Organization: []string{identity.OrganisationGuards}}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: subject}, key)
	if err != nil {
		f.t.Fatal(err)
	}
	requests := kubernetes.NewForConfigOrDie(config).CertificatesV1().CertificateSigningRequests()
	posted, err := requests.Create(f.t.Context(), &certificatesv1.CertificateSigningRequest{ObjectMeta: metav1.ObjectMeta{Name: cluster + "-" + d.Name},
		Spec: certificatesv1.CertificateSigningRequestSpec{Request: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}),
			SignerName: identity.SignerDatabase, Usages: []certificatesv1.KeyUsage{certificatesv1.UsageServerAuth}}}, metav1.CreateOptions{})
	if err != nil {
		f.t.Fatal(err)
	}
	f.eventually("the hub answers "+posted.Name, func(ctx context.Context) error {
		got, err := requests.Get(ctx, posted.Name, metav1.GetOptions{})
		if err != nil || len(got.Status.Certificate) == 0 && (len(got.Status.Conditions) == 0 || got.Status.Conditions[0].Type != certificatesv1.CertificateDenied) {
			return errors.Join(err, errors.New("the request is open"))
		}
		posted = got
		return nil
	})
	return dbtls.Decode(string(posted.Status.Certificate))
}

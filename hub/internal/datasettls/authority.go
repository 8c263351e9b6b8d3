package datasettls

import (
	"context"
	"crypto"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/dbtls"
)

const (
	// labelDatasetUID marks the Secret of a Dataset's CA with that Dataset's UID.
	labelDatasetUID = "tripod.dev/ca-of-uid"
	// annotationDataset on the Secret of a Dataset's CA names that Dataset as NAMESPACE/NAME.
	annotationDataset = "tripod.dev/ca-of"
)

// caSecret returns the empty Secret of a Dataset's CA. It is in Tripod's namespace, where no team can read it and no Placement can select it.
func caSecret(dataset cache.ObjectName) *corev1.Secret {
	name := "dataset-ca." + dataset.Namespace + "." + dataset.Name
	if len(name) > validation.DNS1123SubdomainMaxLength {
		name = fmt.Sprintf("dataset-ca.%x", sha256.Sum256([]byte(name)))
	}
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: name}}
}

// readCA returns nil if the Dataset has no CA. That of a deleted Dataset with the same name does not count.
func readCA(ctx context.Context, c client.Reader, d *v1alpha1.Dataset) (*dbtls.CA, error) {
	secret := caSecret(cache.MetaObjectToName(d))
	err := c.Get(ctx, client.ObjectKeyFromObject(secret), secret)
	if apierrors.IsNotFound(err) || err == nil && secret.Labels[labelDatasetUID] != string(d.UID) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the Dataset's CA: %w", err)
	}
	ca, err := dbtls.ParseCA(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return nil, fmt.Errorf("the CA in Secret %s/%s is invalid (%w). Delete the Secret to get a new CA", secret.Namespace, secret.Name, err)
	}
	return ca, nil
}

func ensureCA(ctx context.Context, c client.Client, d *v1alpha1.Dataset, now time.Time) (*dbtls.CA, error) {
	if ca, err := readCA(ctx, c, d); ca != nil || err != nil {
		return ca, err
	}
	name := cache.MetaObjectToName(d)
	certificate, key, err := dbtls.NewCA(name.String(), now)
	if err != nil {
		return nil, err
	}
	if err := deleteCA(ctx, c, name); err != nil {
		return nil, err
	}
	secret := caSecret(name)
	secret.Labels, secret.Annotations = map[string]string{labelDatasetUID: string(d.UID)}, map[string]string{annotationDataset: name.String()}
	secret.Type, secret.Data = corev1.SecretTypeTLS, map[string][]byte{corev1.TLSCertKey: certificate, corev1.TLSPrivateKeyKey: key}
	if err := c.Create(ctx, secret); err != nil {
		return nil, fmt.Errorf("cannot store the Dataset's CA: %w", err)
	}
	return dbtls.ParseCA(certificate, key)
}

func deleteCA(ctx context.Context, c client.Client, dataset cache.ObjectName) error {
	if err := client.IgnoreNotFound(c.Delete(ctx, caSecret(dataset))); err != nil {
		return fmt.Errorf("cannot delete the CA of a former Dataset: %w", err)
	}
	return nil
}

// Issuer implements identity.DatabaseIssuer.
type Issuer struct{ Client client.Reader }

// Issue returns the certificate of a cluster's replica, followed by the Dataset's status.tls.caBundle. It fails while the controller has
// not published the CA.
func (i Issuer) Issue(ctx context.Context, d *v1alpha1.Dataset, cluster string, public crypto.PublicKey) ([]byte, error) {
	ca, err := readCA(ctx, i.Client, d)
	if err != nil {
		return nil, err
	}
	status := d.Status.TLS
	if ca == nil || status == nil || !strings.Contains(status.CABundle, dbtls.Encode(ca.Certificate)) {
		return nil, fmt.Errorf("the status of dataset %s/%s does not list its CA yet", d.Namespace, d.Name)
	}
	certificate, err := ca.Issue(cluster, status.Names, public, time.Now())
	return append(certificate, status.CABundle...), err
}

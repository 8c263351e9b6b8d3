package hub

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"tripod.dev/tripod/failover/evidence"
)

// publishEvidenceKey publishes the public key that verifies the heads of the
// evidence, for auditors, and then waits for the end of the term.
func (m *endpoints) publishEvidenceKey(ctx context.Context) error {
	der, err := x509.MarshalPKIXPublicKey(m.identity.EvidenceKey().Public())
	if err != nil {
		return fmt.Errorf("cannot encode the public key that verifies run reports: %w", err)
	}
	text := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	c := m.client
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: evidence.Namespace}}
	if err := c.Create(ctx, namespace); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot create the namespace %s: %w", evidence.Namespace, err)
	}
	published := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: evidence.Namespace, Name: evidence.KeyConfigMap}}
	if _, err := controllerutil.CreateOrUpdate(ctx, c, published, func() error {
		published.Data = map[string]string{evidence.KeyConfigMapKey: text}
		return nil
	}); err != nil {
		return fmt.Errorf("cannot publish the public key that verifies run reports: %w", err)
	}
	<-ctx.Done()
	return ctx.Err()
}

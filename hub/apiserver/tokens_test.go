package apiserver

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
)

func TestATokenIsValidBeforeTheCacheHasItsObjects(t *testing.T) {
	meta := metav1.ObjectMeta{Namespace: "robots", Name: "new"}
	store := fake.NewClientset(&corev1.ServiceAccount{ObjectMeta: meta}, &corev1.Secret{ObjectMeta: meta})
	// The informers never start, so their caches stay empty.
	getter := (&tokenGetter{client: store.CoreV1()}).useInformers(informers.NewSharedInformerFactory(store, 0))

	if _, err := getter.GetServiceAccount(t.Context(), "robots", "new"); err != nil {
		t.Errorf("the stored ServiceAccount: %v", err)
	}
	if _, err := getter.GetSecret(t.Context(), "robots", "new"); err != nil {
		t.Errorf("the stored Secret: %v", err)
	}
	if _, err := getter.GetServiceAccount(t.Context(), "robots", "deleted"); !apierrors.IsNotFound(err) {
		t.Errorf("a deleted ServiceAccount: got %v, want NotFound", err)
	}
}

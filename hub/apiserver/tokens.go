package apiserver

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/kubernetes/pkg/serviceaccount"
)

// tokenGetter finds the objects that a service account token is bound to. The hub has no pods and no nodes.
//
// A token can arrive before the informer has seen its new ServiceAccount or Secret, especially on another member.
// As in kube-apiserver, a cache miss is therefore confirmed with a read from the store.
// The fields are set while the server is configured, before the first request.
type tokenGetter struct {
	secrets  listers.SecretLister
	accounts listers.ServiceAccountLister
	client   coreclient.CoreV1Interface
}

// useInformers makes the getter read from the caches of f, and returns it.
func (g *tokenGetter) useInformers(f informers.SharedInformerFactory) serviceaccount.ServiceAccountTokenGetter {
	g.secrets, g.accounts = f.Core().V1().Secrets().Lister(), f.Core().V1().ServiceAccounts().Lister()
	return g
}

func (g *tokenGetter) secretLister() listers.SecretLister { return g.secrets }

func (g *tokenGetter) GetServiceAccount(ctx context.Context, namespace, name string) (*corev1.ServiceAccount, error) {
	if account, err := g.accounts.ServiceAccounts(namespace).Get(name); err == nil {
		return account, nil
	}
	return g.client.ServiceAccounts(namespace).Get(ctx, name, metav1.GetOptions{})
}

func (g *tokenGetter) GetSecret(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	if secret, err := g.secrets.Secrets(namespace).Get(name); err == nil {
		return secret, nil
	}
	return g.client.Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
}

func (*tokenGetter) GetPod(_ context.Context, _, name string) (*corev1.Pod, error) {
	return nil, apierrors.NewNotFound(corev1.Resource("pods"), name)
}

func (*tokenGetter) GetNode(_ context.Context, name string) (*corev1.Node, error) {
	return nil, apierrors.NewNotFound(corev1.Resource("nodes"), name)
}

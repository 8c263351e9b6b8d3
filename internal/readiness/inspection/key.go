package inspection

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const seedField = "seed"

// keySecret is in the hub. It is created before the first prober, so there are no probers to prune without it.
var keySecret = client.ObjectKey{Namespace: v1alpha1.NamespaceSystem, Name: "tripod-inspection-key"}

// keyStore caches the key that signs the requests to probers. It is safe for concurrent use.
type keyStore struct {
	hub    client.Client
	cached atomic.Pointer[ed25519.PrivateKey]
}

func (s *keyStore) load(ctx context.Context) (ed25519.PrivateKey, error) {
	if key := s.cached.Load(); key != nil {
		return *key, nil
	}
	var secret corev1.Secret
	if err := s.hub.Get(ctx, keySecret, &secret); err != nil {
		return nil, fmt.Errorf("cannot read the hub's Secret %s: %w", keySecret, err)
	}
	if len(secret.Data[seedField]) != ed25519.SeedSize {
		return nil, fmt.Errorf("the hub's Secret %s holds no valid key. Delete it, and the hub will create another", keySecret)
	}
	key := ed25519.NewKeyFromSeed(secret.Data[seedField])
	s.cached.Store(&key)
	return key, nil
}

func (s *keyStore) loadOrCreate(ctx context.Context) (ed25519.PrivateKey, error) {
	if key, err := s.load(ctx); !apierrors.IsNotFound(err) {
		return key, err
	}
	seed := make([]byte, ed25519.SeedSize)
	rand.Read(seed)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: keySecret.Namespace, Name: keySecret.Name}, Data: map[string][]byte{seedField: seed}}
	if err := s.hub.Create(ctx, secret); client.IgnoreAlreadyExists(err) != nil {
		return nil, fmt.Errorf("cannot create the hub's Secret %s: %w", keySecret, err)
	}
	return s.load(ctx)
}

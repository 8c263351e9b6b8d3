package memberagent

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// sealSecret holds the key with which the replicas seal the revisions of placed objects. A lost
// key costs one write of each object.
const sealSecret = "tripod-agent-seal"

// sealKey reads the key when it is first needed, and makes it if there is none. It is safe for
// concurrent use.
type sealKey struct {
	secrets typedcorev1.SecretInterface
	known   atomic.Pointer[corev1.Secret]
}

func (s *sealKey) get(ctx context.Context) ([]byte, error) {
	const entry = "key"
	if secret := s.known.Load(); secret != nil {
		return secret.Data[entry], nil
	}
	fresh := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: sealSecret}, Data: map[string][]byte{entry: []byte(rand.Text())}}
	_, making := s.secrets.Create(ctx, fresh, metav1.CreateOptions{})
	secret, err := s.secrets.Get(ctx, sealSecret, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot create or read the agent's Secret %s: %w", sealSecret, errors.Join(making, err))
	}
	s.known.Store(secret)
	return secret.Data[entry], nil
}

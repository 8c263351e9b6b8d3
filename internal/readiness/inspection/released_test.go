package inspection

import (
	"crypto/ed25519"
	"testing"

	corev1 "k8s.io/api/core/v1"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/test/released"
)

// Running probers accept only requests that are signed with the stored key.
func TestReleasedKey(t *testing.T) {
	type sample struct {
		Secrets   corev1.SecretList `json:"secrets"`
		PublicKey ed25519.PublicKey `json:"publicKey"`
	}
	released.SampleObject(t, "tripod-hub-inspection-key.yaml", func(t *testing.T) sample {
		keys := keyStore{hub: clientfake.NewFakeClient()}
		key, err := keys.loadOrCreate(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s := sample{PublicKey: key.Public().(ed25519.PublicKey)}
		if err := keys.hub.List(t.Context(), &s.Secrets); err != nil {
			t.Fatal(err)
		}
		return s
	}, func(t *testing.T, stored sample) {
		keys := keyStore{hub: clientfake.NewFakeClient(&stored.Secrets)}
		key, err := keys.load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, key.Public().(ed25519.PublicKey), stored.PublicKey)
	})
}

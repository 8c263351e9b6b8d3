package effector

import (
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestASecretIsReusedUntilItIsOldOrWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		with := func(value string) *corev1.Secret {
			return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "bank", Name: "ledger"}, Data: map[string][]byte{"key": []byte(value)}}
		}
		api := fake.NewClientset(with("first"))
		secrets := NewClusterSecrets(api)
		secrets.MaxAge = time.Second
		expect := func(want string) {
			t.Helper()
			if data, err := secrets.Secret(t.Context(), "bank", "ledger"); err != nil || string(data["key"]) != want {
				t.Errorf("read %q, %v, want %q", data["key"], err, want)
			}
		}
		expect("first")
		if _, err := api.CoreV1().Secrets("bank").Update(t.Context(), with("second"), metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		expect("first")
		<-time.After(secrets.MaxAge)
		expect("second")
		if err := secrets.PutSecret(t.Context(), "bank", "ledger", with("third").Data); err != nil {
			t.Fatal(err)
		}
		expect("third")
	})
}

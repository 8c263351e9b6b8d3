package authors

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// The hub stops applying a KeySpace's template if it cannot verify the authors with its stored key.
func TestReleasedAuthors(t *testing.T) {
	type sample struct {
		Secrets  *corev1.SecretList `json:"secrets"`
		KeySpace *v1alpha1.KeySpace `json:"keySpace"`
	}
	want := User{UserName: "ann", UID: "ann-uid", Groups: []string{"payments"}, Extra: map[string][]string{"scopes": {"deploy"}}}
	released.SampleObject(t, "tripod-hub-template-authors.yaml", func(t *testing.T) sample {
		api, k := fake.NewClientset().CoreV1(), writtenByAnn()
		key, err := LoadKey(t.Context(), api)
		if err != nil {
			t.Fatal(err)
		}
		k.Spec.Cells[0].Values = map[string]string{"image": "ledger:v1"}
		k.Annotations[Annotation] = key.Record(nil, k, want)
		secrets, err := api.Secrets("").List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return sample{secrets, k}
	}, func(t *testing.T, stored sample) {
		key, err := LoadKey(t.Context(), fake.NewClientset(stored.Secrets).CoreV1())
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, key.Authors(stored.KeySpace), []User{want})
	})
}

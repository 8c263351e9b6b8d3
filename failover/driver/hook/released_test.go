package hook

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/test/released"
)

// A driver that lost its ConfigMap would pass an outdated call on to the storage.
func TestReleasedConfigMap(t *testing.T) {
	const namespace = "tripod-system"
	call := driver.Call{Dataset: driver.Dataset{Namespace: "shop", Name: "images"}, Incarnation: 2, Epoch: 7, Revision: 1043}
	released.SampleObject(t, "tripod-agent-hook.yaml", func(t *testing.T) *corev1.ConfigMapList {
		d := &Driver{namespace: namespace, cluster: &claims.Cluster{Core: fake.NewClientset().CoreV1()}}
		if err := d.admit(t.Context(), call); err != nil {
			t.Fatal(err)
		}
		list, err := d.cluster.Core.ConfigMaps(namespace).List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return list
	}, func(t *testing.T, stored *corev1.ConfigMapList) {
		d := &Driver{namespace: namespace, cluster: &claims.Cluster{Core: fake.NewClientset(stored).CoreV1()}}
		older := call
		older.Revision--
		if err := d.admit(t.Context(), older); !errors.Is(err, driver.ErrOlder) {
			t.Errorf("an older call returns %v, want ErrOlder", err)
		}
		if err := d.admit(t.Context(), call); err != nil {
			t.Errorf("a repetition of the last call returns %v", err)
		}
	})
}

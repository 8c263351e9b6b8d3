package cephhook

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/test/released"
)

// A hook that lost its ConfigMap would forget that the image is fenced.
func TestReleasedConfigMap(t *testing.T) {
	want := State{Mark: order.Mark{Incarnation: 2, Epoch: 7, Revision: 1043}, Mode: "Fenced", HeldEpoch: 6,
		WaitsFor: []string{"south-1"}, Baseline: 11, DivergedAt: 12, DiscardedAt: 13}
	load := func(t *testing.T, api *fake.Clientset) Volume {
		s := KubeStore{Client: api.CoreV1(), Namespace: "tripod-system", ClusterIDs: []string{"rook-ceph"}}
		return must(s.Load(t.Context(), bind(t, s, "data", func(*volumeSpec) {})))
	}
	released.SampleObject(t, "tripod-agent-ceph.yaml", func(t *testing.T) *corev1.ConfigMapList {
		api := fake.NewClientset()
		must(0, load(t, api).Save(t.Context(), want))
		return must(api.CoreV1().ConfigMaps("").List(t.Context(), metav1.ListOptions{}))
	}, func(t *testing.T, stored *corev1.ConfigMapList) {
		released.Equal(t, load(t, fake.NewClientset(stored)).State, want)
	})
}

package csiaddons

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/test/released"
)

// A driver that lost its ConfigMap would let an outdated call mount the shared volume or lift a fence.
func TestReleasedSharedVolume(t *testing.T) {
	want := sharedState{memory: memory{Mark: order.Mark{Incarnation: 2, Epoch: 7, Revision: 1043}, Mode: modeFenced, Whole: true, Settled: true},
		PeerMark: order.Mark{Incarnation: 2, Epoch: 8, Revision: 1050}}
	load := func(t *testing.T, api *fake.Clientset) *sharedReplica {
		dataset := driver.Dataset{Namespace: "shop", Name: "images", Parameters: map[string]string{claims.Parameter: "images", networkFence: "south-1"}}
		r, err := newSharedDriver(&claims.Cluster{Core: api.CoreV1()}, "tripod-system").load(t.Context(), dataset)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	released.SampleObject(t, "tripod-agent-shared-volume.yaml", func(t *testing.T) *corev1.ConfigMapList {
		api := fake.NewClientset()
		r := load(t, api)
		r.state.PeerMark = want.PeerMark
		if err := r.save(t.Context(), want.memory); err != nil {
			t.Fatal(err)
		}
		list, err := api.CoreV1().ConfigMaps("").List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return list
	}, func(t *testing.T, stored *corev1.ConfigMapList) {
		released.Equal(t, load(t, fake.NewClientset(stored)).state, want, cmp.AllowUnexported(sharedState{}))
	})
}

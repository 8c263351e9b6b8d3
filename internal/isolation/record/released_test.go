package record

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// The hub and the agent's isolator both read these ConfigMaps. Without its record, an isolation would never end.
func TestReleasedConfigMaps(t *testing.T) {
	at, keep := time.Date(2026, 11, 21, 10, 0, 0, 0, time.UTC), v1alpha1.IsolationRetention{Pods: 2, Hours: 24}
	policy := &Policy{Namespace: "pay", NamespaceUID: "namespace-uid", Application: "ledger",
		Pods: &v1alpha1.IsolationPolicy{AtMostPercent: 30, Keep: keep}, Nodes: &v1alpha1.NodeIsolationPolicy{UnreachableSeconds: 60}}
	record := &Record{ID: "5f3c9a1e", Namespace: "pay", NamespaceUID: "namespace-uid", CreatedAt: at, DecidedAt: at.Add(time.Second),
		Spec:      v1alpha1.IsolationSpec{Cluster: "north-1", Kind: "Pod", Name: "ledger-0", Cause: "slow responses"},
		Status:    v1alpha1.IsolationStatus{Phase: v1alpha1.IsolationIsolated, Application: "ledger"},
		TargetUID: "pod-uid", Group: "replicaset-uid", Keep: keep, Reported: true}
	released.SampleObject(t, "tripod-agent-isolation.yaml", func(t *testing.T) *corev1.ConfigMapList {
		configMaps := fake.NewClientset().CoreV1().ConfigMaps("tripod-system")
		for _, object := range []Object{policy, record} {
			if err := Save(t.Context(), configMaps, object); err != nil {
				t.Fatal(err)
			}
		}
		list, err := configMaps.List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return list
	}, func(t *testing.T, list *corev1.ConfigMapList) {
		configMaps := fake.NewClientset(list).CoreV1().ConfigMaps("tripod-system")
		policies, err := List[Policy](t.Context(), configMaps)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, policies, []*Policy{policy}, cmpopts.IgnoreTypes(stored{}))
		records, err := List[Record](t.Context(), configMaps)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, records, []*Record{record}, cmpopts.IgnoreTypes(stored{}))
		for _, object := range []Object{policy, record} {
			if _, err := configMaps.Get(t.Context(), object.ConfigMapName(), metav1.GetOptions{}); err != nil {
				t.Errorf("the name of a ConfigMap has changed: %v", err)
			}
		}
	})
}

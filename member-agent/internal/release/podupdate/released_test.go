package podupdate

import (
	"encoding/json"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/test/released"
)

// An agent that could not read the record of a pod update would leave the workload paused.
func TestReleasedRecord(t *testing.T) {
	templateOf := func(version string) template {
		return template{Source: "source-" + version, Version: version,
			Spec: corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "api", Image: "ledger:" + version}}}}}
	}
	share := v1alpha1.CandidateRevision{Revision: 2, GroupPercent: 50}
	want := record{Key: Key{Kind: kindDeployment, Namespace: "pay", Name: "ledger"}, UID: "workload-uid",
		Desired: desired{Manifest: &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": kindDeployment}},
			Policy: v1alpha1.PodUpdatePolicy{Method: v1alpha1.PodUpdateInPlace, DrainSeconds: 5}, Share: share, Candidate: map[string]any{"spec": map[string]any{}}},
		DependenciesReady: true, Base: templateOf("v1"), Candidate: templateOf("v2"), Share: share,
		Held: true, InPlace: true, Strategy: map[string]any{"type": "RollingUpdate"}, LabelsPending: true, Prepared: true,
		State:      plan.State{ID: "5f3c", Origin: "v1", Split: split.Split{Main: "main-1"}, Serial: 4, SwitchedTo: "v2", ScaledTo: 3},
		Withdrawal: &withdrawal{Deadline: time.Date(2026, 11, 21, 10, 0, 0, 0, time.UTC), Candidate: "v2"}}
	released.SampleObject(t, "tripod-agent-pod-update.yaml", func(t *testing.T) *corev1.Secret {
		s := recordStore{secrets: fake.NewClientset().CoreV1().Secrets("tripod-system")}
		if err := s.save(t.Context(), &want); err != nil {
			t.Fatal(err)
		}
		return s.stored
	}, func(t *testing.T, stored *corev1.Secret) {
		got, err := decodeRecord(stored)
		if err != nil {
			t.Fatal(err)
		}
		released.Equal(t, got, want)
		released.Equal(t, stored.Labels, map[string]string(recordLabels))
	})
}

// A pod whose old container still runs must not count as updated.
func TestReleasedReplacedContainers(t *testing.T) {
	released.SampleObject(t, "tripod-agent-updated-pod.yaml", func(t *testing.T) *corev1.Pod {
		text, err := json.Marshal(map[string]replacedContainer{"api": {ID: "containerd://old", Image: "ledger:v1"}})
		if err != nil {
			t.Fatal(err)
		}
		return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{annotationReplaced: string(text)}},
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "api", Image: "ledger:v2"}}}}
	}, func(t *testing.T, stored *corev1.Pod) {
		for id, wantReady := range map[string]bool{"containerd://old": false, "containerd://new": true} {
			stored.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "api", ContainerID: id, Ready: true}}
			if _, ready := restartProgress(stored); ready != wantReady {
				t.Errorf("with the container %s, the pod's readiness is %t", id, ready)
			}
		}
	})
}

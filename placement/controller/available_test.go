package controller_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAvailabilityAndTheTemplateFollowTheReadyPods(t *testing.T) {
	h := newHub(t)
	h.start()
	h.cluster("n1", "north")
	h.cluster("n2", "north")
	h.create(api(4))
	h.create(ledger())
	h.shares("ledger", "n1=2 n2=2")
	report := func(cluster string, ready int, applied bool) {
		h.state(cluster, "api", "")
		h.report(cluster, func(s *agentv1.AppliedStatus) {
			o := s.Objects[0]
			o.Applied, o.Stuck, o.Healthy = applied, !applied, applied && ready == 2
			o.State = fmt.Appendf(nil,
				`{"metadata":{"generation":1},"spec":{"replicas":2},"status":{"observedGeneration":1,"replicas":2,"updatedReplicas":2,"readyReplicas":%d}}`, ready)
		})
	}
	want := func(want string) {
		t.Helper()
		h.within(want, func() (bool, any) {
			var template appsv1.Deployment
			c := meta.FindStatusCondition(h.placement("ledger").Status.Conditions, v1alpha1.ConditionAvailable)
			if err := h.client.Get(t.Context(), client.ObjectKeyFromObject(api(4)), &template); err != nil || c == nil {
				return false, err
			}
			got := fmt.Sprintf("%s %s, %d ready, current %t", c.Status, c.Reason, template.Status.ReadyReplicas, template.Status.ObservedGeneration == template.Generation)
			return got == want, got
		})
	}
	report("n1", 2, true)
	report("n2", 2, true)
	want("True Available, 4 ready, current true")
	report("n1", 0, true)
	want("True Available, 2 ready, current true")
	report("n2", 0, true)
	want("False NoReadyPod, 0 ready, current true")
	report("n1", 2, true)
	report("n2", 2, true)
	want("True Available, 4 ready, current true")
	report("n2", 1, false) // the pods of an older version
	want("True Available, 3 ready, current false")
	h.lease("n1", metav1.ConditionFalse)
	h.lease("n2", metav1.ConditionFalse)
	want("Unknown ClustersLost, 0 ready, current false")
}

package removal

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAConnectedClusterStaysUntilItsReleaseEnds(t *testing.T) {
	type status = v1alpha1.ReleaseStatus
	stable, updated := []v1alpha1.ClusterRevision{{Cluster: "a", Revision: 1}}, []v1alpha1.ClusterRevision{{Cluster: "a", Revision: 2}}
	canary := []v1alpha1.ClusterRevision{{Cluster: "a", Revision: 1, Candidate: &v1alpha1.CandidateRevision{Revision: 2}}}
	order := &v1alpha1.ReleaseOrderReference{Namespace: "pay", Name: "friday"}
	for name, test := range map[string]struct {
		release status
		refusal string
	}{
		"the cluster is updated":      {status{Phase: v1alpha1.ReleasePaused, Clusters: updated}, "tripodctl release rollback pay/web"},
		"the cluster has a canary":    {status{Phase: v1alpha1.ReleaseProgressing, Clusters: canary, Order: order}, "tripodctl release abort pay/friday"},
		"an order has left a canary":  {status{Phase: v1alpha1.ReleaseHalted, Clusters: canary}, "another ReleaseOrder"},
		"the cluster awaits its turn": {status{Phase: v1alpha1.ReleaseProgressing, Clusters: stable}, ""},
		"the cluster is not used":     {status{Phase: v1alpha1.ReleaseProgressing}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			test.release.StableRevision, test.release.TargetRevision = 1, 2
			p := &v1alpha1.Placement{ObjectMeta: named("pay", "web"), Status: v1alpha1.PlacementStatus{Release: &test.release}}
			cluster := &v1alpha1.Cluster{ObjectMeta: named("", "a")}
			steps, err := (&Hub{api: serving(p, cluster)}).Cluster(t.Context(), "a")
			refused(t, err, "")
			var plan strings.Builder
			if steps.Print(&plan); strings.Contains(plan.String(), "unfinished release") != (test.refusal != "") {
				t.Errorf("the plan for a disconnected cluster is:\n%s", &plan)
			}

			cluster.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue}}
			h := &Hub{api: serving(p, cluster, &v1alpha1.Placement{ObjectMeta: named("pay", "unstaged")})}
			_, err = h.Cluster(t.Context(), "a")
			refused(t, err, test.refusal)
			_, err = h.Fleet(t.Context())
			refused(t, err, test.refusal)
		})
	}
}

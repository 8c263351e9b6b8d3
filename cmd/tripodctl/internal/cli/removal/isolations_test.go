package removal

import (
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
)

func TestUninstallingTheAgentReleasesItsIsolations(t *testing.T) {
	ctx, isolated, core := t.Context(), map[string]string{record.LabelIsolated: "1"}, corev1.SchemeGroupVersion
	node := func(wasCordoned string) *corev1.Node {
		return &corev1.Node{Spec: corev1.NodeSpec{Unschedulable: true},
			ObjectMeta: metav1.ObjectMeta{Name: wasCordoned, Labels: isolated, Annotations: map[string]string{record.AnnotationWasCordoned: wasCordoned}}}
	}
	kept, healthy := &corev1.Pod{ObjectMeta: named("pay", "kept")}, &corev1.Pod{ObjectMeta: named("pay", "healthy")}
	policy := &corev1.ConfigMap{ObjectMeta: named("tripod-system", "tripod-isolation-policy-1")}
	kept.Labels, policy.Labels = isolated, map[string]string{record.LabelType: "policy"}
	a := &agent{api: serving(kept, healthy, policy, node("true"), node("false")), namespace: "tripod-system",
		kinds: []schema.GroupVersionKind{core.WithKind("Pod"), core.WithKind("Node"), core.WithKind("ConfigMap")}}
	var s Steps
	refused(t, a.prepare(ctx, &s), "")
	refused(t, s.Run(ctx, io.Discard, time.Minute), "")
	for object, want := range map[client.Object]string{kept: "not found", policy: "not found", healthy: ""} {
		refused(t, a.api.Get(ctx, client.ObjectKeyFromObject(object), object), want)
	}
	for name, cordoned := range map[string]bool{"true": true, "false": false} {
		var got corev1.Node
		if refused(t, a.api.Get(ctx, client.ObjectKey{Name: name}, &got), ""); got.Spec.Unschedulable != cordoned || len(got.Labels) > 0 {
			t.Errorf("a node with the earlier cordon %s has the cordon %t and the labels %v", name, got.Spec.Unschedulable, got.Labels)
		}
	}
}

type closedGateway struct{}

func (closedGateway) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, http.ErrServerClosed
}

func TestOnlyAConnectedClusterStaysUntilItsIsolationsEnd(t *testing.T) {
	for _, connected := range []metav1.ConditionStatus{metav1.ConditionTrue, metav1.ConditionFalse} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			cluster := &v1alpha1.Cluster{ObjectMeta: named("", "a"), Spec: v1alpha1.ClusterSpec{NodeIsolation: &v1alpha1.NodeIsolationPolicy{}}}
			cluster.Status.Agent = &v1alpha1.AgentStatus{Features: []string{record.AgentFeature}}
			cluster.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: connected}}
			app := &v1alpha1.Application{ObjectMeta: named("pay", "web")}
			app.Spec.Isolation = &v1alpha1.IsolationPolicy{Clusters: []string{"a", "b"}}
			ours := &v1alpha1.Isolation{ObjectMeta: named("pay", "ours"), Spec: v1alpha1.IsolationSpec{Cluster: "a"}}
			other := &v1alpha1.Isolation{ObjectMeta: named("pay", "other"), Spec: v1alpha1.IsolationSpec{Cluster: "b"}}
			h := &Hub{api: serving(cluster, app, ours, other), config: &rest.Config{Host: "http://hub.test", Transport: closedGateway{}}}
			remove := func(want string, reread ...client.Object) {
				steps, err := h.Cluster(ctx, "a")
				refused(t, err, "")
				refused(t, steps.Run(ctx, io.Discard, time.Second), want)
				for _, o := range reread {
					refused(t, h.api.Get(ctx, client.ObjectKeyFromObject(o), o), "")
				}
			}
			if connected == metav1.ConditionTrue {
				remove("has ended its isolations", cluster, ours)
				if ours.Spec.State != v1alpha1.IsolationReleased || cluster.Spec.NodeIsolation != nil {
					t.Errorf("the isolation has the state %q, and the nodes have the policy %v", ours.Spec.State, cluster.Spec.NodeIsolation)
				}
				record.Finish(&ours.Status, v1alpha1.IsolationEnded, "", "")
				refused(t, h.api.Update(ctx, ours), "")
			}
			if remove("", app, other); other.Spec.State != "" || !slices.Equal(app.Spec.Isolation.Clusters, []string{"b"}) {
				t.Errorf("another cluster's isolation has the state %q, and the policy applies to %v", other.Spec.State, app.Spec.Isolation.Clusters)
			}
		})
	}
}

package imagecontroller

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/placement"
)

func TestASpareClusterReceivesOnlyThePullSecretsThatItNeeds(t *testing.T) {
	var received atomic.Bool
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request images.Request
		json.NewDecoder(r.Body).Decode(&request)
		response := images.Response{State: v1alpha1.ImageAvailable}
		if len(request.Workload.PlacedSecrets) > 0 {
			received.Store(true)
		} else if request.Image == "a.test/private" {
			response.State = v1alpha1.ImageMissing
		}
		json.NewEncoder(w).Encode(response)
	}))
	defer agent.Close()
	o := observer{Config: Config{ClusterConfig: func(string) *rest.Config { return &rest.Config{Host: agent.URL} }}, namespace: &corev1.Namespace{},
		gate: images.Gate{Policies: images.Policies{{Spec: v1alpha1.ImagePolicySpec{Registries: []v1alpha1.ImageRegistry{{Host: "a.test"}}}}}},
		p:    &v1alpha1.Placement{Status: v1alpha1.PlacementStatus{Decisions: []v1alpha1.PlacementDecision{{Cluster: "scheduled"}}}}}
	for _, test := range []struct {
		cluster, image string
		whenLost       v1alpha1.WhenLost
		receives       bool
		want           v1alpha1.ImageState
	}{
		{"scheduled", "private", v1alpha1.WhenLostKeep, true, v1alpha1.ImageAvailable},
		{"spare", "public", v1alpha1.WhenLostMove, false, v1alpha1.ImageAvailable},
		{"spare", "private", v1alpha1.WhenLostMove, true, v1alpha1.ImageAvailable},
		{"spare", "private", v1alpha1.WhenLostKeep, false, v1alpha1.ImageNotChecked},
	} {
		o.p.Spec.WhenLost = test.whenLost
		u := use{cluster: placement.Cluster{Name: test.cluster, Lease: placement.LeaseHeld}}
		u.workload.PlacedSecrets = map[string]map[string][]byte{"pull": {}}
		response := o.ask(t.Context(), u, images.Request{Image: "a.test/" + test.image})
		if got := received.Swap(false); got != test.receives || response.State != test.want {
			t.Errorf("%+v: the agent received the Secret: %t, and the result is %+v", test, got, response)
		}
	}
}

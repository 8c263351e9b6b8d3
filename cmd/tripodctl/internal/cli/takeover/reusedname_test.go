package takeover

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/pledging"
)

func TestANameWhosePrimaryHasMovedIsRefused(t *testing.T) {
	// A takeover that was rolled back leaves epoch 1, and can be repeated.
	for epoch, want := range map[int64]bool{1: false, 2: true} {
		record := pledging.ClusterRecord{Client: fake.NewClientset(), Namespace: "tripod-system"}
		_, err := record.Keep(t.Context(), pledging.Promises{Epochs: map[string]int64{request.Set.String(): epoch, "other/db": 7}})
		noError(t, err)
		state, err := record.Client.CoreV1().ConfigMaps(record.Namespace).Get(t.Context(), pledging.PromisesConfigMap, metav1.GetOptions{})
		noError(t, err)
		state.ManagedFields = nil

		set, _ := example(t)
		taken := &Takeover{Request: request, clusters: map[string]client.Client{request.Cluster: fakeClient(t, state)}}
		taken.checkCluster(t.Context(), request.Cluster, set)
		if got := strings.Contains(strings.Join(taken.missing, "\n"), "deleted Dataset"); got != want {
			t.Errorf("at epoch %d, the findings are %q", epoch, taken.missing)
		}
	}
}

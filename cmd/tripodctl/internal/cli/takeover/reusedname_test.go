package takeover

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/pledging"
)

func TestAnEpochWithoutAUIDNeedsAPlaceholder(t *testing.T) {
	// A takeover that was rolled back leaves epoch 1, and can be repeated.
	name := request.Set.String()
	for _, tc := range []struct {
		epoch  int64
		owners map[string]pledging.Owner
		reset  bool
	}{{1, nil, false}, {2, nil, true}, {2, map[string]pledging.Owner{name: {UID: "deleted"}}, false}} {
		record := pledging.ClusterRecord{Client: fake.NewClientset(), Namespace: "tripod-system"}
		_, err := record.Keep(t.Context(), pledging.Promises{Epochs: map[string]int64{name: tc.epoch, "other/db": 7}, Owners: tc.owners})
		noError(t, err)
		state, err := record.Client.CoreV1().ConfigMaps(record.Namespace).Get(t.Context(), pledging.PromisesConfigMap, metav1.GetOptions{})
		noError(t, err)
		state.ManagedFields = nil

		set, _ := example(t)
		taken := newTakeover(request, connections{clusters: map[string]client.Client{request.Cluster: fakeClient(t, state)}})
		taken.checkCluster(t.Context(), request.Cluster, set)
		if taken.resetEpochs != tc.reset || len(taken.missing) > 0 {
			t.Errorf("with %+v, resetEpochs is %t and the findings are %q", tc, taken.resetEpochs, taken.missing)
		}
	}
}

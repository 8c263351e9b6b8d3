package capacity

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/internal/controller/component"
)

func TestReducedPlacementsFreeCapacity(t *testing.T) {
	// Each of the two nodes has four cores, and runs two pods of batch with one core each. Node b also runs api with two cores.
	s := twoZones(t)
	for i, node := range []string{"a", "a", "b", "b"} {
		s.Pods = append(s.Pods, parse[corev1.Pod](t, fmt.Sprintf(`{metadata: {namespace: pay, name: batch-1-%d, ownerReferences: `+
			`[{kind: ReplicaSet, name: batch-1, controller: true}]}, spec: {nodeName: %s, containers: [{resources: {requests: {cpu: 1}}}]}}`, i, node)))
	}
	objects := func(name string, replicas, cores int) []*unstructured.Unstructured {
		return parse[[]*unstructured.Unstructured](t, "["+manifest("Deployment", name, fmt.Sprint("replicas: ", replicas), fmt.Sprint("cpu: ", cores))+"]")
	}
	for _, test := range []struct {
		remaining, cores int
		want             string
	}{
		{4, 3, "DoesNotFit"},
		{2, 3, "Unproven 2 pods 2"}, // Both remaining pods may stay on node a.
		{2, 4, "DoesNotFit 2 pods 2"},
		{1, 3, "Fits 3 pods 3"},
		{0, 4, "Fits 4 pods 4"},
	} {
		report := evaluate(t.Context(), s, "center/n1", []Arrival{
			{namespace: "pay", Forecast: component.Forecast{Objects: objects("batch", test.remaining, 1), Reduced: true}},
			{namespace: "pay", applications: []string{"ledger"}, Forecast: component.Forecast{Objects: objects("ledger", 1, test.cores)}},
		}, unchanged)
		got := string(report.byApplication["ledger"].Verdict)
		if freed := report.total.Freed; freed != nil {
			got += fmt.Sprintf(" %d pods %s", freed.Pods, &freed.Requests.CPU)
		}
		if got != test.want {
			t.Errorf("%d pods remain, and %d cores arrive: got %s, want %s", test.remaining, test.cores, got, test.want)
		}
	}
}

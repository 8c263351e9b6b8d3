package podupdate

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/internal/ownership"
)

func TestADrainedWorkloadDoesNotStayAtZero(t *testing.T) {
	for name, test := range map[string]struct {
		manager    string
		spec       fields
		live, want int
	}{
		"the drain has ended":             {ownership.PodUpdateManager, fields{}, 0, 1},
		"the drain continues":             {ownership.PodUpdateManager, fields{"replicas": int64(0)}, 0, 0},
		"the workload is running":         {ownership.PodUpdateManager, fields{}, 3, 3},
		"a user has stopped the workload": {"kubectl", fields{}, 0, 0},
	} {
		const text = `{metadata: {managedFields: [{manager: %s, fieldsV1: {"f:spec": {"f:replicas": {}}}}]}, spec: {replicas: %d}}`
		live, u := &appsv1.Deployment{}, &update{}
		if err := yaml.Unmarshal(fmt.Appendf(nil, text, test.manager, test.live), live); err != nil {
			t.Fatal(err)
		}
		u.Desired.Manifest = &unstructured.Unstructured{Object: fields{"spec": test.spec}}
		if got := newWorkload(live).desiredReplicas(u); got != test.want {
			t.Errorf("%s: got %d replicas, want %d", name, got, test.want)
		}
	}
}

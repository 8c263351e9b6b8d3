package render_test

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/render"
)

func TestAReducedShareShrinksWorkloadsAndSuspendsJobs(t *testing.T) {
	const autoscaler = "apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: {minReplicas: 2, maxReplicas: 9}"
	for _, test := range []struct {
		template string
		percent  int32
		want     string
	}{
		{"apiVersion: apps/v1, kind: Deployment, spec: {replicas: 5}", 50, "map[replicas:3]"},
		{"apiVersion: apps/v1, kind: StatefulSet, spec: {replicas: 1}", 1, "map[replicas:1]"},
		{"apiVersion: apps/v1, kind: Deployment, spec: {replicas: 5}", 0, "map[replicas:0]"},
		{autoscaler, 50, "map[maxReplicas:5 minReplicas:1]"},
		{autoscaler, 0, "map[maxReplicas:9 minReplicas:2]"},
		{"apiVersion: batch/v1, kind: Job, spec: {}", 100, "map[suspend:true]"},
		{"apiVersion: batch/v1, kind: CronJob, spec: {}", 50, "map[suspend:true]"},
		{"apiVersion: batch/v1, kind: Job, metadata: {labels: {kueue.x-k8s.io/queue-name: q}}, spec: {parallelism: 2}", 0, "map[parallelism:2]"},
	} {
		template := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{"+test.template+"}"), template); err != nil {
			t.Fatal(err)
		}
		got, err := render.Render(template, render.Target{Share: v1alpha1.PlacementDecision{ReducedToPercent: &test.percent}})
		if err != nil || fmt.Sprint(got.Object["spec"]) != test.want {
			t.Errorf("%s at %d %%: got %v, %v", test.template, test.percent, got, err)
		}
	}
}

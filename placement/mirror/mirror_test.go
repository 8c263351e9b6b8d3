package mirror

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestStatus(t *testing.T) {
	const (
		web      = "apiVersion: apps/v1, kind: Deployment, metadata: {generation: 7}, spec: {replicas: 2}"
		job      = "apiVersion: batch/v1, kind: Job, status: {startTime: '5'}"
		service  = "apiVersion: v1, kind: Service"
		complete = "conditions: [{type: Complete, status: 'True'}]"
		failed   = "conditions: [{type: Failed, status: 'True'}]"
	)
	at := func(healthy bool, replicas int, status string) Copy {
		state, _ := yaml.YAMLToJSON(fmt.Appendf(nil, "{metadata: {generation: 3}, spec: {replicas: %d}, status: {%s}}", replicas, status))
		return Copy{healthy, state}
	}
	done := func(n int) Copy {
		return at(true, n, fmt.Sprintf("observedGeneration: 3, replicas: %d, updatedReplicas: %[1]d", n))
	}
	address := func(ip string) Copy { return at(true, 1, "loadBalancer: {ingress: [{ip: "+ip+"}]}") }
	for name, test := range map[string]struct {
		template string
		copies   []Copy
		divided  bool
		want     string
	}{
		"duplicates are not added up": {web, []Copy{done(2), done(9)}, false, "observedGeneration: 7, replicas: 2, updatedReplicas: 2"},
		"shares are": {web, []Copy{done(1), at(false, 1, "observedGeneration: 3")}, true,
			"observedGeneration: 7, replicas: 1, updatedReplicas: 1"},
		"an old pod anywhere shows": {web, []Copy{done(2), at(false, 2, "observedGeneration: 3, replicas: 3, updatedReplicas: 2")},
			false, "observedGeneration: 7, replicas: 3, updatedReplicas: 2"},
		"so does a controller that lags": {web, []Copy{done(2), at(false, 2, "observedGeneration: 2, replicas: 2, updatedReplicas: 2")},
			false, "observedGeneration: 6, replicas: 2, updatedReplicas: 2"},
		"available only if all are": {web, []Copy{at(false, 2, "conditions: [{type: Available, status: 'True'}]"), at(false, 2, "conditions: []")},
			false, "conditions: []"},
		"a Job runs while any does":   {job, []Copy{at(true, 1, complete), at(true, 1, "active: 1, failed: 1, startTime: '6'")}, false, "active: 1, startTime: '5'"},
		"fails when any does":         {job, []Copy{at(true, 1, complete), at(false, 1, failed)}, false, "startTime: '5', " + failed},
		"and ends after its start":    {job, []Copy{at(true, 1, "completionTime: '4', "+complete)}, false, "startTime: '5', completionTime: '5', " + complete},
		"addresses wait for the last": {service, []Copy{address("a"), at(true, 1, "loadBalancer: {}")}, false, "loadBalancer: {}"},
		"and are then all there":      {service, []Copy{address("a"), address("b"), address("a")}, false, "loadBalancer: {ingress: [{ip: a}, {ip: b}]}"},
	} {
		template := &unstructured.Unstructured{}
		want, err := yaml.YAMLToJSON([]byte("{" + test.want + "}"))
		if err := cmp.Or(err, yaml.Unmarshal([]byte("{"+test.template+"}"), template)); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if got, _ := json.Marshal(Status(template, test.copies, test.divided)); string(got) != string(want) {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
			slices.Reverse(test.copies)
		}
	}
}

package standby

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// savesIn requires that an action saves exactly one object in each of the clusters.
func (f *fleet) savesIn(action func(), clusters ...string) {
	f.t.Helper()
	var saved []string
	f.before = func(cluster string, w Write) {
		if w.SaveFor != "" {
			saved = append(saved, cluster)
		}
	}
	if action(); !slices.Equal(saved, clusters) {
		f.t.Errorf("objects were saved in %v, want %v", saved, clusters)
	}
}

func TestSavedObjects(t *testing.T) {
	run(t, map[string]func(*fleet){
		"switchovers and ordinary edits save nothing": func(f *fleet) {
			f.savesIn(func() {
				f.move("b")
				f.patch("b", web, "spec: {replicas: 4}")
				f.settle()
				f.move("a")
				f.remove("a", keyNamed(web))
				f.settle()
			})
		},
		"a workload that was stopped while its source was unreachable is saved later": func(f *fleet) {
			f.patch("a", web, "spec: {late: true}")
			f.clusters["b"].down = true
			f.move("b")
			f.has("a", web, "spec", "{replicas: 0, late: true}")
			f.clusters["b"].down = false
			f.savesIn(f.settle, "a")
			f.annotated("a", web, annotationUnsaved, "")
		},
		"a move inside a region that was declared lost does not pause copying": func(f *fleet) {
			f.clusters["c"].down = true
			f.move("b")
			f.put("c", web, "metadata: {labels: {app: shop}, annotations: {tripod.dev/standby: shop/2/c}}, spec: {replicas: 9}")
			f.put("c", "Deployment late", three)
			f.clusters["c"].down = false
			f.reports(v1alpha1.ConditionStandbyReady, "Overtaken")
			f.clusters["c"].Cluster.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionRegionEvacuated, Reason: "Lost"}}
			f.savesIn(f.settle, "c")
			f.has("c", web, "spec.replicas", "0")
			f.has("c", "Deployment late", "spec.replicas", "0")
			f.has("b", web, "spec.replicas", "3")
		},
	})
}

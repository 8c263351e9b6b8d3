package standby

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/halt"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// byDriver does to a workload what the driver of a volume does, in its own name.
func (f *fleet) byDriver(cluster, name string, change func(*unstructured.Unstructured, string) bool) {
	o := f.clusters[cluster].Objects[keyNamed(name)].DeepCopy()
	change(o, "dataset.db")
	f.store(cluster, keyNamed(name), o)
}

func TestStandbyObjectsOnAReplicatedVolume(t *testing.T) {
	const set, claim = "StatefulSet db", "PersistentVolumeClaim data-db-0"
	closed := func(f *fleet) {
		f.dataset.Spec.Members[0].Parameters = map[string]string{"claims": "data-db-0"}
		f.put("a", set, "spec: {replicas: 3, volumeClaimTemplates: [{metadata: {name: data}}]}")
		f.put("a", claim, "spec: {volumeName: of-a}")
		f.put("b", claim, "spec: {volumeName: of-b}")
		f.settle()
		f.dataset.Status.Phase = v1alpha1.DatasetClosing
		f.byDriver("a", set, halt.Stop)
		f.byDriver("b", set, halt.Stop)
		f.settle()
		f.has("a", set, "spec.replicas", "0")
		f.dataset.Status.Phase = v1alpha1.DatasetSteady
	}
	run(t, map[string]func(*fleet){
		"the workload starts as it was declared, when both have let go": func(f *fleet) {
			closed(f)
			f.move("b")
			f.has("b", set, "spec.replicas", "0")
			f.byDriver("b", set, halt.Release)
			f.settle()
			f.has("b", set, "spec.replicas", "3")
			f.has("a", set, "spec.replicas", "0")
			f.has("b", claim, "spec.volumeName", "of-b")
		},
		"a move that returns starts the source alone": func(f *fleet) {
			closed(f)
			f.byDriver("a", set, halt.Release)
			f.byDriver("b", set, halt.Release)
			f.settle()
			f.has("a", set, "spec.replicas", "3")
			f.has("b", set, "spec.replicas", "0")
		},
		"only the files that the dataset does not name are warned of": func(f *fleet) {
			closed(f)
			f.put("a", "StatefulSet other", "spec: {volumeClaimTemplates: [{metadata: {name: data}}]}")
			f.settle()
			f.says(checkData, "Warning the volume data of statefulsets.apps/other is not replicated")
		},
	})
}

func TestObjectsThatArgoCDManages(t *testing.T) {
	const tracked = "metadata: {labels: {app: shop, app.kubernetes.io/instance: shop}, annotations: " +
		"{argocd.argoproj.io/tracking-id: 'shop:apps/Deployment:shop/web'}}, "
	run(t, map[string]func(*fleet){
		"a copy is tracked like its source, and follows it": func(f *fleet) {
			f.put("a", web, tracked+three)
			f.settle()
			f.put("a", web, tracked+"spec: {replicas: 3, paused: true}")
			f.settle()
			f.has("b", web, "spec.paused", "true")
			f.move("b")
			f.has("b", web, "metadata.annotations", "{argocd.argoproj.io/tracking-id: 'shop:apps/Deployment:shop/web', tripod.dev/standby: shop/2/b}")
		},
		"the old side is stopped again when it is healed, and its replicas reach no other cluster": func(f *fleet) {
			f.put("a", web, tracked+three)
			f.settle()
			f.move("b")
			f.put("a", web, tracked+"spec: {replicas: 5}")
			f.settle()
			f.has("a", web, "spec.replicas", "0")
			f.move("a")
			f.has("a", web, "spec.replicas", "3")
		},
		"pruning the old side deletes nothing": func(f *fleet) {
			f.put("a", web, tracked+three)
			f.settle()
			f.move("b")
			f.remove("a", keyNamed(web))
			f.settle()
			f.has("a", web, "spec.replicas", "0")
			f.has("b", web, "spec.replicas", "3")
		},
	})
}

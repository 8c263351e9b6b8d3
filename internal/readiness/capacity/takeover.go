package capacity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/hub/api/halt"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

var workloadResources = []schema.GroupVersionResource{appsv1.SchemeGroupVersion.WithResource("deployments"),
	appsv1.SchemeGroupVersion.WithResource("statefulsets"), appsv1.SchemeGroupVersion.WithResource("daemonsets")}

// resolve reads the workloads that a failover would start in the target.
func (t *target) resolve(ctx context.Context, failover takeover) (Arrival, error) {
	arrival := failover.emptyArrival()
	if s := failover.app.Status.Standby; s != nil && len(s.WorkloadOwners) > 0 {
		arrival.Unpredictable = fmt.Sprintf("an operator creates the pods of %s only after a failover", s.WorkloadOwners[0].Name)
	}
	for _, w := range t.workloads[arrival.namespace] {
		holders := halt.Holders(w)
		if slices.Contains(holders, "dataset."+failover.dataset.Name) ||
			len(holders) > 0 && strings.HasPrefix(w.GetAnnotations()[v1alpha1.AnnotationStandby], failover.app.Name+"/") {
			w = w.DeepCopy()
			halt.Restore(w)
			arrival.Objects = append(arrival.Objects, w)
		}
	}
	if failover.restoresIn(t.cluster.Name) {
		restored, err := t.restored(ctx, failover.dataset)
		if err != nil {
			t.Log.Debug("cannot read the workloads that a restore would create", "cluster", failover.dataset.Status.Primary, "error", err)
			arrival.Unpredictable = "the hub cannot read the workloads that would be restored from cluster " + failover.dataset.Status.Primary
		}
		arrival.Objects = append(arrival.Objects, restored...)
	}
	for _, hook := range failover.hooks {
		namespace := cmp.Or(hook.Namespace, arrival.namespace)
		candidates := slices.Concat(arrival.Objects, t.workloads[namespace])
		i := slices.IndexFunc(candidates, func(w *unstructured.Unstructured) bool {
			return w.GetNamespace() == namespace && w.GetName() == hook.Name && w.GetKind() == cmp.Or(hook.Kind, "Deployment")
		})
		if i < 0 {
			arrival.Unpredictable = fmt.Sprintf("a hook scales workload %s, which is not in this cluster or not in an opted-in namespace", hook.Name)
			continue
		}
		scaled := candidates[i].DeepCopy()
		if err := unstructured.SetNestedField(scaled.Object, int64(*hook.Replicas), "spec", "replicas"); err != nil {
			return arrival, err
		}
		arrival.Objects = append(arrival.Objects, scaled)
	}
	return arrival, nil
}

// restored predicts the content of a backup from the active cluster's workloads and claims.
func (t *target) restored(ctx context.Context, d *v1alpha1.Dataset) ([]*unstructured.Unstructured, error) {
	api, err := dynamic.NewForConfig(t.Clusters.RESTConfig(d.Status.Primary))
	if err != nil {
		return nil, err
	}
	namespace, err := api.Resource(corev1.SchemeGroupVersion.WithResource("namespaces")).Get(ctx, d.Namespace, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	source := t.Catalog.Cluster(d.Status.Primary)
	if source == nil || !t.isOptedIn(namespace) {
		return nil, fmt.Errorf("namespace %s is not opted in", d.Namespace)
	}
	objects, err := listObjects(ctx, api, d.Namespace, append(slices.Clone(workloadResources), corev1.SchemeGroupVersion.WithResource("persistentvolumeclaims")))
	classes := t.cluster.Spec.StorageClasses.Changes(source.Spec.StorageClasses)
	for _, o := range objects {
		o.SetUID("")
		o.SetAnnotations(nil)
		unstructured.RemoveNestedField(o.Object, "spec", "volumeName")
		v1alpha1.RenameStorageClasses(o.Object, func(class string) string { return cmp.Or(classes[class], class) })
	}
	return objects, err
}

package capacity

import (
	"cmp"
	"context"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/packing"
	"tripod.dev/tripod/internal/readiness/paging"
)

// fenceQuota is the ResourceQuota that the restore driver removes during a failover.
const fenceQuota = "tripod-fence"

// snapshot is what the hub has read of a cluster.
type snapshot struct {
	packing.Cluster
	limitRanges    []corev1.LimitRange
	runtimeClasses []nodev1.RuntimeClass
	webhooks       []admissionv1.MutatingWebhookConfiguration
}

// target is the state of one check of one cluster.
type target struct {
	*controller
	snapshot
	cluster *v1alpha1.Cluster
	api     kubernetes.Interface
	optedIn map[string]bool
	// workloads holds the workloads of each opted-in namespace. It is nil until a takeover needs it.
	workloads map[string][]*unstructured.Unstructured
}

func (c *controller) readTarget(ctx context.Context, cluster *v1alpha1.Cluster) (*target, error) {
	api, err := c.Clusters.Clientset(cluster.Name)
	if err != nil {
		return nil, err
	}
	t, core, storage := &target{controller: c, cluster: cluster, api: api, optedIn: map[string]bool{}}, api.CoreV1(), api.StorageV1()
	err = cmp.Or(
		list(ctx, core.Nodes().List, &t.Nodes), list(ctx, core.Pods("").List, &t.Pods), list(ctx, core.Namespaces().List, &t.Namespaces),
		list(ctx, core.ResourceQuotas("").List, &t.Quotas), list(ctx, core.LimitRanges("").List, &t.limitRanges),
		list(ctx, core.PersistentVolumeClaims("").List, &t.Claims), list(ctx, core.PersistentVolumes().List, &t.Volumes),
		list(ctx, storage.StorageClasses().List, &t.StorageClasses), list(ctx, storage.CSIDrivers().List, &t.CSIDrivers),
		list(ctx, storage.CSINodes().List, &t.CSINodes), list(ctx, api.NodeV1().RuntimeClasses().List, &t.runtimeClasses),
		list(ctx, api.AdmissionregistrationV1().MutatingWebhookConfigurations().List, &t.webhooks),
	)
	for i := range t.Namespaces {
		t.optedIn[t.Namespaces[i].Name] = c.isOptedIn(&t.Namespaces[i])
	}
	t.Pods = slices.DeleteFunc(t.Pods, func(p corev1.Pod) bool {
		return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
	})
	t.Quotas = slices.DeleteFunc(t.Quotas, func(q corev1.ResourceQuota) bool { return q.Name == fenceQuota })
	return t, err
}

func (t *target) readWorkloads(ctx context.Context) error {
	if t.workloads != nil {
		return nil
	}
	api, err := dynamic.NewForConfig(t.Clusters.RESTConfig(t.cluster.Name))
	if err != nil {
		return err
	}
	all, err := listObjects(ctx, api, metav1.NamespaceAll, workloadResources)
	t.workloads = map[string][]*unstructured.Unstructured{}
	for _, w := range all {
		if t.optedIn[w.GetNamespace()] {
			t.workloads[w.GetNamespace()] = append(t.workloads[w.GetNamespace()], w)
		}
	}
	return err
}

func (c *controller) isOptedIn(namespace metav1.Object) bool {
	inHub := c.Catalog.Namespace(namespace.GetName())
	return inHub != nil && v1alpha1.HubNamespace{Name: inHub.Name, UID: inHub.UID}.Has(namespace.GetLabels())
}

// list appends all pages of a list to into.
func list[T any, L runtime.Object](ctx context.Context, page func(context.Context, metav1.ListOptions) (L, error), into *[]T) error {
	return paging.Each(ctx, page, func(item metav1.Object) {
		item.SetManagedFields(nil)
		*into = append(*into, *any(item).(*T))
	})
}

func listObjects(ctx context.Context, api dynamic.Interface, namespace string, resources []schema.GroupVersionResource) ([]*unstructured.Unstructured, error) {
	var objects []*unstructured.Unstructured
	for _, resource := range resources {
		var items []unstructured.Unstructured
		if err := list(ctx, api.Resource(resource).Namespace(namespace).List, &items); err != nil {
			return nil, err
		}
		for i := range items {
			objects = append(objects, &items[i])
		}
	}
	return objects, nil
}

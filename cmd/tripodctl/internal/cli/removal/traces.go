package removal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/internal/ownership"
)

const agentName = "tripod-agent"

type object = metav1.PartialObjectMetadata

// traces are what a cluster has of Tripod.
type traces struct {
	// own are the objects that came with the agent, or that it made for itself.
	own []*object
	// marked are the users' objects with Tripod's labels or annotations.
	marked []*object
	// tenants are the users' objects in the agent's namespace.
	tenants []*object
}

// scan reads the metadata of all objects of the cluster.
func (a *agent) scan(ctx context.Context) (found traces, err error) {
	for _, kind := range a.kinds {
		for next, more := "", true; more; more = next != "" {
			var page metav1.PartialObjectMetadataList
			page.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
			if err := a.api.List(ctx, &page, client.Limit(500), client.Continue(next)); client.IgnoreNotFound(err) != nil {
				return found, fmt.Errorf("cannot look for Tripod's objects: %w", err)
			}
			for _, o := range page.Items {
				o.SetGroupVersionKind(kind)
				a.sort(&o, &found)
			}
			next = page.Continue
		}
	}
	return found, nil
}

func (a *agent) sort(o *object, into *traces) {
	if o.Kind == "Pod" && o.Labels[record.LabelIsolated] != "" { // Its NetworkPolicy needs the label until the pod has terminated.
		return
	}
	if a.owns(o) {
		into.own = append(into.own, o)
		return
	}
	if unmark(o.DeepCopy()) {
		into.marked = append(into.marked, o)
	}
	inEveryNamespace := o.Kind == "ServiceAccount" && o.Name == "default" || o.Kind == "ConfigMap" && o.Name == "kube-root-ca.crt"
	if o.Namespace == a.namespace && !inEveryNamespace && len(o.OwnerReferences) == 0 {
		into.tenants = append(into.tenants, o)
	}
}

func (a *agent) owns(o *object) bool {
	named := o.Name == agentName || strings.HasPrefix(o.Name, agentName+"-") || o.Labels["app.kubernetes.io/name"] == agentName
	switch {
	case o.Labels["tripod.dev/prober"] != "" && strings.HasPrefix(o.Name, "tripod-prober"): // Unmarking its pods would orphan them.
		return true
	case o.Labels[v1alpha1.LabelManagedBy] != "" || len(o.OwnerReferences) > 0 || v1alpha1.HoldsData(o.GroupVersionKind().Group, o.Kind):
		return false
	case o.Kind == "Namespace":
		return o.Labels["app.kubernetes.io/managed-by"] == agentName && o.Labels["tripod.dev/drill"] != ""
	case o.Kind == "Secret" && o.Labels["app.kubernetes.io/managed-by"] == agentName:
		return true
	case o.Kind == "Secret" && o.Labels["owner"] == "helm":
		return a.release == client.ObjectKey{Namespace: o.Namespace, Name: o.Labels["name"]}
	case o.Namespace == a.namespace:
		return named || o.Kind == "ConfigMap" && o.Labels[record.LabelType] != ""
	}
	return named && slices.Contains([]string{"ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding", "PriorityClass",
		"ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding", "MutatingWebhookConfiguration"}, o.Kind)
}

// unmark takes Tripod's labels, annotations and field ownership from an object, and says
// whether it had any.
func unmark(o *object) (changed bool) {
	if o.Labels[ownership.LabelServing] != "" && o.Annotations[corev1.PodDeletionCost] == ownership.DrainingCost {
		delete(o.Annotations, corev1.PodDeletionCost)
	}
	for _, marks := range []map[string]string{o.Labels, o.Annotations} {
		for key := range marks {
			if strings.HasPrefix(key, v1alpha1.GroupVersion.Group+"/") || isPodUpdateLabel(key) {
				delete(marks, key)
				changed = true
			}
		}
	}
	managers := len(o.ManagedFields)
	o.ManagedFields = slices.DeleteFunc(o.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return strings.HasPrefix(e.Manager, v1alpha1.FieldManager) })
	if len(o.ManagedFields) == managers {
		return changed
	}
	if len(o.ManagedFields) == 0 {
		o.ManagedFields = []metav1.ManagedFieldsEntry{{}} // the API server ignores an empty list
	}
	return true
}

// scannable are the kinds that can hold a trace. Events end by themselves.
func scannable(lists []*metav1.APIResourceList) (kinds []schema.GroupVersionKind) {
	for _, list := range lists {
		for _, r := range list.APIResources {
			if slices.Contains(r.Verbs, "list") && slices.Contains(r.Verbs, "patch") && r.Kind != "Event" {
				kinds = append(kinds, schema.FromAPIVersionAndKind(list.GroupVersion, r.Kind))
			}
		}
	}
	slices.SortFunc(kinds, func(a, b schema.GroupVersionKind) int { return strings.Compare(a.Kind, b.Kind) })
	return kinds
}

func listed(objects []*object) string {
	var lines strings.Builder
	for _, o := range objects {
		fmt.Fprintf(&lines, "\n      %s %s", o.Kind, strings.TrimPrefix(o.Namespace+"/"+o.Name, "/"))
	}
	return lines.String()
}

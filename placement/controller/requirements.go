package controller

import (
	"cmp"
	"iter"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// maxNeeds limits each list.
const maxNeeds = 64

// requirement is what one template requires of a cluster.
type requirement struct {
	placement.Template
	customKinds, storageClasses, images []string
	// podLabels are a workload's pod labels. budget is set for a disruption budget with an absolute
	// number.
	podLabels labels.Set
	budget    *budget
}

// requirementOf returns false for a template without requirements.
func requirementOf(o *unstructured.Unstructured) (requirement, bool) {
	d := requirement{Template: placement.TemplateFrom(o)}
	if group := o.GroupVersionKind().Group; v1alpha1.IsCustomGroup(group) {
		d.customKinds = []string{o.GetKind() + "." + group}
	}
	spec, _ := o.Object["spec"].(map[string]any)
	find(spec, "storageClassName", &d.storageClasses)
	find(spec["template"], "image", &d.images)
	d.podLabels, _, _ = unstructured.NestedStringMap(spec, "template", "metadata", "labels")
	d.budget = budgetOf(o)
	return d, d.Replicas != nil || d.Autoscaler != nil || d.budget != nil || len(d.customKinds)+len(d.storageClasses)+len(d.images) > 0
}

// needs sums up what the templates require of a cluster, for the preflight checks.
func needs(shares []v1alpha1.PlacementDecision, requirements iter.Seq[requirement]) *v1alpha1.PlacementNeeds {
	var n v1alpha1.PlacementNeeds
	for d := range requirements {
		n.CustomKinds = append(n.CustomKinds, d.customKinds...)
		n.StorageClasses = append(n.StorageClasses, d.storageClasses...)
		n.Images = append(n.Images, d.images...)
	}
	n.CustomKinds, n.StorageClasses, n.Images = firstNames(n.CustomKinds), firstNames(n.StorageClasses), firstNames(n.Images)
	for _, share := range shares {
		var sum placement.Amount
		for t := range requirements {
			if t.Replicas != nil {
				pods := share.Reduce(int64(*cmp.Or(placement.ReplicasFor(share, t.Ref), t.Replicas)))
				sum.MilliCPU += pods * t.Requests.MilliCPU
				sum.Bytes += pods * t.Requests.Bytes
			}
		}
		n.Shares = append(n.Shares, v1alpha1.ShareRequests{Cluster: share.Cluster, Requests: v1alpha1.Resources{
			CPU: *resource.NewMilliQuantity(sum.MilliCPU, resource.DecimalSI), Memory: *resource.NewQuantity(sum.Bytes, resource.BinarySI)}})
	}
	return &n
}

// find collects the string values of a field at any depth.
func find(in any, field string, into *[]string) {
	switch x := in.(type) {
	case map[string]any:
		for name, v := range x {
			if text, ok := v.(string); ok && name == field && text != "" {
				*into = append(*into, text)
				continue
			}
			find(v, field, into)
		}
	case []any:
		for _, v := range x {
			find(v, field, into)
		}
	}
}

func firstNames(names []string) []string {
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), maxNeeds)]
}

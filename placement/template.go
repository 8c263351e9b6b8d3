package placement

import (
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/internal/release/workload"
)

// TemplateFrom reads what a decision needs from a template object. Any kind
// with an integer spec.replicas is scaled, so a user's CRD is too.
func TemplateFrom(obj *unstructured.Unstructured) Template {
	t := Template{Ref: ReferenceOf(obj), Autoscaler: autoscalerFrom(obj)}
	if n, ok, err := unstructured.NestedInt64(obj.Object, "spec", "replicas"); err == nil && ok {
		t.Replicas, t.ReplicasDefaulted = new(int32(n)), !workload.DeclaresReplicas(obj, n)
	}
	containers, _, _ := unstructured.NestedSlice(obj.Object, "spec", "template", "spec", "containers")
	for _, c := range containers {
		container, ok := c.(map[string]any)
		if !ok {
			continue
		}
		t.Requests.MilliCPU += quantity(container, "cpu").MilliValue()
		t.Requests.Bytes += quantity(container, "memory").Value()
	}
	return t
}

// ReferenceOf names an object.
func ReferenceOf(obj *unstructured.Unstructured) v1alpha1.TemplateReference {
	return v1alpha1.TemplateReference{
		APIVersion: obj.GetAPIVersion(), Kind: obj.GetKind(),
		Namespace: obj.GetNamespace(), Name: obj.GetName(),
	}
}

func quantity(container map[string]any, name string) *resource.Quantity {
	s, _, _ := unstructured.NestedString(container, "resources", "requests", name)
	q, err := resource.ParseQuantity(s)
	if err != nil {
		return &resource.Quantity{}
	}
	return &q
}

// ClusterFrom reads what a decision needs from a Cluster. Condition Leased is
// the leader's word: True is held, False is surely over, anything else unknown.
func ClusterFrom(c *v1alpha1.Cluster) Cluster {
	out := Cluster{
		Name: c.Name, Region: c.Spec.Region, Center: c.Spec.Center, Labels: c.Labels,
		Accepted: c.Spec.Admission == v1alpha1.AdmissionAccepted, Taints: c.Spec.Taints, StorageClasses: c.Spec.StorageClasses,
		Maintenance: c.MaintenanceStage(),
	}
	if leased := meta.FindStatusCondition(c.Status.Conditions, v1alpha1.ConditionLeased); leased != nil {
		switch leased.Status {
		case metav1.ConditionTrue:
			out.Lease = LeaseHeld
		case metav1.ConditionFalse:
			out.Lease = LeaseOver
		}
	}
	if k := c.Status.Kubernetes; k != nil {
		out.Free = &Amount{
			MilliCPU: max(0, k.Allocatable.CPU.MilliValue()-k.Requested.CPU.MilliValue()),
			Bytes:    max(0, k.Allocatable.Memory.Value()-k.Requested.Memory.Value()),
		}
	}
	return out
}

// SameObject tells whether two references mean one object: the version of its
// API does not matter.
func SameObject(a, b v1alpha1.TemplateReference) bool {
	return unversioned(a) == unversioned(b)
}

func unversioned(ref v1alpha1.TemplateReference) v1alpha1.TemplateReference {
	ref.APIVersion = ref.GroupVersionKind().Group
	return ref
}

// DividedReplicas is the number of a template's replicas that a placement divides, or 0.
func DividedReplicas(p *v1alpha1.Placement, template *unstructured.Unstructured) int32 {
	if n, _, _ := unstructured.NestedInt64(template.Object, "spec", "replicas"); divides(p) {
		return int32(n)
	}
	return 0
}

// Resource is how the hub serves a kind.
type Resource struct {
	schema.GroupVersionResource
	// ClusterWide is true if its objects are in no namespace.
	ClusterWide bool
}

// Package cnpg reads and edits the Cluster objects of CloudNativePG. It uses unstructured objects, so that it preserves the fields
// of every version of the operator.
package cnpg

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	// Driver is the value of Dataset.spec.driver for a Cluster.
	Driver = "cloudnativepg"
	// AnnotationState holds the driver's state.
	AnnotationState = "tripod.dev/replica-state"
	// LabelCluster is the operator's label on the pods, claims and other objects of a Cluster.
	LabelCluster = "cnpg.io/cluster"
	// Port is the port of every instance.
	Port = 5432
	// PhaseHealthy is the status.phase of a Cluster for which the operator has nothing to do.
	PhaseHealthy = "Cluster in healthy state"

	annotationFenced = "cnpg.io/fencedInstances"
	allInstances     = `["*"]`
	// detached names an external cluster that cannot be reached. The operator requires a source for every replica cluster.
	detached = "tripod-detached"
)

// GroupVersion is the operator's API.
var GroupVersion = schema.GroupVersion{Group: "postgresql.cnpg.io", Version: "v1"}

// Cluster is a Cluster object. Its methods change only the object in memory.
type Cluster struct{ *unstructured.Unstructured }

// New returns a Cluster without a spec.
func New(namespace, name string) Cluster {
	c := Cluster{&unstructured.Unstructured{}}
	c.SetGroupVersionKind(GroupVersion.WithKind("Cluster"))
	c.SetNamespace(namespace)
	c.SetName(name)
	return c
}

// Text returns a string field, which is empty if it is missing.
func (c Cluster) Text(path ...string) string {
	text, _, _ := unstructured.NestedString(c.Object, path...)
	return text
}

// Set sets a field to a JSON value.
func (c Cluster) Set(value any, path ...string) {
	_ = unstructured.SetNestedField(c.Object, value, path...) // The CRD's schema guarantees that the parents are objects.
}

// Remove deletes a field.
func (c Cluster) Remove(path ...string) { unstructured.RemoveNestedField(c.Object, path...) }

// CopyField copies a field from another Cluster, if it is set there.
func (c Cluster) CopyField(from Cluster, path ...string) {
	if value, found, _ := unstructured.NestedFieldNoCopy(from.Object, path...); found {
		c.Set(value, path...)
	}
}

// Selector selects the objects that the operator has created for the Cluster.
func (c Cluster) Selector() metav1.ListOptions {
	return metav1.ListOptions{LabelSelector: LabelCluster + "=" + c.GetName()}
}

// PrimarySelector selects the pod of a Cluster's primary instance.
func PrimarySelector(cluster string) map[string]string {
	return map[string]string{LabelCluster: cluster, "cnpg.io/instanceRole": "primary"}
}

// Self is the Cluster's name in the distributed topology.
func (c Cluster) Self() string { return c.Text("spec", "replica", "self") }

// IsReplica reports whether the spec asks for a replica cluster. It requires that Self is set.
func (c Cluster) IsReplica() bool { return c.Text("spec", "replica", "primary") != c.Self() }

// IsDemoting reports whether the operator is turning a primary cluster into a replica cluster.
func (c Cluster) IsDemoting() bool {
	inProgress, _, _ := unstructured.NestedBool(c.Object, "status", "switchReplicaClusterStatus", "inProgress")
	return inProgress
}

// IsFenced reports whether all instances are asked to stop PostgreSQL.
func (c Cluster) IsFenced() bool { return c.GetAnnotations()[annotationFenced] == allInstances }

// Fence asks all instances to stop PostgreSQL.
func (c Cluster) Fence() { c.Set(allInstances, "metadata", "annotations", annotationFenced) }

// Unfence reverses Fence.
func (c Cluster) Unfence() { c.Remove("metadata", "annotations", annotationFenced) }

// Follow makes the Cluster a replica of one of its external clusters.
func (c Cluster) Follow(primary string) {
	c.Set(primary, "spec", "replica", "primary")
	c.Set(primary, "spec", "replica", "source")
	c.Remove("spec", "replica", "promotionToken")
}

// Detach makes the Cluster a replica that receives no WAL.
func (c Cluster) Detach() {
	c.SetExternal(External{"name": detached, "connectionParameters": map[string]any{"host": "/" + detached}})
	c.Follow(detached)
}

// Promote makes the Cluster the primary. If token is not empty, the operator first waits for the checkpoint that it names.
func (c Cluster) Promote(token string) {
	c.Set(c.Self(), "spec", "replica", "primary")
	if c.Remove("spec", "replica", "promotionToken"); token != "" {
		c.Set(token, "spec", "replica", "promotionToken")
	}
}

// Manifest returns a new Cluster with the same name and spec.
func (c Cluster) Manifest() Cluster {
	manifest := New(c.GetNamespace(), c.GetName())
	manifest.CopyField(c, "spec")
	return manifest
}

// CloneFrom makes a new Cluster start as a replica of one of its external clusters. It keeps the application's database, owner
// and Secret, because the operator resets that owner's password after a promotion.
func (c Cluster) CloneFrom(source string) {
	clone := map[string]any{"source": source}
	methods, _, _ := unstructured.NestedMap(c.Object, "spec", "bootstrap")
	for _, method := range slices.Sorted(maps.Keys(methods)) {
		for _, field := range []string{"database", "owner", "secret"} {
			if value, found, _ := unstructured.NestedFieldNoCopy(methods, method, field); found {
				clone[field] = value
			}
		}
	}
	c.Set(map[string]any{"pg_basebackup": clone}, "spec", "bootstrap")
	c.Follow(source)
}

// Package standby decides what becomes of the objects of a standby application: which
// cluster is their source, which copies are written, stopped, started or deleted, and what a
// cluster lacks. It is pure. standby/controller watches, commits and writes.
//
// Direct says what is to be committed, and Plan what follows from the committed state. A Planner
// computes both incrementally.
package standby

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Holder is the name under which standby applications keep workloads stopped.
const Holder = "standby"

// Resources that have rules of their own, as a Key names them.
const (
	secrets         = "secrets"
	claims          = "persistentvolumeclaims"
	statefulSets    = "statefulsets.apps"
	serviceAccounts = "serviceaccounts"
	pods            = "pods"
	cronJobs        = "cronjobs.batch"
	replicaSets     = "replicasets.apps"
	autoscalers     = "horizontalpodautoscalers.autoscaling"
)

// Key names an object of the application's namespace, or a class of a cluster.
type Key struct {
	// Resource is such as deployments.apps.
	Resource, Name string
}

func (k Key) String() string { return k.Resource + "/" + k.Name }

// Holdings are objects as an API server has sent them. Nothing changes them.
type Holdings map[Key]*unstructured.Unstructured

func compareKeys(a, b Key) int {
	return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Name, b.Name))
}

// Site is what is known of one cluster.
type Site struct {
	// Objects are all in the namespace that are of the application's resources, the pods and ReplicaSets of
	// operators, and the cluster's Classes. Nil while the cluster is not seen; Unseen then says why.
	Objects Holdings
	Unseen  string
	// Changed lists the keys of Objects that were added, replaced or removed since the previous Planner.Update.
	Changed []Key
	// Unscalable lists the included resources that have no scale subresource.
	Unscalable []string
	// Unserved are the application's resources that the cluster does not have.
	Unserved []string
	// Deleted are the last states of the objects whose deletion was witnessed, since the
	// committed checkpoints and up to Checkpoints.
	Deleted     []Deletion
	Checkpoints map[string]string
	// Refused says why the last write of an object has failed.
	Refused map[Key]string
	// Drifting maps each copy that the hub must restore repeatedly to the field manager that changed it last.
	Drifting map[Key]string
	// Cluster is the hub's object; nil if there is none.
	Cluster *v1alpha1.Cluster
}

func (s Site) storageClasses() v1alpha1.StorageClasses {
	if s.Cluster == nil {
		return nil
	}
	return s.Cluster.Spec.StorageClasses
}

// declaredLost is true from the operators' declaration that the cluster's region is lost until its return begins.
func (s Site) declaredLost() bool {
	if s.Cluster == nil {
		return false
	}
	evacuated := meta.FindStatusCondition(s.Cluster.Status.Conditions, v1alpha1.ConditionRegionEvacuated)
	return evacuated != nil && evacuated.Reason == "Lost"
}

func (s Site) missingImages() []string {
	if s.Cluster == nil || s.Cluster.Status.Kubernetes == nil {
		return nil
	}
	return s.Cluster.Status.Kubernetes.MissingImages
}

// Deletion is one that a watch has told of.
type Deletion struct {
	Key    Key
	Object *unstructured.Unstructured
}

// World is everything that a decision about one application depends on.
type World struct {
	// App has spec.standby. Its status is the committed one.
	App *v1alpha1.Application
	// Datasets are those of the application that exist.
	Datasets []*v1alpha1.Dataset
	// Rivals are the other standby applications of the namespace.
	Rivals []*v1alpha1.Application
	// Sites are by the names of spec.standby.clusters.
	Sites map[string]Site
	// Admit, if set, refuses an object that may not go to another cluster.
	Admit func(*unstructured.Unstructured) error
	// AdmitVersion must change whenever Admit may give another answer for the same object.
	AdmitVersion string
}

func statusOf(app *v1alpha1.Application) v1alpha1.StandbyStatus {
	if app.Status.Standby == nil {
		return v1alpha1.StandbyStatus{}
	}
	return *app.Status.Standby
}

// mark is v1alpha1.AnnotationStandby. The zero mark is that of an object without one.
type mark struct {
	app    string
	epoch  int64
	active string
}

func markOf(o *unstructured.Unstructured) mark {
	parts := strings.Split(annotation(o, v1alpha1.AnnotationStandby), "/")
	if len(parts) != 3 {
		return mark{}
	}
	epoch, err := strconv.ParseInt(parts[1], 10, 48) // leaves room to count on
	if err != nil {
		return mark{}
	}
	return mark{parts[0], epoch, parts[2]}
}

func (m mark) put(o *unstructured.Unstructured) {
	// metadata is a map
	_ = unstructured.SetNestedField(o.Object, fmt.Sprintf("%s/%d/%s", m.app, m.epoch, m.active), "metadata", "annotations", v1alpha1.AnnotationStandby)
}

// text is a string field of an object, or empty.
func text(o map[string]any, path ...string) string {
	value, _, _ := unstructured.NestedString(o, path...)
	return value
}

func annotation(o *unstructured.Unstructured, name string) string {
	return text(o.Object, "metadata", "annotations", name)
}

// number is an integer field of an object, or 0.
func number(o *unstructured.Unstructured, path ...string) int64 {
	value, _, _ := unstructured.NestedInt64(o.Object, path...)
	return value
}

// list is the objects of a list field, shared with o.
func list(o map[string]any, path ...string) (items []map[string]any) {
	value, _, _ := unstructured.NestedFieldNoCopy(o, path...)
	all, _ := value.([]any)
	for _, item := range all {
		if object, ok := item.(map[string]any); ok {
			items = append(items, object)
		}
	}
	return items
}

// walk visits every field below a value, with the object that has it.
func walk(value any, visit func(parent map[string]any, field string)) {
	switch v := value.(type) {
	case map[string]any:
		for field := range v {
			visit(v, field)
			walk(v[field], visit)
		}
	case []any:
		for _, item := range v {
			walk(item, visit)
		}
	}
}

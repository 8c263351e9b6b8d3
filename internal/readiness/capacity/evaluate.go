package capacity

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/packing"
)

// maxPodGroups bounds the proof, whose time grows with the square of the number of distinct pods.
const maxPodGroups = 5000

// admitter returns a pod as the cluster's admission plugins would change it. If they may change or reject it in unknown ways,
// the admitter returns the unchanged pod and an error, whose text appears in the status.
type admitter func(*corev1.Pod) (*corev1.Pod, error)

// evaluation is the state of the check of one outage in one cluster.
type evaluation struct {
	snapshot
	*lossReport
	// workloads and their applications are indexed by workload.String.
	workloads    map[string]*workload
	applications map[string][]string
	// incomplete is true if unknown pods would also arrive, which invalidates every proof that pods fit.
	incomplete bool
}

func evaluateArrivals(ctx context.Context, s snapshot, loss string, arrivals []Arrival, admit admitter) *lossReport {
	e := &evaluation{snapshot: s, lossReport: newLossReport(loss), workloads: map[string]*workload{}, applications: map[string][]string{}}
	for _, arrival := range arrivals {
		e.add(arrival)
	}
	var additional []packing.Replicas
	var owners []string
	for _, name := range slices.Sorted(maps.Keys(e.workloads)) {
		pods, err := e.additionalPods(e.workloads[name], admit)
		if err != nil {
			e.unpredictable(e.applications[name], name+": "+err.Error())
		}
		for _, replicas := range pods {
			additional, owners = append(additional, replicas), append(owners, name)
			e.total.Pods += int32(replicas.Count)
		}
	}
	for i, result := range e.check(ctx, additional) {
		if result.Verdict != v1alpha1.CapacityFits {
			result.Reason = owners[i] + ": " + result.Reason
		} else if e.incomplete {
			result = packing.Result{Verdict: v1alpha1.CapacityUnproven, Reason: "the outage also brings pods that the hub cannot predict"}
		}
		e.record(e.applications[owners[i]], result.Verdict, result.Reason)
	}
	return e.lossReport
}

func (e *evaluation) check(ctx context.Context, additional []packing.Replicas) []packing.Result {
	if len(additional) <= maxPodGroups {
		return packing.Check(ctx, &e.Cluster, additional)
	}
	reason := fmt.Sprintf("the hub checks at most %d distinct pods for each outage", maxPodGroups)
	return slices.Repeat([]packing.Result{{Verdict: v1alpha1.CapacityUnproven, Reason: reason}}, len(additional))
}

func (e *evaluation) unpredictable(applications []string, reason string) {
	e.incomplete = true
	e.record(applications, v1alpha1.CapacityUnproven, reason)
}

func (e *evaluation) add(a Arrival) {
	if a.Unplaced != "" {
		e.record(a.applications, v1alpha1.CapacityDoesNotFit, a.Unplaced)
	}
	if a.Unpredictable != "" {
		e.unpredictable(a.applications, a.Unpredictable)
	}
	if !slices.ContainsFunc(e.Namespaces, func(n corev1.Namespace) bool { return n.Name == a.namespace }) {
		e.Namespaces = append(slices.Clip(e.Namespaces),
			corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: a.namespace, Labels: map[string]string{corev1.LabelMetadataName: a.namespace}}})
	}
	for _, o := range a.Objects {
		w, err := parseWorkload(o)
		if err := cmp.Or(err, e.addDependency(o)); err != nil {
			e.unpredictable(a.applications, fmt.Sprintf("the hub cannot evaluate %s %s/%s: %v", o.GetKind(), o.GetNamespace(), o.GetName(), err))
		} else if w != nil {
			name := w.String()
			e.applications[name] = append(e.applications[name], a.applications...)
			if other := e.workloads[name]; other == nil || other.replicas() < w.replicas() { // A hook may scale a standby's workload.
				e.workloads[name] = w
			}
		}
	}
}

// addDependency adds an object that would be created with the pods, and that affects their admission or scheduling.
func (s *snapshot) addDependency(o *unstructured.Unstructured) error {
	switch o.GroupVersionKind().GroupKind().String() {
	case "PersistentVolumeClaim":
		if !contains(s.Claims, o) {
			return addIfAbsent(&s.NewClaims, o)
		}
	case "ResourceQuota":
		return addIfAbsent(&s.Quotas, o)
	case "LimitRange":
		return addIfAbsent(&s.limitRanges, o)
	case "StorageClass.storage.k8s.io":
		return addIfAbsent(&s.StorageClasses, o)
	case "RuntimeClass.node.k8s.io":
		return addIfAbsent(&s.runtimeClasses, o)
	}
	return nil
}

func contains[T any](objects []T, o metav1.Object) bool {
	for i := range objects {
		if other := any(&objects[i]).(metav1.Object); other.GetName() == o.GetName() && other.GetNamespace() == o.GetNamespace() {
			return true
		}
	}
	return false
}

func addIfAbsent[T any](objects *[]T, o *unstructured.Unstructured) error {
	var typed T
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &typed); err != nil || contains(*objects, o) {
		return err
	}
	*objects = append(slices.Clip(*objects), typed) // The evaluations of other outages share the array.
	return nil
}

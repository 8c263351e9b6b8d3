package capacity

import (
	"cmp"
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	podresource "k8s.io/component-helpers/resource"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// evaluate checks all arrivals together, after the reduced Placements have stopped their surplus pods. It does not change
// the snapshot's objects. A ReplicaSet chooses the pods that it stops, so Fits must hold for each of its choices.
func evaluate(ctx context.Context, s snapshot, loss string, arrivals []Arrival, admit admitter) *lossReport {
	likely, certain := s.yieldedPods(arrivals)
	report := evaluateArrivals(ctx, s.without(likely), loss, arrivals, admit)
	if certain.Len() < likely.Len() {
		// The remaining pods of the reduced workloads are not additional, so this check has the same arrivals.
		proof := evaluateArrivals(ctx, s.without(certain), loss, arrivals, admit)
		const doubt = "the pods fit only if the reduced Placements stop their pods evenly on all nodes"
		for name, result := range proof.byApplication {
			if result.Verdict != v1alpha1.CapacityFits && report.byApplication[name].Verdict == v1alpha1.CapacityFits {
				report.record([]string{name}, v1alpha1.CapacityUnproven, doubt)
			}
		}
		if proof.total.Verdict != v1alpha1.CapacityFits && report.total.Verdict == v1alpha1.CapacityFits {
			report.record(nil, v1alpha1.CapacityUnproven, doubt)
		}
	}
	if likely.Len() > 0 {
		report.total.Freed = &v1alpha1.FreedCapacity{Pods: int32(likely.Len())}
		report.record(nil, v1alpha1.CapacityFits, "")
	}
	for i := range likely {
		requests := podresource.PodRequests(&s.Pods[i], podresource.PodResourcesOptions{})
		report.total.Freed.Requests.CPU.Add(*requests.Cpu())
		report.total.Freed.Requests.Memory.Add(*requests.Memory())
	}
	return report
}

// yieldedPods returns indexes of s.Pods. likely has as many pods as will stop, taken from the fullest nodes first, as a
// ReplicaSet prefers. certain has those that a node loses even if it keeps as many of the workload's pods as it can.
func (s snapshot) yieldedPods(arrivals []Arrival) (likely, certain sets.Set[int]) {
	likely, certain = sets.New[int](), sets.New[int]()
	for _, a := range arrivals {
		for _, o := range a.Objects {
			w, _ := parseWorkload(o) // The evaluation reports the error.
			if !a.Reduced || w == nil || w.Kind == "DaemonSet" {
				continue
			}
			ranks, onNode := map[int]int{}, map[string]int{}
			for i := range s.Pods {
				if pod := &s.Pods[i]; w.owns(pod) {
					ranks[i] = onNode[pod.Spec.NodeName]
					onNode[pod.Spec.NodeName]++
				}
			}
			owned := slices.SortedFunc(maps.Keys(ranks), func(a, b int) int { return cmp.Or(ranks[a]-ranks[b], a-b) })
			for _, i := range owned[min(len(owned), w.replicas()):] {
				if likely.Insert(i); ranks[i] >= w.replicas() {
					certain.Insert(i)
				}
			}
		}
	}
	return likely, certain
}

func (s snapshot) without(pods sets.Set[int]) snapshot {
	if pods.Len() == 0 {
		return s
	}
	remaining := make([]corev1.Pod, 0, len(s.Pods))
	for i := range s.Pods {
		if !pods.Has(i) {
			remaining = append(remaining, s.Pods[i])
		}
	}
	s.Pods = remaining
	return s
}

package inspection

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

// nodesPerRound limits the load on a large cluster's API server.
const nodesPerRound = 32

// rotation chooses the nodes of one cluster for each round.
type rotation struct {
	round int
	// suspects are the nodes that the current problems name. They take part in every round, so that a problem does not
	// disappear when other nodes have their turn.
	suspects []string
}

type nodeResult struct {
	matrix.Result
	node string
}

// next returns indexes into pods. Each index comes first once in len(pods) rounds.
func (r *rotation) next(pods []corev1.Pod) (selected []int) {
	r.round++
	stride := (len(pods) + nodesPerRound - 1) / nodesPerRound
	for offset := range pods {
		if i := (r.round + offset) % len(pods); offset%stride == 0 || slices.Contains(r.suspects, pods[i].Spec.NodeName) {
			selected = append(selected, i)
		}
	}
	return selected
}

// merge returns the worst result of each row, and updates the suspects.
func (r *rotation) merge(results []nodeResult) (merged []matrix.Result) {
	rows := map[string][]nodeResult{}
	for _, result := range results {
		row := matrix.Row(result.Result)
		rows[row] = append(rows[row], result)
	}
	r.suspects = nil
	for _, row := range slices.Sorted(maps.Keys(rows)) {
		worst := slices.MaxFunc(rows[row], compareNodeResults)
		if worst.State != v1alpha1.InspectionPassed && worst.node != "" {
			r.suspects = append(r.suspects, worst.node)
		}
		merged = append(merged, worst.Result)
	}
	return merged
}

func compareNodeResults(a, b nodeResult) int {
	skewA, skewB := ptr.Deref(a.ClockSkewMillis, 0), ptr.Deref(b.ClockSkewMillis, 0)
	return cmp.Or(matrix.BySeverity(a.Result, b.Result), cmp.Compare(ptr.Deref(a.LossPercent, 0), ptr.Deref(b.LossPercent, 0)),
		cmp.Compare(a.LatencyMicros, b.LatencyMicros), cmp.Compare(max(skewA, -skewA), max(skewB, -skewB)))
}

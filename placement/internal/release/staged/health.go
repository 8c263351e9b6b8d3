package staged

import (
	"cmp"

	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Health is what a cluster has reported about a Placement's committed assignment.
type Health struct {
	// Unhealthy describes an object that is not healthy or not confirmed. It is empty if there is none.
	Unhealthy string
	// Workloads holds the reports of the managed workloads. A workload without a current report has a nil value.
	Workloads map[delta.ID]*agentv1.PodUpdateStatus
}

// UpdatedPods counts the ready pods of each workload's candidate, or of its base if it has no candidate.
func (h Health) UpdatedPods() (pods int32) {
	for _, status := range h.Workloads {
		pods += cmp.Or(status.GetCandidate(), status.GetBase()).GetReady()
	}
	return pods
}

// Package order decides the progress of a ReleaseOrder. It is pure: time, health, approvals and measurements arrive as
// data. All progress is in the order's status, so one write commits a step, its assignments and its report entries.
package order

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/internal/release"
)

// Input is what the leader knows besides the order.
type Input struct {
	Now time.Time
	// Applications corresponds to spec.applications.
	Applications []Application
	// Queued is the result of WhyQueued. It matters only until the order has started.
	Queued string
	// Frozen describes a freeze window that applies to one of the Placements, if any.
	Frozen    string
	Approvals []*v1alpha1.Approval
	// Results are in the order of their arrival. A result that the status already includes has no effect.
	Results []Result
}

// Application is the observed state of one application.
type Application struct {
	// Placement is nil if it does not exist. It must not be older than the version that any earlier leader has seen.
	Placement *v1alpha1.Placement
	// Clusters are those in the Placement's status.release.
	Clusters []Cluster
	// RequiredApprovals is the setting of the Placement's namespace.
	RequiredApprovals int32
	// Cell is needed only for planning.
	Cell string
	// Active lists the active clusters of the Placement's Application. It is needed only while MigrationIsNext.
	Active []string
	// KeySpace is that of the application's cell, or nil. It is needed only while MigrationIsNext, and must not come from a cache.
	KeySpace *v1alpha1.KeySpace
}

// Cluster is the observed state of an application in one cluster.
type Cluster struct {
	release.Cluster
	Site placement.Cluster
	// Assigned is the Placement's committed assignment. Health and pods refer to it.
	Assigned v1alpha1.ClusterRevision
	// Replicas, Base and Candidate describe the changed managed workloads, or all managed ones if none changes.
	// Unreported is true if one of them has no current report.
	Replicas        int32
	Base, Candidate Pods
	Unreported      bool
	// Hosts names the hosts that the pods of those workloads represent.
	Hosts []string

	// Refusal says why the cluster cannot get the revision. It and the following fields are needed only for planning.
	Refusal error
	// ChangesPods is true if a managed workload changes, and HasGateway if a gateway routes to such a workload.
	ChangesPods, HasGateway bool
}

// Pods describes the pods of one revision.
type Pods struct {
	Selectors []string
	Ready     int32
	// Hosts names the hosts that the ready pods represent.
	Hosts []string
}

// Timers measure the current step. They exist only in the leader's memory, so a new leader never counts time that it
// has not observed.
type Timers struct {
	step string
	// deadlines corresponds to spec.applications.
	deadlines       []release.Deadline
	soakingSince    time.Time
	cancellingSince time.Time
}

// Outcome is the result of Advance besides the status.
type Outcome struct {
	// Entries must be committed together with the status.
	Entries []releaseorder.Entry
	// RequeueAfter is the time until the next timer expires, or 0 if none runs.
	RequeueAfter time.Duration
}

// WhyQueued says which other order keeps an order from starting, or returns an empty string.
func WhyQueued(o *v1alpha1.ReleaseOrder, others []*v1alpha1.ReleaseOrder) string {
	byAge := func(a, b *v1alpha1.ReleaseOrder) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	}
	placements := sets.New[types.NamespacedName]()
	for _, app := range o.Spec.Applications {
		placements.Insert(releaseorder.PlacementOf(o, app))
	}
	for _, other := range slices.SortedFunc(slices.Values(others), byAge) {
		if other.UID == o.UID || other.Status.Finished() || other.Status.StartedAt == nil && byAge(o, other) < 0 {
			continue
		}
		for _, app := range other.Spec.Applications {
			if key := releaseorder.PlacementOf(other, app); placements.Has(key) {
				return fmt.Sprintf("the order waits for ReleaseOrder %s/%s, which also releases Placement %s", other.Namespace, other.Name, key)
			}
		}
	}
	return ""
}

// Controls reports whether a Placement, which may be nil, is reserved for an order.
func Controls(o *v1alpha1.ReleaseOrder, p *v1alpha1.Placement) bool {
	return p != nil && p.DeletionTimestamp == nil && p.Spec.Release != nil &&
		p.Status.Release != nil && p.Status.Release.Order != nil && p.Status.Release.Order.UID == o.UID
}

package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// StandInPolicy says whether an asynchronous replica may temporarily replace a synchronous standby.
// +kubebuilder:validation:Enum=Automatic;Never
type StandInPolicy string

// Stand-in policies.
const (
	StandInAutomatic StandInPolicy = "Automatic"
	StandInNever     StandInPolicy = "Never"
)

// ReasonStandIn is the reason of the Protected condition while a stand-in replaces a synchronous standby in the sync
// set.
const ReasonStandIn = "StandIn"

// Replacement is the state of replacing synchronous standbys that are unavailable, restart or
// are under maintenance.
type Replacement struct {
	// Epoch is the epoch to which the other fields apply.
	Epoch int64 `json:"epoch"`
	// Leaving lists the replicas that may soon leave the sync set. The other replicas are told not to rely on them.
	// +kubebuilder:validation:MaxItems=16
	Leaving []string `json:"leaving,omitempty"`
	// StandIns lists the asynchronous replicas that the primary is configured to wait for.
	// +kubebuilder:validation:MaxItems=16
	StandIns []string `json:"standIns,omitempty"`
	// Optional is true after a failover, until a stand-in has joined the sync set. Writes continue without an
	// optional stand-in that fails.
	Optional bool `json:"optional,omitempty"`
	// AfterSwitchover is true while a stand-in only covers the restart of a switchover's old primary. That replica
	// has not failed, so it becomes the synchronous standby as soon as it has caught up.
	AfterSwitchover bool `json:"afterSwitchover,omitempty"`
}

// FirstStandby is the replica that a new primary waits for, from its first write until that replica has joined the sync
// set.
type FirstStandby struct {
	// Cluster is the cluster that runs the standby.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
	// Epoch is the epoch of the new primary.
	Epoch int64 `json:"epoch"`
	// Since is when the new primary first reported that it runs.
	Since *metav1.MicroTime `json:"since,omitempty"`
	// PositionBytes is the primary's position at that time. The standby must reach it before it joins.
	PositionBytes int64 `json:"positionBytes,omitempty"`
}

// CurrentReplacement returns the replacement of the present epoch, which may be empty.
func (s *DatasetStatus) CurrentReplacement() Replacement {
	if r := s.Replacement; r != nil && r.Epoch == s.Epoch {
		return *r
	}
	return Replacement{Epoch: s.Epoch}
}

// LastingSyncSet is the sync set without its stand-ins and the members that may leave it soon.
func (s *DatasetStatus) LastingSyncSet() []string {
	r, replacement := s.Rollout, s.CurrentReplacement()
	return slices.DeleteFunc(slices.Clone(s.SyncSet), func(name string) bool {
		return slices.Contains(replacement.Leaving, name) || slices.Contains(replacement.StandIns, name) ||
			r != nil && r.Epoch == s.Epoch && (name == r.Restarting || name == r.StandIn)
	})
}

// Package plan decides the next steps of a pod update. It is pure: Next maps a Snapshot to a Plan.
// A version identifies a pod template.
package plan

import (
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

// Method is the way in which a pod gets another version.
type Method int

// Values of Method.
const (
	// ScaleReplicaSets replaces the pods of a Deployment. Only this method can run additional pods.
	ScaleReplicaSets Method = iota
	// DeletePods lets a StatefulSet re-create its pods.
	DeletePods
	// PatchImages restarts containers in place.
	PatchImages
)

// Values of Marks.Serving. It is empty if the pod's containers have never been in the Services.
const (
	Serving    = "true"
	NotServing = "false"
)

// Marks are the labels and annotations of a pod that the planner controls.
type Marks struct {
	Serving string
	// Draining means that the pod will be stopped. Its ReplicaSet deletes it before other ready pods.
	Draining bool
	Pools    []string
}

func (m Marks) inPool(pool string) bool { return slices.Contains(m.Pools, pool) }

// Pod is one pod of the workload.
type Pod struct {
	UID, Version, ReplicaSet string
	Ordinal                  int
	Marks
	// Available means that the pod has been ready for minReadySeconds.
	Ready, Available bool
	Terminating      bool
	// AwaitsReadinessGates means that only its readiness gates keep the pod from being ready.
	AwaitsReadinessGates bool
	// Restarting means that the kubelet has not reacted to a new image yet.
	Restarting bool
	// Listed means that an EndpointSlice of the Services has the pod, and InService that all Services have it as ready.
	Listed, InService bool
	// ReadyInPools names the pools whose EndpointSlices have the pod as ready.
	ReadyInPools []string
}

// ReplicaSet is one ReplicaSet of a Deployment. No two have the same version.
type ReplicaSet struct {
	// Name is empty for a ReplicaSet that must be created.
	Name, Version string
	Replicas      int
	// Annotated means that it has the annotation desired-replicas, with which Kubernetes may empty the other ReplicaSets.
	Annotated bool
}

// State must survive a restart of the agent.
type State struct {
	// ID identifies the update, and Origin is the version at its start.
	ID     string      `json:"id"`
	Origin string      `json:"origin"`
	Split  split.Split `json:"split"`
	// Serial counts the changes of Split.
	Serial int `json:"serial"`
	// SwitchedTo is the version of a canary that has replaced the base in the Services.
	SwitchedTo string `json:"switchedTo,omitempty"`
	// ScaledTo is the last replica count that an OrderedReady StatefulSet has reached.
	ScaledTo int `json:"scaledTo,omitempty"`
}

// Published returns the Split for the Services.
func (s State) Published() split.Published {
	return split.Published{ID: fmt.Sprint(s.ID, "-", s.Serial), Split: s.Split}
}

// Snapshot is the desired and the observed state. It must include the effects of all earlier writes.
type Snapshot struct {
	Now      time.Time
	Method   Method
	Policy   v1alpha1.PodUpdatePolicy
	Replicas int
	// Base and Candidate are different versions. Candidate may be empty, and Share says how many pods run it.
	Base, Candidate string
	Share           v1alpha1.CandidateRevision
	// Blocked means that pods of these versions cannot start yet.
	Blocked bool
	// OrderedReady means that Kubernetes creates a pod only when all pods with lower ordinals are ready.
	OrderedReady bool

	State       State
	Pods        []Pod
	ReplicaSets []ReplicaSet
	// Template is the version from which a StatefulSet creates pods. It is empty until its controller has observed it.
	Template string
	// Routes is the status of State.Published().
	Routes split.Status
	// IdleSince comes from the previous Plan. Losing it only repeats the drain time.
	IdleSince map[string]time.Time

	// postponed means that the candidate gets no pods yet.
	postponed bool
}

// PodMarks are the desired Marks of a pod.
type PodMarks struct {
	UID string
	Marks
}

// Replacement stops a drained pod or its containers, so that it returns with Version and without Marks.
type Replacement struct{ UID, Version string }

// Plan lists the writes in the order in which they must happen. It is safe to stop after any of them.
type Plan struct {
	State State
	// Marks has the serving pods first. The pods of each of the two groups may be written in any order.
	Marks []PodMarks
	// Template is the version that the workload's own pod template must have.
	Template string
	// Scale also removes the annotation desired-replicas.
	Scale   []ReplicaSet
	Replace []Replacement

	// IdleSince holds, by UID, the time from which a draining pod has provably received no new request.
	IdleSince map[string]time.Time
	// RecheckAfter is the time until the next drain ends, or zero.
	RecheckAfter time.Duration
	// Waiting is empty if the desired state is reached. Stuck is a cause that a user must remove.
	Waiting, Stuck string
	// Done means that only the base runs, and that the gateways use the application's own Services.
	Done bool
}

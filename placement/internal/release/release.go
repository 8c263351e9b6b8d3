// Package release decides which revision each cluster of a staged Placement gets. It is pure: time and health arrive
// as data. All progress is in the Placement's status, so one write commits a stage together with its assignments.
package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// Cluster is a cluster that has the Placement's objects.
type Cluster struct {
	Name, Center string
	// Unavailable says why the cluster's health cannot be checked, such as "is disconnected". It is empty otherwise.
	Unavailable string
	// Unhealthy names an object that is not healthy in the cluster's committed revision. It is empty if there is none.
	Unhealthy string
	// Idle is true for an unavailable cluster that no release waits for, because other clusters have replaced it.
	Idle bool
	// UpdatedPods counts the ready pods that the agent has reported for the cluster's newest revision.
	UpdatedPods int32
}

// ClusterOf returns a cluster's availability under a decision.
func ClusterOf(c placement.Cluster, shares []v1alpha1.PlacementDecision) Cluster {
	cluster := Cluster{Name: c.Name, Center: c.Center}
	switch share, hasShare := v1alpha1.ShareOf(shares, c.Name); {
	case c.Maintenance != "":
		cluster.Unavailable = "is under maintenance"
	case c.Lease != placement.LeaseHeld:
		cluster.Unavailable = "is disconnected"
	case !hasShare:
		cluster.Unavailable, cluster.Idle = "has no share", true
	case share.Stopped(): // A revision without pods would pass as healthy.
		cluster.Unavailable = "has stopped the Placement while a center is lost"
	}
	return cluster
}

// Timers measure the current stage. They exist only in the leader's memory, so a new leader never counts time that
// it has not observed.
type Timers struct {
	stageTimers
	// drainingSince holds, by cluster, when its retained workloads began to drain.
	drainingSince map[string]time.Time
	rollbackSince time.Time
}

type stageTimers struct {
	stage    string
	deadline Deadline
	// verifiedSince is when the updated clusters became healthy. A pause resets it.
	verifiedSince time.Time
}

// Step changes a copy of the committed status. Call Start, Refuse, Advance or Follow, and then Assign.
type Step struct {
	*v1alpha1.ReleaseStatus
	Policy v1alpha1.ReleasePolicy
	Fleet  []Cluster
	Now    time.Time
	// Frozen describes the freeze window that applies, if any.
	Frozen string
}

// Start begins the release of a stored revision, and replaces a release that is in progress. Starting the stable
// revision returns all clusters to it immediately.
func (s Step) Start(revision int64, skipUnavailable bool) {
	s.SkipUnavailable = skipUnavailable || s.SkipUnavailable && s.InProgress() && revision == s.TargetRevision
	switch {
	case s.InProgress() && revision == s.TargetRevision:
		return
	case s.InProgress() && revision == s.StableRevision:
		s.stop(v1alpha1.ReleaseAborted, "")
		return
	case s.InProgress():
		s.stop(v1alpha1.ReleaseAborted, "")
	}
	s.TargetRevision, s.Stages = revision, nil
	if revision != s.StableRevision {
		if s.groupClusters(); len(s.Stages) == 0 { // Assign adds the stages after scheduling
			s.set(v1alpha1.ReleaseProgressing, "the hub is choosing the clusters for revision %d")
			return
		}
	}
	s.startNextStage()
}

// Refuse records a release that cannot start. No other release may be in progress.
func (s Step) Refuse(revision int64, cause error) {
	s.TargetRevision, s.Stages = revision, nil
	s.set(v1alpha1.ReleaseFailed, "the release of revision %d was refused and changed nothing, because %v", cause)
}

// Advance evaluates the current stage. It returns after how long it must be called again, or 0 if only an event can
// change the result.
func (s Step) Advance(timers *Timers) time.Duration {
	if !s.InProgress() {
		timers.stageTimers = stageTimers{}
		return 0
	}
	stage, awaited, key := s.stageIn(v1alpha1.ReleaseProgressing), s.Fleet, fmt.Sprint(s.TargetRevision)
	if stage != nil {
		awaited = slices.DeleteFunc(slices.Clone(s.Fleet), func(c Cluster) bool { return !slices.Contains(stage.Clusters, c.Name) })
		key = fmt.Sprint(s.TargetRevision, stage.Clusters, stage.StartedAt.ProtoTime().Seconds)
	}
	if timers.stage != key {
		timers.stageTimers = stageTimers{stage: key}
	}
	// A pause prevents success and the next stage, but not a rollback.
	rest := s.checkHealth(timers)
	if !s.InProgress() {
		return 0
	}
	if s.pauseFor(awaited) || rest > 0 {
		timers.verifiedSince = time.Time{}
		return rest
	}
	switch timers.verifiedSince = cmp.Or(timers.verifiedSince, s.Now); {
	case stage == nil:
	case !slices.ContainsFunc(awaited, func(c Cluster) bool { return c.Unavailable == "" }):
		stage.Phase = v1alpha1.ReleaseSkipped
	default:
		if rest = s.remaining(timers.verifiedSince, s.Policy.MinHealthySeconds); rest > 0 {
			s.set(v1alpha1.ReleaseProgressing, "revision %d is healthy in data center %s, and must stay healthy for %d seconds", stage.Name, s.Policy.MinHealthySeconds)
			return rest
		}
		stage.Phase = v1alpha1.ReleaseSucceeded
	}
	s.startNextStage()
	return 0
}

// checkHealth returns the time until the deadline if an updated cluster is unhealthy, and fails the release after it.
// It covers the clusters of earlier stages too, because a fault may appear late.
func (s Step) checkHealth(timers *Timers) time.Duration {
	updated := slices.DeleteFunc(slices.Clone(s.Fleet), func(c Cluster) bool { return s.AssignedTo(c.Name) != s.TargetRevision })
	switch c, rest := timers.deadline.Observe(updated, s.Policy, s.Now); {
	case c == nil:
	case rest > 0:
		s.set(v1alpha1.ReleaseProgressing, "revision %d is not healthy in cluster %s yet. %s", c.Name, c.Unhealthy)
		return rest
	default:
		s.stop(v1alpha1.ReleaseFailed,
			fmt.Sprintf(", because cluster %s was still unhealthy after %d seconds. %s", c.Name, DeadlineSeconds(s.Policy), c.Unhealthy))
	}
	return 0
}

func (s Step) succeed() {
	if s.StableRevision != s.TargetRevision {
		s.PreviousRevision, s.StableRevision = s.StableRevision, s.TargetRevision
	}
	s.set(v1alpha1.ReleaseSucceeded, releasedMessage)
}

func (s Step) remaining(since time.Time, seconds int32) time.Duration {
	return time.Duration(seconds)*time.Second - s.Now.Sub(since)
}

func (s Step) startNextStage() {
	switch next := s.stageIn(v1alpha1.ReleasePending); {
	case next == nil:
		s.succeed()
	case s.pauseFor(s.Fleet):
	case s.Frozen != "" && s.TargetRevision > s.StableRevision:
		s.set(v1alpha1.ReleasePaused, "the release of revision %d is paused, because %s", s.Frozen)
	default:
		next.Phase, next.StartedAt = v1alpha1.ReleaseProgressing, new(metav1.NewTime(s.Now).Rfc3339Copy())
		s.set(v1alpha1.ReleaseProgressing, "revision %d is being deployed to data center %s", next.Name)
	}
}

// pauseFor pauses the release if it must wait for one of the clusters.
func (s Step) pauseFor(clusters []Cluster) bool {
	for _, c := range clusters {
		if c.Unavailable != "" && !c.Idle && !s.SkipUnavailable {
			s.set(v1alpha1.ReleasePaused, "the release of revision %d is paused, because cluster %s %s. "+
				"It resumes when the cluster is available, or with `tripodctl release start --skip-unavailable`", c.Name, c.Unavailable)
			return true
		}
	}
	return false
}

// stop ends the release. The current stage loses its unverified revision even if another release follows.
func (s Step) stop(phase v1alpha1.ReleasePhase, cause string) {
	if stage := s.stageIn(v1alpha1.ReleaseProgressing); stage != nil {
		stage.Phase = phase
		s.Clusters = slices.DeleteFunc(s.Clusters, func(c v1alpha1.ClusterRevision) bool { return slices.Contains(stage.Clusters, c.Cluster) })
	}
	s.set(phase, "the release of revision %d was stopped and rolled back to revision %d%s", s.StableRevision, cause)
}

// set passes the target revision as the first argument of the message.
func (s Step) set(phase v1alpha1.ReleasePhase, format string, args ...any) {
	s.Phase, s.Message = phase, fmt.Sprintf(format, append([]any{s.TargetRevision}, args...)...)
	s.Revision(s.TargetRevision).Phase = phase
}

func (s Step) stageIn(phase v1alpha1.ReleasePhase) *v1alpha1.ReleaseStage {
	if i := slices.IndexFunc(s.Stages, func(stage v1alpha1.ReleaseStage) bool { return stage.Phase == phase }); i >= 0 {
		return &s.Stages[i]
	}
	return nil
}

// Assign gives every cluster in Fleet the revision of its stage. Fleet may have changed since Start or Advance.
func (s Step) Assign() {
	if s.InProgress() && s.Order == nil {
		s.groupClusters()
	}
	var assigned []v1alpha1.ClusterRevision
	for _, c := range s.Fleet {
		if NeedsOrder(s.ReleaseStatus) {
			assigned = append(assigned, KeptAssignment(s.ReleaseStatus, c.Name))
			continue
		}
		revision := s.StableRevision
		switch {
		case !s.InProgress():
		case s.stageOf(c).Phase == v1alpha1.ReleasePending:
			revision = cmp.Or(s.AssignedTo(c.Name), revision)
		default:
			revision = s.TargetRevision
		}
		assigned = append(assigned, v1alpha1.ClusterRevision{Cluster: c.Name, Revision: revision})
	}
	s.Clusters = assigned
}

// groupClusters puts each cluster into the stage of its center. Existing stages keep their order.
func (s Step) groupClusters() {
	rank := func(c Cluster) int {
		if i := slices.Index(s.Policy.CenterOrder, c.Center); i >= 0 {
			return i
		}
		return len(s.Policy.CenterOrder)
	}
	for i := range s.Stages {
		s.Stages[i].Clusters = nil
	}
	for _, c := range slices.SortedFunc(slices.Values(s.Fleet), func(a, b Cluster) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Center, b.Center), cmp.Compare(a.Name, b.Name))
	}) {
		stage := s.stageOf(c)
		stage.Clusters = append(stage.Clusters, c.Name)
	}
}

// stageOf appends a stage if the cluster's center has none.
func (s Step) stageOf(c Cluster) *v1alpha1.ReleaseStage {
	i := slices.IndexFunc(s.Stages, func(stage v1alpha1.ReleaseStage) bool { return stage.Name == c.Center })
	if i < 0 {
		i, s.Stages = len(s.Stages), append(s.Stages, v1alpha1.ReleaseStage{Name: c.Center, Phase: v1alpha1.ReleasePending})
	}
	return &s.Stages[i]
}

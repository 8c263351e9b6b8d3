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
}

// Timers measure the current stage. They exist only in the leader's memory, so a new leader never counts time that
// it has not observed.
type Timers struct {
	stage string
	// unhealthySince moves forward by each healthy period, so the deadline limits the total unhealthy time.
	unhealthySince, healthySince time.Time
	// verifiedSince is like healthySince, but a pause also resets it.
	verifiedSince time.Time
}

// Step changes a copy of the committed status. Call either Start or Advance, and then Assign.
type Step struct {
	*v1alpha1.ReleaseStatus
	Policy v1alpha1.ReleasePolicy
	Fleet  []Cluster
	Now    time.Time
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

// Advance evaluates the current stage. It returns after how long it must be called again, or 0 if only an event can
// change the result.
func (s Step) Advance(timers *Timers) time.Duration {
	if !s.InProgress() {
		*timers = Timers{}
		return 0
	}
	stage, awaited, key := s.stageIn(v1alpha1.ReleaseProgressing), s.Fleet, fmt.Sprint(s.TargetRevision)
	if stage != nil {
		awaited = slices.DeleteFunc(slices.Clone(s.Fleet), func(c Cluster) bool { return !slices.Contains(stage.Clusters, c.Name) })
		key = fmt.Sprint(s.TargetRevision, stage.Clusters, stage.StartedAt.ProtoTime().Seconds)
	}
	if timers.stage != key {
		*timers = Timers{stage: key, unhealthySince: s.Now}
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
	for _, c := range s.Fleet {
		if c.Unavailable != "" || c.Unhealthy == "" || s.AssignedTo(c.Name) != s.TargetRevision {
			continue
		}
		if !timers.healthySince.IsZero() {
			timers.unhealthySince, timers.healthySince = timers.unhealthySince.Add(s.Now.Sub(timers.healthySince)), time.Time{}
		}
		if rest := s.remaining(timers.unhealthySince, s.Policy.ProgressDeadlineSeconds); rest > 0 {
			s.set(v1alpha1.ReleaseProgressing, "revision %d is not healthy in cluster %s yet. %s", c.Name, c.Unhealthy)
			return rest
		}
		s.stop(v1alpha1.ReleaseFailed,
			fmt.Sprintf(", because cluster %s was still unhealthy after %d seconds. %s", c.Name, s.Policy.ProgressDeadlineSeconds, c.Unhealthy))
		return 0
	}
	timers.healthySince = cmp.Or(timers.healthySince, s.Now)
	return 0
}

func (s Step) remaining(since time.Time, seconds int32) time.Duration {
	return time.Duration(seconds)*time.Second - s.Now.Sub(since)
}

func (s Step) startNextStage() {
	switch next := s.stageIn(v1alpha1.ReleasePending); {
	case next == nil:
		if s.StableRevision != s.TargetRevision {
			s.PreviousRevision, s.StableRevision = s.StableRevision, s.TargetRevision
		}
		s.set(v1alpha1.ReleaseSucceeded, releasedMessage)
	case !s.pauseFor(s.Fleet):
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
	if s.InProgress() {
		s.groupClusters()
	}
	var assigned []v1alpha1.ClusterRevision
	for _, c := range s.Fleet {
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

package plan

import (
	"cmp"
	"slices"
	"time"

	"k8s.io/utils/ptr"
)

// pod is a Pod that is not being stopped, with the decisions about it.
type pod struct {
	Pod
	// surplus means that the desired state has no place for the pod.
	surplus bool
	next    Marks
	// drained means that the pod may be stopped.
	drained bool
}

type planner struct {
	Snapshot
	plan Plan
	pods []*pod
	// desired and missing count pods by version.
	desired, missing map[string]int
	// shrinking names the ReplicaSets that are about to delete pods.
	shrinking map[string]bool
	// shortfall is the number of pods that the floor would lack even if all pods of State.Origin were ready.
	shortfall int
}

// Next returns all steps that are safe now. It does not modify the Snapshot.
func Next(s Snapshot) Plan {
	// Without additional pods, a separate canary could use up all that the floor allows, so other versions are replaced first.
	otherVersion := func(pod Pod) bool { return !pod.Terminating && pod.Version != s.Base && pod.Version != s.Candidate }
	if s.Method != ScaleReplicaSets && s.separateCanary() {
		s.postponed = slices.ContainsFunc(s.Pods, otherVersion)
	}
	p := &planner{Snapshot: s, plan: Plan{State: s.State, Template: s.Base, IdleSince: map[string]time.Time{}}, desired: s.desiredPods()}
	if s.OrderedReady && !s.scalingUp() {
		p.plan.State.ScaledTo = s.Replicas
	}
	p.classify()
	p.switchServices()
	p.chooseServing()
	p.route()
	p.timeDrains()
	switch {
	case s.Blocked && s.Replicas > 0:
		p.growServingReplicaSet()
	case s.Method == ScaleReplicaSets:
		p.scaleReplicaSets()
	case s.Method == DeletePods:
		p.deletePods()
	default:
		p.patchImages()
	}
	// Pods enter the Services before others leave them.
	slices.SortStableFunc(p.pods, func(a, b *pod) int { return trueFirst(a.next.Serving == Serving, b.next.Serving == Serving) })
	for _, pod := range p.pods {
		p.plan.Marks = append(p.plan.Marks, PodMarks{pod.UID, pod.next})
	}
	p.plan.Waiting, p.plan.Stuck, p.plan.Done = p.waiting(), p.stuck(), p.done()
	return p.plan
}

// classify keeps the most useful pods of each version, and marks the others as surplus.
func (p *planner) classify() {
	p.shrinking, p.missing = map[string]bool{}, p.desiredPods()
	for _, set := range p.ReplicaSets {
		if count(p.Pods, func(pod Pod) bool { return pod.ReplicaSet == set.Name && !pod.Terminating }) > set.Replicas {
			p.shrinking[set.Name] = true
		}
	}
	for _, observed := range p.Pods {
		if stopping := observed.Terminating || observed.Draining && p.shrinking[observed.ReplicaSet]; !stopping {
			p.pods = append(p.pods, &pod{Pod: observed, next: Marks{Serving: observed.Serving, Pools: slices.Clone(observed.Pools)}})
		}
	}
	slices.SortFunc(p.pods, func(a, b *pod) int {
		byOrdinal := cmp.Compare(a.Ordinal, b.Ordinal)
		if !a.Ready { // A StatefulSet may re-create a pod only when all lower ordinals are ready.
			byOrdinal = -byOrdinal
		}
		return cmp.Or(trueFirst(a.Ready, b.Ready), trueFirst(a.serves(), b.serves()), trueFirst(a.Serving == Serving, b.Serving == Serving),
			trueFirst(a.Version == p.State.Origin, b.Version == p.State.Origin), trueFirst(!a.Draining, !b.Draining),
			byOrdinal, cmp.Compare(a.UID, b.UID))
	})
	for _, pod := range p.pods {
		if pod.surplus = p.missing[pod.Version] == 0; !pod.surplus {
			p.missing[pod.Version]--
		}
	}
}

// serves reports whether the pod counts toward the floor.
func (p Pod) serves() bool { return p.Available && p.Serving == Serving && p.InService }

func (s Snapshot) desiredPods() map[string]int {
	if s.Candidate == "" || s.postponed {
		return map[string]int{s.Base: s.Replicas}
	}
	candidates, canary := s.percentOfReplicas(s.Share.GroupPercent), s.Share.Canary
	if canary != nil {
		candidates = min(s.Replicas, max(1, int(canary.Pods), s.percentOfReplicas(canary.PodsPercent), s.percentOfReplicas(int32(s.weight()))))
	}
	if canary != nil && s.Method == ScaleReplicaSets {
		return map[string]int{s.Base: s.Replicas, s.Candidate: candidates}
	}
	if s.scalingUp() { // An unready candidate would block the new ordinals, so it returns to the base until they exist.
		candidates = min(candidates, count(s.Pods, func(pod Pod) bool { return pod.Version == s.Candidate && pod.Ready && !pod.Terminating }))
	}
	return map[string]int{s.Base: s.Replicas - candidates, s.Candidate: candidates}
}

// scalingUp reports whether an OrderedReady StatefulSet lacks pods for a raised replica count. The last ordinal blocks
// no other, so it is left to the candidate.
func (s Snapshot) scalingUp() bool {
	usable := func(pod Pod) bool { return !pod.Terminating && (pod.Ready || pod.Version != s.Candidate) }
	return s.OrderedReady && s.Replicas > s.State.ScaledTo && count(s.Pods, usable) < s.Replicas-1
}

// floor is the number of pods that must keep serving.
func (s Snapshot) floor() int {
	switch {
	case s.Policy.MinAvailablePercent != nil:
		return s.percentOfReplicas(*s.Policy.MinAvailablePercent)
	case s.Method == ScaleReplicaSets || s.Replicas <= 1:
		return s.Replicas
	}
	return s.Replicas - 1
}

// separateCanary reports whether the candidate and the base must not share the Services.
func (s Snapshot) separateCanary() bool {
	canary := s.Share.Canary
	return s.Candidate != "" && canary != nil && (canary.TrafficPercent != nil || canary.Header != nil)
}

func (s Snapshot) weight() int {
	if !s.separateCanary() {
		return 0
	}
	return int(ptr.Deref(s.Share.Canary.TrafficPercent, 0))
}

func (s Snapshot) percentOfReplicas(percent int32) int { return (s.Replicas*int(percent) + 99) / 100 }

func (p *planner) anyPod(matches func(*pod) bool) bool { return slices.ContainsFunc(p.pods, matches) }

func count[T any](items []T, matches func(T) bool) (n int) {
	for _, item := range items {
		if matches(item) {
			n++
		}
	}
	return n
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func isSurplus(p *pod) bool { return p.surplus }

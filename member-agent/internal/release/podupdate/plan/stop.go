package plan

import (
	"cmp"
	"slices"
	"time"
)

// timeDrains starts a pod's drain time when the Services omit the pod and a route without it is proven.
func (p *planner) timeDrains() {
	used, returning := map[string]bool{}, map[string]bool{}
	for _, pod := range p.pods {
		used[pod.Version] = used[pod.Version] || !pod.next.Draining || pod.next.Serving != "" || len(pod.Pools) > 0
		// The ReplicaSet controller needs time to see that a pod's deletion cost was removed.
		returning[pod.Version] = returning[pod.Version] || p.Method == ScaleReplicaSets && pod.Draining && !pod.next.Draining
	}
	pools := append(p.State.Split.Pools(), p.State.Split.Main)
	for _, pod := range p.pods {
		since, started := p.IdleSince[pod.UID]
		switch {
		case !pod.Draining || !pod.next.Draining || pod.Serving == Serving || pod.Listed || returning[pod.Version]:
		case !used[pod.Version]:
			pod.drained = true
		case p.Routes.Routed && (slices.ContainsFunc(pools, pod.reachableThrough) || !started && !p.Routes.Proven):
		default:
			since = cmp.Or(since, p.Now)
			p.plan.IdleSince[pod.UID] = since
			left := time.Duration(p.Policy.DrainSeconds)*time.Second - p.Now.Sub(since)
			if pod.drained = left <= 0; !pod.drained {
				p.plan.RecheckAfter = min(cmp.Or(p.plan.RecheckAfter, left), left)
			}
		}
	}
}

// scaleReplicaSets removes the annotation desired-replicas first, then scales up, and then scales down. In any other
// order, the controller of a paused Deployment would scale the ReplicaSets too.
func (p *planner) scaleReplicaSets() {
	sets := slices.Clone(p.ReplicaSets)
	for _, version := range []string{p.Base, p.Candidate} {
		if p.desired[version] > 0 && !slices.ContainsFunc(sets, func(set ReplicaSet) bool { return set.Version == version }) {
			sets = append(sets, ReplicaSet{Version: version})
		}
	}
	sizes := p.replicaSetSizes(sets)
	sole := count(sizes, func(size int) bool { return size > 0 }) == 1
	var annotated, up, down []ReplicaSet
	for i, set := range sets {
		next := ReplicaSet{Name: set.Name, Version: set.Version, Replicas: sizes[i]}
		if sole && next.Replicas > 0 { // Kubernetes scales the only active ReplicaSet to the Deployment's replicas.
			next.Replicas = max(set.Replicas, p.Replicas)
		}
		if set.Annotated && set.Replicas > 0 {
			annotated = append(annotated, ReplicaSet{Name: set.Name, Version: set.Version, Replicas: set.Replicas})
		}
		if next.Replicas > set.Replicas {
			up = append(up, next)
		} else if next.Replicas < set.Replicas {
			down = append(down, next)
		}
	}
	if sole && len(down) == 0 {
		annotated = nil
	}
	p.plan.Scale = slices.Concat(annotated, up, down)
}

func (p *planner) replicaSetSizes(sets []ReplicaSet) []int {
	sizes, lacking := make([]int, len(sets)), make([]int, len(sets))
	if p.Replicas == 0 {
		return sizes
	}
	room := p.desired[p.Base] + p.desired[p.Candidate] + max(1, p.percentOfReplicas(p.Policy.MaxSurgePercent))
	rollback := p.Base == p.State.Origin && p.Candidate == ""
	for i, set := range sets {
		pods := slices.DeleteFunc(slices.Clone(p.pods), func(pod *pod) bool { return pod.ReplicaSet != set.Name })
		missing := p.missing[set.Version]
		if set.Version == p.State.Origin && set.Replicas > 0 { // The original version restores the floor after an eviction or a scale-up.
			missing = max(missing, p.shortfall)
		}
		starting := min(max(set.Replicas-len(pods), 0), missing)
		// The ReplicaSet chooses freely among its draining pods, so all of them must be drained.
		if !slices.ContainsFunc(pods, func(pod *pod) bool { return pod.next.Draining && !pod.drained }) {
			pods = slices.DeleteFunc(pods, func(pod *pod) bool { return pod.drained })
		}
		room -= starting + count(pods, func(pod *pod) bool { return !pod.next.Draining || pod.Ready && !rollback })
		if sizes[i] = set.Replicas; !p.shrinking[set.Name] {
			sizes[i], lacking[i] = len(pods)+starting, missing-starting
		}
	}
	for _, version := range []string{p.State.Origin, p.Base, p.Candidate} {
		if i := slices.IndexFunc(sets, func(set ReplicaSet) bool { return set.Version == version }); i >= 0 {
			added := min(lacking[i], max(room, 0))
			sizes[i], lacking[i], room = sizes[i]+added, 0, room-added
		}
	}
	return sizes
}

// growServingReplicaSet scales a Deployment up while its update is blocked. Kubernetes does that only for a sole ReplicaSet.
func (p *planner) growServingReplicaSet() {
	active := slices.DeleteFunc(slices.Clone(p.ReplicaSets), func(set ReplicaSet) bool { return set.Replicas == 0 })
	if len(active) < 2 {
		return
	}
	serving := map[string]int{}
	for _, pod := range p.pods {
		if pod.next.Serving == Serving {
			serving[pod.ReplicaSet]++
		}
	}
	set := slices.MaxFunc(active, func(a, b ReplicaSet) int { return cmp.Compare(serving[a.Name], serving[b.Name]) })
	size := p.Replicas - count(p.pods, func(pod *pod) bool { return pod.next.Serving == Serving && pod.ReplicaSet != set.Name })
	if serving[set.Name] > 0 && size > set.Replicas && !p.shrinking[set.Name] {
		p.plan.Scale = []ReplicaSet{{Name: set.Name, Version: set.Version, Replicas: size}}
	}
}

// deletePods gives a StatefulSet the candidate's template only while it has to create candidate pods.
func (p *planner) deletePods() {
	vacancy := len(p.pods) < p.Replicas || p.anyPod(func(pod *pod) bool { return pod.drained })
	if vacancy && p.missing[p.Base] == 0 && p.missing[p.Candidate] > 0 {
		p.plan.Template = p.Candidate
	}
	for _, pod := range slices.Backward(p.pods) {
		if pod.drained && p.Template == p.plan.Template {
			p.plan.Replace = append(p.plan.Replace, Replacement{pod.UID, p.Template})
		}
	}
}

// patchImages skips a pod whose previous patch is pending. If a rollback restored that pod's image, the pod's
// status would not show whether the kubelet is already stopping the container.
func (p *planner) patchImages() {
	for _, pod := range slices.Backward(p.pods) {
		version := p.Base
		if p.missing[version] == 0 {
			version = p.Candidate
		}
		if pod.drained && !pod.Restarting && p.missing[version] > 0 {
			p.missing[version]--
			p.plan.Replace = append(p.plan.Replace, Replacement{pod.UID, version})
		}
	}
}

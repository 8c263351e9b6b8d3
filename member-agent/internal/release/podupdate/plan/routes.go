package plan

import (
	"fmt"
	"slices"

	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

// route chooses the next Split, and the pools of each pod. A pod never leaves a pool that a route may name.
// The route moves to a new pool instead, so that the route's proof also proves that the pod receives no requests.
func (p *planner) route() {
	var next split.Split
	if p.Routes.Routed && p.Replicas > 0 {
		next = p.weighCanary(p.replacePools(p.State.Split))
	}
	if p.Candidate == "" && !p.anyPod(isSurplus) && len(p.shrinking) == 0 {
		next.Main = ""
	}
	if next != p.State.Split {
		p.plan.State.Split, p.plan.State.Serial = next, p.State.Serial+1
	}
	for _, pod := range p.pods {
		for _, pool := range next.Pools() {
			if p.belongsInPool(pod, pool) && !pod.inPool(pool) {
				pod.next.Pools = append(pod.next.Pools, pool)
			}
		}
		// Obsolete labels are removed with a write that is needed anyway.
		if len(pod.next.Pools) > len(pod.Pools) && p.Routes.Proven {
			inUse := slices.Concat(p.State.Split.Pools(), next.Pools())
			pod.next.Pools = slices.DeleteFunc(pod.next.Pools, func(pool string) bool { return !slices.Contains(inUse, pool) })
		}
	}
}

func (p *planner) belongsInPool(pod *pod, pool string) bool {
	if split.IsCanary(pool) {
		return p.isRoutedCanary(pod) && pod.Ready
	}
	return pod.next.Serving == Serving
}

func (s Snapshot) canaryHasRule() bool {
	return s.separateCanary() && (s.weight() > 0 || s.Share.Canary.Header != nil)
}

func (p *planner) isRoutedCanary(pod *pod) bool {
	return p.canaryHasRule() && pod.Version == p.Candidate && !pod.surplus
}

// obsolete reports whether a pool has a pod that must leave it. The empty name is the application's Service.
func (p *planner) obsolete(pool string) bool {
	return p.anyPod(func(pod *pod) bool {
		if split.IsCanary(pool) {
			return pod.inPool(pool) && !p.isRoutedCanary(pod)
		}
		return pod.next.Draining && pod.reachableThrough(pool)
	})
}

func (p Pod) reachableThrough(pool string) bool {
	return p.inPool(pool) || pool == "" && p.Serving != ""
}

// replacePools preloads one pool at a time, and then gives it its role.
func (p *planner) replacePools(s split.Split) split.Split {
	needsMain := p.obsolete(s.Main)
	needsCanary := (s.Canary == "" || p.obsolete(s.Canary)) && p.anyPod(func(pod *pod) bool { return p.isRoutedCanary(pod) && pod.Available })
	if pool := s.Preload; pool != "" {
		needed, role := needsMain, &s.Main
		if split.IsCanary(pool) {
			needed, role = needsCanary, &s.Canary
		}
		incomplete := p.anyPod(func(pod *pod) bool { return p.belongsInPool(pod, pool) && !pod.inPool(pool) })
		switch {
		case !needed:
			s.Preload = ""
			return s
		case p.obsolete(pool): // A new pool replaces it below.
		case p.Routes.Preloaded && !incomplete && (!split.IsCanary(pool) || p.availableIn(pool) > 0):
			*role, s.Preload = pool, ""
			return s
		default:
			return s
		}
	}
	name := fmt.Sprint(p.State.ID, "-", p.State.Serial+1)
	switch {
	case !p.Routes.Proven:
	// A gateway that has loaded the new pool has then also seen the draining pods leave the application's Service.
	case needsMain && !p.anyPod(func(pod *pod) bool { return pod.next.Draining && (pod.Listed || !pod.Draining) }):
		s.Preload = split.MainPrefix + name
	case needsCanary:
		s.Preload = split.CanaryPrefix + name
	}
	return s
}

func (p *planner) availableIn(pool string) int {
	return count(p.pods, func(pod *pod) bool {
		return pod.Available && !pod.surplus && pod.inPool(pool) && slices.Contains(pod.ReadyInPools, pool)
	})
}

// weighCanary limits the canary's weight to its capacity, and removes a canary that was withdrawn or promoted.
func (p *planner) weighCanary(s split.Split) split.Split {
	available := p.availableIn(s.Canary)
	capacity := 100 * available / p.Replicas
	joining := func(pod *pod) bool {
		return pod.inPool(s.Canary) && pod.Available && p.belongsInServices(pod) && !pod.serves()
	}
	switch {
	case available > 0 && p.holdsCandidate(s.Canary):
		s.Percent, s.Header = min(p.weight(), capacity), p.header()
	case available > 0 && p.anyPod(joining): // A promoted canary joins the Services before it loses its weight.
		s.Percent = min(s.Percent, capacity)
	default:
		s.Canary, s.Percent, s.Header = "", 0, v1alpha1.CanaryHeader{}
	}
	return s
}

func (s Snapshot) header() v1alpha1.CanaryHeader {
	return ptr.Deref(s.Share.Canary.Header, v1alpha1.CanaryHeader{})
}

func (p *planner) holdsCandidate(pool string) bool {
	return p.anyPod(func(pod *pod) bool { return pod.inPool(pool) && p.isRoutedCanary(pod) })
}

// canaryProven reports whether the gateways give the candidate exactly its weight and header.
func (p *planner) canaryProven() bool {
	s := p.State.Split
	switch {
	case !p.Routes.Routed || p.Replicas == 0:
		return true
	case !p.canaryHasRule():
		return p.Routes.Proven && s.Canary == ""
	}
	return p.Routes.Proven && p.holdsCandidate(s.Canary) && s.Percent == p.weight() && s.Header == p.header()
}

package plan

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/member-agent/internal/release/split"
)

// waiting describes the first difference from the desired state.
func (p *planner) waiting() string {
	desired := p.desired[p.Base] + p.desired[p.Candidate]
	available := count(p.pods, func(pod *pod) bool { return !pod.surplus && pod.Available })
	misplaced := func(pod *pod) bool {
		if p.belongsInServices(pod) {
			return !pod.serves()
		}
		return pod.Serving == Serving || pod.Listed
	}
	gateways := "the agent is waiting for the gateways to apply a route change"
	if p.Routes.Message != "" {
		gateways += "; " + p.Routes.Message
	}
	switch {
	case p.Routes.Routed && (!p.Routes.Proven || p.State.Split.Preload != "") && p.anyPod(func(pod *pod) bool { return pod.Draining }):
		return gateways
	case available < desired:
		return fmt.Sprintf("%d of %d pods are ready with the desired pod template", available, desired)
	case p.anyPod(isSurplus) || len(p.shrinking) > 0:
		return "the agent is draining and stopping the replaced pods"
	case p.anyPod(misplaced):
		return "the agent is waiting for Kubernetes to update the EndpointSlices of the workload's Services"
	case p.Candidate != "" && !p.canaryProven():
		return gateways
	}
	return ""
}

func (p *planner) stuck() string {
	const remedy = "Add replicas, or lower this workload's minAvailablePercent in the Placement's spec.release.workloads"
	switch floor := p.floor(); {
	case p.Method == ScaleReplicaSets || p.Replicas == 0:
	case p.separateCanary() && p.desired[p.Base] < floor:
		return fmt.Sprintf("the canary would take %d of %d pods out of the Services, but %d must keep serving. %s", p.desired[p.Candidate], p.Replicas, floor, remedy)
	case floor >= p.Replicas && len(p.pods) == p.Replicas && p.anyPod(isSurplus) && !p.anyPod(func(pod *pod) bool { return !pod.Ready }):
		return fmt.Sprintf("no pod can be updated, because %d of %d replicas must keep serving. %s", floor, p.Replicas, remedy)
	}
	return ""
}

// done waits for terminating and restarting pods, because the Services' own selectors would select them again.
func (p *planner) done() bool {
	return p.Candidate == "" && !p.Blocked && len(p.plan.Scale) == 0 && len(p.shrinking) == 0 && !p.anyPod(isSurplus) &&
		!slices.ContainsFunc(p.Pods, func(pod Pod) bool { return pod.Terminating || pod.Restarting }) &&
		p.State.Split == split.Split{} && (!p.Routes.Routed || p.Routes.Proven)
}

package plan

// switchServices moves the Services to a canary with the weight 100, after the gateways. The loss of a pod does not undo that.
func (p *planner) switchServices() {
	available := count(p.pods, func(pod *pod) bool { return pod.Version == p.Candidate && pod.Available })
	switch {
	case p.weight() < 100:
		p.plan.State.SwitchedTo = ""
	case p.Replicas > 0 && available >= p.Replicas && p.canaryProven():
		p.plan.State.SwitchedTo = p.Candidate
	}
}

// belongsInServices reports whether the desired state has the pod in the application's Services.
func (p *planner) belongsInServices(pod *pod) bool {
	if pod.surplus || !p.separateCanary() {
		return !pod.surplus
	}
	return (pod.Version == p.Candidate) == (p.plan.State.SwitchedTo == p.Candidate)
}

// chooseServing puts the desired pods into service. Other pods serve only while the floor needs them.
func (p *planner) chooseServing() {
	// expected also counts the ready pods that the EndpointSlices do not have yet.
	// reserved counts the unready pods of the original version that are kept, because the new version may never work.
	var confirmed, expected, reserved int
	serve := func(pod *pod) {
		pod.next.Serving = Serving
		expected++
		if pod.serves() {
			confirmed++
		}
	}
	trusted := map[string]bool{p.State.Origin: true}
	for _, pod := range p.pods {
		trusted[pod.Version] = trusted[pod.Version] || pod.Serving != ""
		if !p.belongsInServices(pod) {
			continue
		}
		if pod.Ready {
			serve(pod)
		} else if pod.Version == p.State.Origin {
			reserved++
		}
		if pod.AwaitsReadinessGates { // A load balancer's controller must find the pod in a Service first.
			pod.next.Serving = Serving
		}
	}
	if p.separateCanary() {
		delete(trusted, p.Candidate)
	}
	for _, pod := range p.pods {
		floor := p.floor()
		if p.Blocked && !pod.Draining {
			floor = p.Replicas
		}
		switch {
		case p.belongsInServices(pod):
		case pod.Ready && (pod.Serving == Serving && confirmed < floor || trusted[pod.Version] && expected < floor):
			serve(pod)
		case pod.Version == p.State.Origin && trusted[pod.Version] && expected+reserved < p.reserve():
			reserved++
		case len(p.shrinking) > 0 && !pod.Draining: // A ReplicaSet could delete this pod in place of a drained one.
		default:
			pod.next.Draining = pod.surplus && (pod.Draining || !p.Blocked)
			if pod.Serving == Serving || pod.Listed {
				pod.next.Serving = NotServing
			}
		}
	}
	if trusted[p.State.Origin] {
		p.shortfall = p.reserve() - expected - reserved
	}
}

// reserve is the floor, but leaves room for one new pod, so that an application that is down can be fixed.
func (s Snapshot) reserve() int {
	if s.Method == ScaleReplicaSets {
		return s.floor()
	}
	return min(s.floor(), s.Replicas-1)
}

package podupdate

import "time"

// withdrawalTimeout limits how long the agent keeps updating a withdrawn workload, beyond the drain time.
const withdrawalTimeout = 10 * time.Minute

type withdrawal struct {
	Deadline time.Time `json:"deadline"`
	// Candidate is the version that was dropped. A StatefulSet may still have its template.
	Candidate string `json:"candidate,omitempty"`
}

// observeWithdrawal reports whether a withdrawn workload must be returned to Kubernetes immediately. The agent may
// finish what it has started, but it starts nothing, and it never reverts a change by the workload's owner.
func (p *pass) observeWithdrawal() (giveUp bool) {
	if !p.config.Withdrawn(p.Key) {
		p.Withdrawal = nil
		return false
	}
	if p.Withdrawal == nil {
		drain := time.Duration(p.Desired.Policy.DrainSeconds) * time.Second
		p.Withdrawal = &withdrawal{Deadline: p.now.Add(drain + withdrawalTimeout), Candidate: p.Candidate.Version}
	}
	left, version := p.Withdrawal.Deadline.Sub(p.now), versionOf(p.workload.template)
	p.recheckIn(left)
	edited := version != p.Base.Version && version != p.Withdrawal.Candidate || p.workload.desiredReplicas(p.update) != p.workload.replicas
	return left <= 0 || edited
}

package podupdate

import (
	"cmp"
	"context"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
)

const (
	// versionSuccessor is the planner's name for all pods that stay in the Services of a retiring workload.
	versionSuccessor = "successor"
	// deletionTimeout is how long the pods of a withdrawn workload stay drained if the workload is not deleted.
	deletionTimeout = time.Minute
)

// retirement is the state of a workload that the hub is about to delete, such as the old one of a renamed Deployment. For the
// planner, its pods are an old version of the other pods in its Services. The hub deletes the workload when they are drained.
type retirement struct {
	// Cancelled means that the workload stays after all.
	Cancelled bool `json:"cancelled,omitempty"`
	// WithdrawnAt is when the hub stopped placing the workload.
	WithdrawnAt time.Time `json:"withdrawnAt,omitzero"`
}

// retiredVersion is the version label by which a pass finds the workload's pods after the workload has been deleted.
func (r *record) retiredVersion() string { return "retired-" + r.State.ID }

// retire is a pass of a retirement. The Services stay gated until the old pods are gone, because they would select them again.
func (p *pass) retire(ctx context.Context, request *Request) error {
	overdue := p.observeRetirement(request)
	p.result = &Result{Message: "the agent is draining the pods of the removed workload"}
	if p.Retirement.Cancelled {
		p.result.Message = "the agent is returning the workload's pods to its Services"
	}
	own := p.observeRetiringPods()
	if overdue || !p.Prepared && (p.workload == nil || p.Retirement.Cancelled) {
		return p.endRetirement(ctx)
	}
	if p.setStuck(p.services.problem); !p.Prepared {
		if p.result.Stuck {
			return p.save(ctx)
		}
		return p.gateServices(ctx, nil)
	}
	previous, next := p.State.Split, plan.Next(p.retirementSnapshot())
	next.State.Origin = p.State.Origin
	p.again, p.State, p.idleSince = p.State != next.State, next.State, next.IdleSince
	p.recheckIn(next.RecheckAfter)
	p.recheckIn(p.resync.observe(p.now, p.pods))
	if err := p.save(ctx); err != nil {
		return err
	}
	switch err := p.shiftTraffic(ctx, previous, next.Marks); {
	case err != nil:
		return err
	case next.Done && (p.workload == nil || p.Retirement.Cancelled):
		return p.endRetirement(ctx)
	case !p.Retirement.Cancelled && !p.result.Stuck && len(next.Replace) == own:
		p.result.Message = ""
	}
	return nil
}

// observeRetirement updates the retirement from the hub's desired state, and reports whether it has lasted too long without one.
func (p *pass) observeRetirement(request *Request) (overdue bool) {
	r := p.Retirement
	if !p.config.Withdrawn(p.Key) {
		if r.WithdrawnAt = (time.Time{}); request != nil {
			r.Cancelled = !request.Update.GetRetire()
		}
		return false
	}
	r.WithdrawnAt = cmp.Or(r.WithdrawnAt, p.now)
	age := p.now.Sub(r.WithdrawnAt)
	p.recheckIn(deletionTimeout - age)
	p.recheckIn(withdrawalTimeout - age)
	r.Cancelled = r.Cancelled || p.workload != nil && age >= deletionTimeout
	return age >= withdrawalTimeout
}

// observeRetiringPods reads the workload's pods and Services, and the other pods of those Services. It returns how many
// of the workload's own pods are not terminating.
func (p *pass) observeRetiringPods() (own int) {
	sets := findReplicaSets(p.cache, p.UID)
	var others []*corev1.Pod
	for _, object := range p.runningPods() {
		owner := controllerUID(object)
		if owner == p.UID || object.Labels[labelVersion] == p.retiredVersion() ||
			slices.ContainsFunc(sets, func(s *replicaSet) bool { return s.object.UID == owner }) {
			p.addPod(object, plan.Pod{Version: p.retiredVersion()})
		} else if object.Labels[batchv1.JobNameLabel] == "" && object.DeletionTimestamp == nil {
			others = append(others, object)
		}
	}
	p.services = findServices(p.cache, &p.record, p.pods, nil)
	for _, pod := range p.pods {
		if p.Retirement.Cancelled && p.workload != nil {
			pod.Version, pod.keepsVersion = versionSuccessor, true
		} else if !pod.Terminating {
			own++
		}
	}
	for _, object := range others {
		if slices.ContainsFunc(p.services.toGate, func(s *corev1.Service) bool { return selects(s, object.Labels) }) {
			p.addPod(object, plan.Pod{Version: versionSuccessor}).keepsVersion = true
		}
	}
	p.services.observeEndpoints(p.pods)
	return own
}

// retirementSnapshot has the method DeletePods, with which the plan lists the drained pods. An old pod stays in service
// only while no successor serves.
func (p *pass) retirementSnapshot() plan.Snapshot {
	s := plan.Snapshot{
		Now: p.now, Method: plan.DeletePods, Policy: p.Desired.Policy, Base: versionSuccessor, Template: versionSuccessor, State: p.State, IdleSince: p.idleSince,
	}
	s.State.Origin, s.Policy.MinAvailablePercent = p.retiredVersion(), new(int32(1))
	for _, pod := range p.pods {
		if s.Pods = append(s.Pods, pod.Pod); pod.Version == versionSuccessor && !pod.Terminating {
			s.Replicas++
		}
	}
	if s.Replicas > 0 { // Otherwise no route can replace the Services.
		s.Routes = p.services.routes(p.update)
	}
	return s
}

// endRetirement restores the Services and the pods. The next pass finishes the update as any other.
func (p *pass) endRetirement(ctx context.Context) error {
	if err := removeGates(ctx, p.update, p.cache); err != nil {
		return err
	}
	if err := unmarkPods(ctx, p.update, p.pods); err != nil {
		return err
	}
	p.Retirement, p.Prepared, p.again = nil, false, true
	return p.save(ctx)
}

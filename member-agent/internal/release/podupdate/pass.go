package podupdate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
	"tripod.dev/tripod/member-agent/internal/release/split"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// pass is one reconciliation of an update.
type pass struct {
	*update
	now   time.Time
	cache *namespaceCache

	workload    *workload
	replicaSets replicaSets
	services    services
	pods        []*pod

	status *agentv1.PodUpdateStatus
	// refusal describes a new pod that is ready but does not accept connections.
	refusal string
	// result is nil if the previous result still holds.
	result       *Result
	recheckAfter time.Duration
	// again asks for a pass that no event would cause. finished means that the record has been deleted.
	again, finished bool
}

func (p *pass) run(ctx context.Context, request *Request) error {
	if err := p.store.refresh(ctx, &p.record); err != nil || !p.cache.includes(p.written) {
		return err // The event that brings the cache up to date causes another pass.
	}
	p.workload = findWorkload(p.cache, &p.record)
	if p.Retirement == nil && p.workload != nil && request != nil && request.Update.GetRetire() && !p.config.Withdrawn(p.Key) {
		p.Retirement = &retirement{}
	}
	if p.Retirement != nil && (p.workload == nil || p.managed(p.workload.object)) {
		return p.retire(ctx, request)
	}
	if p.workload == nil || !p.managed(p.workload.object) || p.observeWithdrawal() {
		return p.abandon(ctx)
	}
	// While the new pods cannot start, the update continues to scale the workload and to put its pods into service.
	rejected := errors.Join(p.accept(ctx, request), p.resolveDesired(ctx))
	p.chooseMethod(request)
	if err := cmp.Or(p.workload.scale(ctx, p.update), p.observe(ctx)); err != nil {
		return err
	}
	rejected = cmp.Or(rejected, checkInPlace(p))
	blocked := rejected != nil || !p.DependenciesReady
	next := plan.Next(p.snapshot(blocked))
	p.result = &Result{Message: next.Waiting, Status: p.status}
	p.result.UnreadyPods = slices.ContainsFunc(p.pods, func(pod *pod) bool { return !pod.Ready && !pod.Terminating })
	if !p.DependenciesReady {
		p.result.Message = fmt.Sprintf("the new pods cannot start until the agent has applied %s",
			cmp.Or(cmp.Or(request, &Request{}).MissingDependency, "the objects that they use"))
	}
	var err error
	switch {
	case p.Prepared:
		p.setStuck(cmp.Or(p.services.problem, next.Stuck, p.replicaSets.failure(), p.refusal))
		err = p.execute(ctx, next, blocked)
	case rejected == nil && p.replacesNoPod():
		err = p.finish(ctx)
	default:
		p.result.Message = cmp.Or(p.result.Message, "the agent is preparing the workload's Services for the update")
		p.setStuck(cmp.Or(p.services.problem, next.Stuck))
		err = p.prepare(ctx, blocked || p.result.Stuck)
	}
	if rejected != nil {
		p.setStuck(rejected.Error())
	}
	return cmp.Or(rejected, err)
}

func (p *pass) setStuck(cause string) {
	if cause != "" {
		p.result.Message, p.result.Stuck = cause, true
	}
}

// accept copies a request into the record, and creates its configuration copies.
func (p *pass) accept(ctx context.Context, request *Request) error {
	if p.Withdrawal != nil {
		p.Desired.Candidate, p.DependenciesReady = nil, true
		return nil
	}
	if request == nil {
		return nil
	}
	next, err := request.decode(p.Desired.Policy)
	if err != nil {
		return err
	}
	if digest(sourceOf(next.Manifest), next.Candidate) != digest(sourceOf(p.Desired.Manifest), p.Desired.Candidate) {
		p.DependenciesReady = false
	}
	p.Desired = next
	if !p.DependenciesReady && request.MissingDependency == "" {
		err = createCopies(ctx, p.update, request.Update.GetConfigCopies())
		p.DependenciesReady = err == nil
	}
	return err
}

func (p *pass) execute(ctx context.Context, next plan.Plan, blocked bool) error {
	previous := p.State.Split
	p.again = p.State != next.State
	p.State, p.idleSince = next.State, next.IdleSince
	p.recheckIn(next.RecheckAfter)
	p.recheckIn(p.resync.observe(p.now, p.pods))
	if err := p.save(ctx); err != nil {
		return err
	}
	err := p.shiftTraffic(ctx, previous, next.Marks)
	planned := digest(p.workload.held, p.workload.replicas, p.Base.Version, p.Candidate.Version)
	applyErr := p.workload.hold(ctx, p.update)
	if applyErr == nil && !blocked {
		applyErr = p.workload.apply(ctx, p.update, next.Template)
	}
	if err = cmp.Or(applyErr, err); err != nil {
		if p.workload.held { // A failover needs its capacity even if an admission webhook refuses the other writes.
			return cmp.Or(err, p.replicaSets.scale(ctx, p.update, p.workload, p.replicaSets.growing(next.Scale)))
		}
		return err
	}
	if planned != digest(p.workload.held, p.workload.replicas, p.Base.Version, p.Candidate.Version) {
		p.result, p.again = nil, true // The plan and its result are outdated.
		return nil
	}
	if err := p.replicaSets.scale(ctx, p.update, p.workload, next.Scale); err != nil {
		return err
	}
	if err := cmp.Or(replacePods(ctx, p.update, p.pods, next.Replace), p.exposeToMonitoring(ctx)); err != nil || !next.Done {
		return err
	}
	return p.awaitAdoption(ctx)
}

// shiftTraffic publishes the Split before it labels pods, so that nothing delays the removal of a canary. If the only
// change is a new pool, the pods come first, so that the pool's first EndpointSlice is complete.
func (p *pass) shiftTraffic(ctx context.Context, previous split.Split, marks []plan.PodMarks) error {
	changed := previous != p.State.Split
	if previous.Preload = p.State.Split.Preload; changed && previous == p.State.Split {
		return cmp.Or(markPods(ctx, p.update, p.pods, marks), p.services.gate(ctx, p.update))
	}
	if err := p.services.gate(ctx, p.update); err != nil {
		return err
	}
	return markPods(ctx, p.update, p.pods, marks)
}

func (p *pass) recheckIn(after time.Duration) {
	if after > 0 {
		p.recheckAfter = min(cmp.Or(p.recheckAfter, after), after)
	}
}

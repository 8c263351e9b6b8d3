package sim

import (
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Checks of one application's runs: their phases, their ends, and the end of a schedule.

// order of the phases; a paused run keeps its place.
var order = []v1alpha1.RunPhase{v1alpha1.RunPending, v1alpha1.RunPreflight, v1alpha1.RunAwaitingApproval, v1alpha1.RunClosing, v1alpha1.RunFencing,
	v1alpha1.RunPromoting, v1alpha1.RunRouting, v1alpha1.RunVerifying, v1alpha1.RunCompleted}

// run checks one committed change of a run: I6.
func (c *checker) run(o, n *v1alpha1.RecoveryRun) {
	if o == nil {
		c.result.Runs++
		c.w.trace("committed: run %s", n.Name)
		for _, r := range c.w.truth.runs {
			// A person may order one in the moment in which the engine makes one, and a
			// member that stands still may have proposed it seconds before it is committed:
			// the older of the two goes first.
			together := n.CreationTimestamp.Sub(r.CreationTimestamp.Time) < 5*time.Second
			if c.moves(r) && c.moves(n) && !failover.Finished(r.Status.Phase) && !together && n.Spec.Requester == "" {
				c.violate("I6", "run %s is created while %s is %s", n.Name, r.Name, r.Status.Phase)
			}
		}
		return
	}
	if o.Status.Phase != n.Status.Phase {
		c.w.trace("committed: run %s is %s %s %s", n.Name, n.Status.Phase, n.Status.Reason, n.Status.Message)
	}
	if failover.Finished(o.Status.Phase) && o.Status.Phase != n.Status.Phase {
		c.violate("I6", "run %s goes on after %s", n.Name, o.Status.Phase)
	}
	i, j := slices.Index(order, o.Status.Phase), slices.Index(order, n.Status.Phase)
	if i >= 0 && j >= 0 && j < i {
		c.violate("I6", "run %s goes back from %s to %s", n.Name, o.Status.Phase, n.Status.Phase)
	}
	if o.Status.Phase == v1alpha1.RunReturning &&
		!slices.Contains([]v1alpha1.RunPhase{v1alpha1.RunReturning, v1alpha1.RunAborted, v1alpha1.RunRouting}, n.Status.Phase) {
		c.violate("I6", "run %s goes on to %s after it had decided to return", n.Name, n.Status.Phase)
	}
	if n.Status.Phase == v1alpha1.RunAborted && n.Spec.Action.Planned() {
		c.returned(o, n)
	}
	if n.Status.Phase == v1alpha1.RunAborted {
		c.stoppedByHook(n)
	}
	if n.Spec.Action == v1alpha1.ActionDrill {
		c.drilled(o, n)
	} else if n.Status.Phase == v1alpha1.RunCompleted && o.Status.Phase != v1alpha1.RunCompleted {
		c.finished(n)
	}
}

// moves is true for a move of this lane's application.
func (c *checker) moves(r *v1alpha1.RecoveryRun) bool {
	return r.Spec.Application == reference(c.lane.id) && r.Spec.Action != v1alpha1.ActionDrill
}

// returned: an abort leaves the source primary.
func (c *checker) returned(o, n *v1alpha1.RecoveryRun) {
	c.result.Returns++
	d := c.unit().dataset.Status
	took := o.Status.Phase != v1alpha1.RunReturning && d.Phase == v1alpha1.DatasetSteady
	if took && (n.Status.Reason == failover.ReasonTargetLost || n.Status.Reason == failover.ReasonReplaced) || n.Status.Timeline.ClosingAt == nil {
		return // it ends after it moved the role, or before it began to
	}
	source := n.Spec.From.Cluster
	if source == "" && len(n.Status.Datasets) > 0 { // a run that leaves a place
		source = n.Status.Datasets[0].PreviousPrimary
	}
	awaited := n.Status.Reason == failover.ReasonSourceLost && d.Phase == v1alpha1.DatasetPromoting // by the run's heir
	if d.Primary != source || !awaited && (d.Phase != v1alpha1.DatasetSteady || d.Run == n.Name) {
		c.violate("abort", "switchover %s is aborted (%s: %s) with %s as primary in phase %q, the source was %s",
			n.Name, n.Status.Reason, n.Status.Message, d.Primary, d.Phase, source)
	}
}

// finished: a completed run has skipped no step.
func (c *checker) finished(r *v1alpha1.RecoveryRun) {
	steps := []string{"fence", "promote", "route", "verify"}
	if r.Spec.Action.Planned() {
		c.result.Switchovers++
		if r.Spec.Action == v1alpha1.ActionFailback {
			c.result.Failbacks++
		}
		steps = append(steps, "close", "catch-up", "open")
	}
	for _, name := range steps {
		if !slices.ContainsFunc(r.Status.Steps, func(s v1alpha1.RunStep) bool { return s.Name == name && s.State == v1alpha1.StepSucceeded }) {
			c.violate("I6", "run %s completed without step %s", r.Name, name)
		}
	}
	points := hookPoints[3:]
	if strings.HasSuffix(r.Name, ".rest") { // BeforeFence was checked when the run that it continues revoked the role
		points = points[1:]
	}
	if r.Status.Reason == failover.ReasonTargetLost || r.Status.Reason == failover.ReasonReplaced { // its last hooks give way
		points = points[:len(points)-2]
	}
	c.gate(r.Name, "it is completed", points...)
	for _, rd := range r.Status.Datasets {
		if d := c.unit().dataset; d.Status.Epoch == rd.Epoch && (c.promoted[rd.Epoch] == 0 || rd.FenceProof == "") {
			c.violate("I6", "run %s completed, but epoch %d was promoted %d times with proof %q", r.Name, rd.Epoch, c.promoted[rd.Epoch], rd.FenceProof)
		}
	}
}

// atEnd: after everything was healed, the dataset serves, nothing acknowledged
// is missing, and no run is stuck but where a person is asked.
func (c *checker) atEnd() {
	d := c.unit().dataset
	c.result.Phase = d.Status.Phase
	if c.w.opt.Disaster {
		c.afterDisaster()
		return
	}
	for _, name := range sorted(c.w.truth.runs) {
		r := c.w.truth.runs[name]
		if !r.Spec.ForPlan() && r.Spec.Application != reference(c.lane.id) {
			continue
		}
		if r.Status.Reason == failover.ReasonReplaced { // the run that was ordered instead is judged
			continue
		}
		asks := r.Status.Phase == v1alpha1.RunAwaitingApproval || r.Status.Phase == v1alpha1.RunPaused && strings.Contains(r.Status.Message, "tripodctl approve")
		switch {
		case asks, c.w.until-begun(r).Sub(epochZero) < 15*time.Second: // it has just begun
			return
		case r.Status.Reason == failover.ReasonNoTarget && c.othersDiverged(d.Status.Primary):
		case r.Status.Phase == v1alpha1.RunRouting && c.othersDiverged(d.Status.Primary) &&
			slices.ContainsFunc(places[:], func(name string) bool { return strings.Contains(r.Status.Message, d.RecloneSubject(name)) }):
		case !failover.Finished(r.Status.Phase):
			c.violate("liveness", "run %s is still %s at the end: %s %s", name, r.Status.Phase, r.Status.Reason, r.Status.Message)
			return
		}
	}
	if d.Status.Phase != v1alpha1.DatasetSteady {
		c.violate("liveness", "the dataset is %q at the end", d.Status.Phase)
		return
	}
	p := c.lane.sites[siteOf(d.Status.Primary)]
	if !p.db.running || !p.db.primary || p.db.epoch != d.Status.Epoch {
		c.violate("liveness", "%s is not the running primary of epoch %d at the end", p.name(), d.Status.Epoch)
		return
	}
	c.lost(p, "at the end")
	// A primary that must have a standby takes no writes while the other replicas wait for a person.
	if waits := c.synchronous[d.Status.Epoch] && c.othersDiverged(p.name()); !waits && c.w.now-c.lastAck > 10*time.Second {
		c.violate("liveness", "no write was acknowledged since %.3fs", c.lastAck.Seconds())
	}
	if got := c.unit().service.Status.Active; len(c.unit().app.Spec.Services) > 0 && (len(got) != 1 || got[0] != p.name()) {
		c.violate("liveness", "the route leads to %v, the primary is %s", got, p.name())
	}
}

// othersDiverged: nobody can take over until a person has approved a DISCARD, which
// nobody does here.
func (c *checker) othersDiverged(primary string) bool {
	for _, s := range c.lane.sites {
		if s.name() != primary && !s.db.diverged {
			return false
		}
	}
	return true
}

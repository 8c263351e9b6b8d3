package failover

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A rollout restarts outdated copies one at a time: the standbys, and after a switchover the
// old primary (rolloutmove.go). A synchronous standby leaves the sync set for its restart, so
// that no write waits for it. Under ZeroLoss another standby must be in the set meanwhile.
type rollout struct{ *protection }

const (
	// rolloutSettles is the time that a change gets to reach every cluster.
	rolloutSettles = 10 * time.Second
	restartEvery   = 2 * time.Second
)

// rolloutOf is the committed rollout of the dataset's epoch, or nil.
func rolloutOf(d *v1alpha1.Dataset) *v1alpha1.Rollout {
	if r := d.Status.Rollout; r != nil && r.Epoch == d.Status.Epoch {
		return r
	}
	return nil
}

// change names why a copy must restart, or is empty. A rollout also takes a replica out of the sync
// set for its re-clone.
func (s copyFacts) change(d *v1alpha1.Dataset, cluster string) string {
	if recloning(d, cluster) {
		return "its re-clone"
	}
	return s.Observed[Copy{key(d), cluster}].Outdated
}

// outdated are the members that must restart, those outside the sync set first.
func (s copyFacts) outdated(d *v1alpha1.Dataset) (names []string) {
	for _, m := range d.Spec.Members {
		if o, ok := s.fresh(d, m.Cluster); ok && (o.Outdated != "" || recloning(d, m.Cluster) && slices.Contains(d.Status.SyncTarget, m.Cluster)) {
			names = append(names, m.Cluster)
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return first(!inSyncSet(d, a), !inSyncSet(d, b)) })
	return names
}

// level is true for a standby that streams, and is in the sync set if it is declared so.
func (s copyFacts) level(d *v1alpha1.Dataset, m v1alpha1.DatasetMember) bool {
	o, ok := s.fresh(d, m.Cluster)
	primary, seen := s.fresh(d, d.Status.Primary)
	return ok && seen && o.State == v1alpha1.StateStreaming && o.Epoch == d.Status.Epoch && slices.Contains(primary.Streaming, m.Cluster) &&
		(inSyncSet(d, m.Cluster) || s.spare(d, m.Cluster) || m.Link == v1alpha1.LinkAsynchronous || d.Spec.Protection == v1alpha1.Asynchronous)
}

// spare is true for a standby of the sync target that cannot join the set, because the primary
// waits for a single standby and has one.
func (s copyFacts) spare(d *v1alpha1.Dataset, name string) bool {
	return s.traits(d).SingleStandby && len(d.Status.SyncSet) > 1 && slices.Contains(d.Status.SyncTarget, name)
}

// laggard is a standby that is not level, or empty.
func (s copyFacts) laggard(d *v1alpha1.Dataset) string {
	for _, m := range d.Spec.Members {
		if m.Cluster != d.Status.Primary && !s.level(d, m) {
			return m.Cluster
		}
	}
	return ""
}

// advance takes the rollout of a steady dataset one step on.
func (p rollout) advance() {
	r, st, outdated := rolloutOf(p.was), &p.now.Status, p.copies().outdated(p.was)
	switch {
	case r != nil && r.Restarting != "":
		p.restart(r)
	case r != nil && r.StandIn != "":
		if p.rolling = r.StandIn + " leaves the sync set, where it has stood in"; !slices.Contains(st.SyncTarget, r.StandIn) {
			st.Rollout.StandIn = ""
		}
	case len(outdated) == 0:
		st.Rollout = nil
	default:
		if r == nil {
			st.Rollout = &v1alpha1.Rollout{Epoch: st.Epoch, Since: metav1.NewTime(p.Now.Truncate(time.Second))}
		}
		next := append(without(outdated, st.Primary), st.Primary)[0]
		p.rolling = fmt.Sprintf("%s must restart for %s: %s", next, p.copies().change(p.was, next), p.begin(next))
	}
}

// begin gives a copy its turn if that is safe now, and says how it goes on.
func (p rollout) begin(next string) string {
	r := p.now.Status.Rollout
	if name := p.copies().laggard(p.was); name != "" {
		return fmt.Sprintf("that waits until every copy is level (%s); to restart a copy now, delete its pod", narrator(p).of(name))
	}
	if why := p.copies().collationHalt(p.was); why != "" {
		return why
	}
	if p.Now.Sub(r.Since.Time).Abs() < rolloutSettles {
		return "that begins when the change has reached every cluster"
	}
	if next == p.was.Status.Primary {
		_, how := p.response().rolloutTarget(p.det, p.app, next)
		return how
	}
	if p.was.Spec.Protection == v1alpha1.ZeroLoss && inSyncSet(p.was, next) && !p.replicasRemember(next, true) {
		return "that begins when the other standbys' agents have confirmed the sync set; to restart the copy now, delete its pod"
	}
	if slices.Contains(p.was.Status.SyncTarget, next) && !p.covered(next) {
		i := slices.IndexFunc(p.was.Spec.Members, func(m v1alpha1.DatasetMember) bool {
			return !inSyncSet(p.was, m.Cluster) && difference(p.was, m.Cluster) == nil
		})
		switch strict := p.was.Spec.Protection == v1alpha1.ZeroLoss; {
		case i >= 0:
			r.StandIn = p.was.Spec.Members[i].Cluster
		case strict && recloning(p.was, next):
			return "no third copy can stand in, so writes would wait for the whole clone. To let writes continue with one copy meanwhile: " + lowerProtection(p.was)
		case strict:
			return "no third copy can stand in. Delete its pod, and writes wait until it is back; or let writes go on with one copy meanwhile: " + lowerProtection(p.was)
		}
	}
	r.Restarting = next
	return "its turn has come"
}

// covered is true when a standby other than name is in the sync set and streams.
func (p rollout) covered(name string) bool {
	primary, ok := p.primary()
	return ok && slices.ContainsFunc(p.was.Status.SyncSet, func(other string) bool {
		return other != name && member(p.was, other) != nil && slices.Contains(primary.Streaming, other)
	})
}

// restart orders the restart once no write waits for the standby, and ends the standby's
// turn when it is level again.
func (p rollout) restart(r *v1alpha1.Rollout) {
	name, m := r.Restarting, member(p.was, r.Restarting)
	_, seen := p.copies().fresh(p.was, name)
	change := p.copies().change(p.was, name)
	primary, serves := p.primary()
	p.rolling = fmt.Sprintf("%s restarts for a planned change (%s)", name, narrator(p).of(name))
	switch {
	case m == nil || change == "" && p.copies().level(p.was, *m):
		p.now.Status.Rollout.Restarting = ""
	case !seen || !serves || change == "":
	case p.awaited(name, primary):
		p.rolling = name + " leaves the sync set for its restart, when the other standbys have caught up and their agents have confirmed it; to restart it now, delete its pod"
	case recloning(p.was, name): // verification.reclone sends the command
	default:
		p.send(Command{Cluster: name, Verb: VerbRestart}, "restart", restartEvery)
		if result, ok := p.Results[p.commands[len(p.commands)-1].ID]; ok && result.Outcome != Done {
			p.rolling = fmt.Sprintf("%s is asked again to restart: %s", name, result.Message)
		}
	}
}

// awaited is true while writes wait for a standby, or while its stand-in has not joined the sync set.
func (p rollout) awaited(name string, primary Observed) bool {
	r := rolloutOf(p.was)
	uncovered := r != nil && r.Restarting == name && r.StandIn != "" && p.was.Spec.Protection == v1alpha1.ZeroLoss && !p.covered(name)
	return uncovered || slices.Contains(p.was.Status.SyncTarget, name) || slices.Contains(primary.Acknowledges, name)
}

// waitsFor says whether the primary shall wait for a standby, where the rollout decides that.
func (p rollout) waitsFor(name string, primary Observed) (waited, decided bool) {
	r := rolloutOf(p.was)
	if r == nil {
		return false, false
	}
	waited = slices.Contains(p.was.Status.SyncTarget, name)
	strict := p.was.Spec.Protection == v1alpha1.ZeroLoss
	switch {
	case name == r.StandIn && r.Restarting == "":
		return false, true
	case p.traits(p.was).SingleStandby && r.StandIn != "" && (name == r.StandIn || name == r.Restarting):
		return name == p.singleStandby(r, primary), true
	case name == r.StandIn && !waited:
		return slices.Contains(primary.CaughtUp, name), true
	case name == r.StandIn:
		return slices.Contains(primary.Streaming, name) || strict && !inSyncSet(p.was, r.Restarting), true
	case name != r.Restarting || p.copies().change(p.was, name) == "":
		return false, false
	}
	spare := p.covered(name) || !strict && r.StandIn == ""
	return false, spare && (!waited || !strict || p.replicasRemember(name, false))
}

// singleStandby chooses between the restarting standby and its stand-in, for a primary that cannot
// wait for both. The one leaves the sync target in the commit in which the other enters it, and the
// primary answers no write without one of them. It is empty if writes may go on without either.
func (p rollout) singleStandby(r *v1alpha1.Rollout, primary Observed) string {
	strict := p.was.Spec.Protection == v1alpha1.ZeroLoss
	o, seen := p.copies().fresh(p.was, r.Restarting)
	standsIn := slices.Contains(p.was.Status.SyncTarget, r.StandIn)
	present, other := r.Restarting, r.StandIn
	outdated := p.copies().change(p.was, r.Restarting) != ""
	change := outdated && (!strict || p.replicasRemember(r.Restarting, false))
	if standsIn {
		present, other = other, present
		change = seen && o.State == v1alpha1.StateStreaming && (!outdated || !slices.Contains(primary.Streaming, present))
	}
	switch {
	case change && slices.Contains(primary.CaughtUp, other):
		return other
	case strict || slices.Contains(primary.Streaming, present):
		return present
	}
	return ""
}

// replicasRemember is true when every other replica reports a sync set with name, or every
// one a set without name. Under ZeroLoss a replica takes log back without a person by the
// set that it remembers, so grants leave a standby out before it leaves (LastingSyncSet). A
// set without the standby counts only after a set with it; otherwise the report may be from
// before the standby joined.
func (p rollout) replicasRemember(name string, inSet bool) bool {
	return !slices.ContainsFunc(p.was.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		o, ok := p.copies().fresh(p.was, m.Cluster)
		agrees := ok && o.Epoch == p.was.Status.Epoch && len(o.KnownSyncSet) > 0 && slices.Contains(o.KnownSyncSet, name) == inSet
		return m.Cluster != name && m.Cluster != p.was.Status.Primary && !agrees
	})
}

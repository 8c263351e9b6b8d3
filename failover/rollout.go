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
// that no write waits for it. standbys.go finds it a stand-in.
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
		p.rolling = r.StandIn + " leaves the sync set, where it has stood in"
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
	if p.strict() && inSyncSet(p.was, next) && !p.replicasRemember(next, true) {
		return "that begins when the other standbys' agents have confirmed the sync set; to restart the copy now, delete its pod"
	}
	substitute := slices.ContainsFunc(p.was.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		return m.Cluster != next && (p.mayStandIn(m) || p.awaited(m.Cluster))
	})
	if p.strict() && p.awaited(next) && !substitute {
		if recloning(p.was, next) {
			return "no third copy can stand in, so writes would wait for the whole clone. To let writes continue with one copy meanwhile: " + lowerProtection(p.was)
		}
		return "no third copy can stand in. Delete its pod, and writes wait until it is back; or let writes go on with one copy meanwhile: " + lowerProtection(p.was)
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
	case p.needed(name, primary):
		p.rolling = name + " leaves the sync set for its restart, when the other standbys have caught up and their agents have confirmed it; to restart it now, delete its pod"
	case recloning(p.was, name): // verification.reclone sends the command
	default:
		p.send(Command{Cluster: name, Verb: VerbRestart}, "restart", restartEvery)
		if result, ok := p.Results[p.commands[len(p.commands)-1].ID]; ok && result.Outcome != Done {
			p.rolling = fmt.Sprintf("%s is asked again to restart: %s", name, result.Message)
		}
	}
}

// needed is true while writes wait for a standby, or while nobody has taken its place in the sync set.
func (p rollout) needed(name string, primary Observed) bool {
	uncovered := p.strict() && len(p.was.Status.SyncTarget) > 0 && !p.covered(name)
	return uncovered || p.awaited(name) || slices.Contains(primary.Acknowledges, name)
}

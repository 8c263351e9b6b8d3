package failover

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// standbys chooses whom a running primary waits for (docs/decisions/0038). A synchronous standby
// that is unavailable, restarts or is under maintenance is replaced in three steps:
//
//  1. It is marked as leaving, so that replicas stop counting on it. A stand-in enters the target.
//  2. The stand-in joins the sync set, as any standby does.
//  3. The standby leaves the target and the set, once every other replica has confirmed step 1.
//
// When the standby is back it joins again, and then the stand-in leaves.
type standbys struct {
	*protection
	// primary is the fresh observation of the primary.
	primary Observed
}

// plan returns the sorted sync target and the state of the replacement.
func (p standbys) plan() (target []string, next v1alpha1.Replacement) {
	next.Epoch = p.was.Status.Epoch
	if p.was.Spec.Protection == v1alpha1.Asynchronous {
		return nil, next
	}
	for _, m := range p.was.Spec.Members {
		name := m.Cluster
		switch {
		case name == p.was.Status.Primary:
		case !p.awaited(name):
			if p.joins(m) {
				target = append(target, name)
			}
		case p.leaves(name):
		default:
			target = append(target, name)
			if p.standsIn(name) {
				next.StandIns = append(next.StandIns, name)
			} else if p.marked(name) {
				next.Leaving = append(next.Leaving, name)
			}
		}
	}
	if name := p.recruit(target); name != "" {
		target, next.StandIns = append(target, name), append(next.StandIns, name)
	}
	if len(target) == 0 && demandsTwo(p.was) { // the last standby stays, whatever became of it
		target = slices.DeleteFunc(slices.Clone(p.was.Status.SyncTarget), func(name string) bool { return member(p.was, name) == nil })
		next.StandIns = p.standIns()
	}
	was := p.was.Status.CurrentReplacement()
	next.Optional = len(next.StandIns) > 0 && (was.Optional || len(p.standIns()) == 0) && !demandsTwo(p.was) &&
		!slices.ContainsFunc(p.was.Status.SyncTarget, func(name string) bool {
			return !p.standsIn(name) && p.asFirstStandby(name) == nil && p.retired(name)
		})
	slices.Sort(target)
	return target, next
}

// joins is true for a synchronous member that streams and has so little to catch up that writes
// may wait for it. While a stand-in works, the member must have streamed for a while, so that a
// link that flaps does not pause writes each time.
func (p standbys) joins(m v1alpha1.DatasetMember) bool {
	name := m.Cluster
	if m.Link == v1alpha1.LinkAsynchronous || !p.acknowledges(name) || recloning(p.was, name) || p.excused(name) && !p.lastResort() {
		return false
	}
	if ms := memberStatus(p.was, name); slices.ContainsFunc(p.standIns(), p.streams) && !p.restarting(name) &&
		(ms == nil || ms.State != v1alpha1.StateStreaming || p.Now.Sub(ms.ObservedAt.Time) < p.Config.Detach) {
		return false
	}
	o, ok := p.copies().fresh(p.was, name)
	return slices.Contains(p.primary.CaughtUp, name) || ok && o.State == v1alpha1.StateStreaming && o.LagBytes != nil && *o.LagBytes <= p.Config.SyncLagBytes
}

// lastResort is true when writes wait, and none of the standbys that they wait for streams.
func (p standbys) lastResort() bool {
	return p.strict() && len(p.was.Status.SyncTarget) > 0 && !slices.ContainsFunc(p.was.Status.SyncTarget, p.streams)
}

// leaves is true for a member of the sync target that the primary may stop waiting for now.
func (p standbys) leaves(name string) bool {
	unconfirmed := !inSyncSet(p.was, name) && !p.traits(p.was).SingleStandby
	switch {
	case p.attaching(name):
		return false
	case !p.strict() && p.detached(name), unconfirmed && p.strict() && !p.streams(name):
		return true
	case p.standsIn(name) && !p.streams(name):
		return p.was.Status.CurrentReplacement().Optional || p.covers(name, p.streams) >= p.required()
	case p.standsIn(name):
		return p.covers(name, p.serves) >= p.needed(func(other string) bool { return p.retired(other) || !inSyncSet(p.was, other) })
	case !p.retired(name):
		return false
	case !p.strict():
		return p.covers(name, p.streams) > 0 || !p.replaceable(name)
	}
	forgotten := !inSyncSet(p.was, name) || !slices.Contains(p.was.Status.LastingSyncSet(), name) && p.replicasRemember(name, false)
	return forgotten && p.primary.Fault.Reason == "" && p.covers(name, p.streams) >= p.neededWithout(name)
}

// marked is true for a standby that grants must leave out of the sync set. The mark changes only
// when every other replica has confirmed the present state, so that no report of an earlier state
// passes for a confirmation. A cluster that falls silent is marked before its stream times out, and
// a standby that is to enter a quorum is marked, too.
func (p standbys) marked(name string) bool {
	if !p.strict() || !inSyncSet(p.was, name) {
		return false
	}
	suspect := p.retired(name) || p.det.Classes[name] == Silent || p.det.Classes[name] == Lost || quorumCommit{p}.alternate() != ""
	if slices.Contains(p.was.Status.CurrentReplacement().Leaving, name) {
		return suspect || !p.replicasRemember(name, false)
	}
	return suspect && p.replaceable(name) && p.replicasRemember(name, true)
}

// replicasRemember is true when every other replica reports a sync set with name, or every one a
// set without it. Under ZeroLoss a replica discards WAL without an approval by the set that it
// remembers, so it must forget a standby before that standby leaves.
func (p *protection) replicasRemember(name string, inSet bool) bool {
	return !slices.ContainsFunc(p.was.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		o, ok := p.copies().fresh(p.was, m.Cluster)
		agrees := ok && o.Epoch == p.was.Status.Epoch && len(o.KnownSyncSet) > 0 && slices.Contains(o.KnownSyncSet, name) == inSet
		return m.Cluster != name && m.Cluster != p.was.Status.Primary && !agrees
	})
}

// recruit returns an asynchronous member that must stand in now, or is empty.
func (p standbys) recruit(target []string) string {
	working := 0
	for _, name := range target {
		if p.streams(name) && (p.standsIn(name) || !p.retired(name)) {
			working++
		}
	}
	if working >= p.needed(func(name string) bool { return p.vacant(name, target) }) {
		return ""
	}
	for _, m := range p.was.Spec.Members {
		if !p.awaited(m.Cluster) && p.mayStandIn(m) && slices.Contains(p.primary.CaughtUp, m.Cluster) {
			return m.Cluster
		}
	}
	return ""
}

// vacant is true when a synchronous member's place needs a stand-in. After a role change the
// member gets a moment to join by itself, unless it was the one that failed.
func (p standbys) vacant(name string, target []string) bool {
	if p.excused(name) || p.awaited(name) {
		return p.retired(name)
	}
	if !p.strict() || slices.Contains(target, name) || p.was.Status.Epoch == 1 && len(p.standIns()) == 0 {
		return false
	}
	ms, c := memberStatus(p.was, name), meta.FindStatusCondition(p.was.Status.Conditions, v1alpha1.ConditionProtected)
	return p.det.Classes[name] != Healthy || ms != nil && ms.HeldSince != nil && !p.streams(name) ||
		c != nil && c.Status == metav1.ConditionFalse && p.Now.Sub(c.LastTransitionTime.Time) >= p.Config.Detach
}

// required is how many standbys the dataset declares for a primary in a synchronous member.
func (p standbys) required() int {
	synchronous := 0
	for _, m := range p.was.Spec.Members {
		if m.Link != v1alpha1.LinkAsynchronous {
			synchronous++
		}
	}
	if p.traits(p.was).SingleStandby {
		return 1
	}
	return max(1, synchronous-1)
}

// neededWithout is how many standbys must remain without name. A planned absence needs one.
func (p standbys) neededWithout(name string) int {
	if p.excused(name) {
		return 1
	}
	return p.required()
}

// needed is how many standbys must remain without the synchronous members that are absent.
func (p standbys) needed(absent func(name string) bool) (n int) {
	for _, m := range p.was.Spec.Members {
		if m.Cluster != p.was.Status.Primary && m.Link != v1alpha1.LinkAsynchronous && absent(m.Cluster) {
			n = max(n, p.neededWithout(m.Cluster))
		}
	}
	return n
}

// covers counts the standbys other than name that fit and could carry every commit alone. A
// primary that waits for a single standby changes to the next one without a gap.
func (p standbys) covers(name string, fits func(string) bool) (n int) {
	for _, other := range p.was.Status.SyncTarget {
		ready := inSyncSet(p.was, other) || p.traits(p.was).SingleStandby && slices.Contains(p.primary.CaughtUp, other)
		if other != name && ready && member(p.was, other) != nil && fits(other) {
			n++
		}
	}
	return n
}

// replaceable is true when enough other members stream that could take a standby's place.
func (p standbys) replaceable(name string) bool {
	others := 0
	for _, m := range p.was.Spec.Members {
		if m.Cluster != name && p.streams(m.Cluster) && (p.awaited(m.Cluster) || p.mayStandIn(m)) {
			others++
		}
	}
	return others >= p.neededWithout(name)
}

func (p *protection) mayStandIn(m v1alpha1.DatasetMember) bool {
	return m.Link == v1alpha1.LinkAsynchronous && m.Cluster != p.was.Status.Primary && !p.restarting(m.Cluster) && p.copies().mayBeAwaited(p.was, m)
}

// mayBeAwaited is true for a member that the hub may choose for a primary to wait for.
func (s copyFacts) mayBeAwaited(d *v1alpha1.Dataset, m v1alpha1.DatasetMember) bool {
	c, _ := s.Fleet.Cluster(m.Cluster)
	refused := m.Link == v1alpha1.LinkAsynchronous && d.Spec.StandIn == v1alpha1.StandInNever
	return !refused && !c.Maintenance && !recloning(d, m.Cluster) && difference(d, m.Cluster) == nil
}

// standIns include that of a rollout which a hub of release 7db1377 has begun.
func (p *protection) standIns() []string {
	names := p.was.Status.CurrentReplacement().StandIns
	if r := rolloutOf(p.was); len(names) == 0 && r != nil && p.awaited(r.StandIn) {
		return []string{r.StandIn}
	}
	return names
}

// standsIn is false for a stand-in that has been declared synchronous since.
func (p *protection) standsIn(name string) bool {
	m := member(p.was, name)
	return m != nil && m.Link == v1alpha1.LinkAsynchronous && slices.Contains(p.standIns(), name)
}

// retired is true for a standby that should be replaced.
func (p standbys) retired(name string) bool {
	m := member(p.was, name)
	return m == nil || m.Link == v1alpha1.LinkAsynchronous || p.excused(name) || p.strict() && !p.streams(name)
}

// serves is true for a synchronous standby that needs no replacement.
func (p standbys) serves(name string) bool { return p.streams(name) && !p.retired(name) }

// excused is true for a standby whose absence is planned.
func (p *protection) excused(name string) bool {
	c, _ := p.Fleet.Cluster(name)
	return c.Maintenance || p.restarting(name) && p.copies().change(p.was, name) != ""
}

func (p *protection) restarting(name string) bool {
	r := rolloutOf(p.was)
	return r != nil && r.Restarting == name
}

// detached is true for a standby that is lost or has had no stream for long
// enough. How long only paces the change; it is safe at any pace, because a new
// generation needs its own answer and an observation after that.
func (p standbys) detached(name string) bool {
	if p.streams(name) {
		return false
	}
	ms := memberStatus(p.was, name)
	return p.det.Classes[name] == Lost || ms != nil && ms.State != v1alpha1.StateStreaming && p.Now.Sub(ms.ObservedAt.Time) >= p.Config.Detach
}

func (p standbys) streams(name string) bool { return slices.Contains(p.primary.Streaming, name) }

func (p standbys) acknowledges(name string) bool {
	return p.streams(name) && !slices.Contains(p.primary.Stalled, name)
}

func (p *protection) awaited(name string) bool { return slices.Contains(p.was.Status.SyncTarget, name) }

func (p *protection) strict() bool { return p.was.Spec.Protection == v1alpha1.ZeroLoss }

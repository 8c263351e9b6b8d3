package protection

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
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
	*reconciler
	// primary is the fresh observation of the primary.
	primary snapshot.Observed
}

// plan returns the sorted sync target and the state of the replacement.
func (p standbys) plan() (target []string, next v1alpha1.Replacement) {
	next.Epoch = p.committed.Status.Epoch
	if p.committed.Spec.Protection == v1alpha1.Asynchronous {
		return nil, next
	}
	for _, m := range p.committed.Spec.Members {
		name := m.Cluster
		switch {
		case name == p.committed.Status.Primary:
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
	if len(target) == 0 && snapshot.RequiresTwoReplicas(p.committed) { // the last standby stays, whatever became of it
		target = slices.DeleteFunc(slices.Clone(p.committed.Status.SyncTarget), func(name string) bool { return snapshot.Member(p.committed, name) == nil })
		next.StandIns = p.standIns()
	}
	was := p.committed.Status.CurrentReplacement()
	next.Optional = len(next.StandIns) > 0 && (was.Optional || len(p.standIns()) == 0) && !snapshot.RequiresTwoReplicas(p.committed) &&
		!slices.ContainsFunc(p.committed.Status.SyncTarget, func(name string) bool {
			return !p.standsIn(name) && p.asFirstStandby(name) == nil && p.retired(name)
		})
	next.AfterSwitchover = was.AfterSwitchover && len(next.StandIns) > 0 && !snapshot.InSyncSet(p.committed, p.committed.Status.PreviousPrimary)
	slices.Sort(target)
	return target, next
}

// joins is true for a synchronous member that streams and has so little to catch up that writes
// may wait for it. While a stand-in works, the member must have streamed for a while, so that a
// link that flaps does not pause writes each time.
func (p standbys) joins(m v1alpha1.DatasetMember) bool {
	name := m.Cluster
	if m.Link == v1alpha1.LinkAsynchronous || !p.acknowledges(name) || replicas.Recloning(p.committed, name) || p.plannedAbsence(name) && !p.lastResort() {
		return false
	}
	restarted := p.restarting(name) || p.committed.Status.CurrentReplacement().AfterSwitchover
	if ms := snapshot.MemberStatus(p.committed, name); slices.ContainsFunc(p.standIns(), p.streams) && !restarted &&
		(ms == nil || ms.State != v1alpha1.StateStreaming || p.Now.Sub(ms.ObservedAt.Time) < p.Config.Detach) {
		return false
	}
	o, ok := snapshot.FreshObservation(p.Snapshot, p.committed, name)
	return slices.Contains(p.primary.CaughtUp, name) || ok && o.State == v1alpha1.StateStreaming && o.LagBytes != nil && *o.LagBytes <= p.Config.SyncLagBytes
}

// lastResort is true when writes wait, and none of the standbys that they wait for streams.
func (p standbys) lastResort() bool {
	return p.strict() && len(p.committed.Status.SyncTarget) > 0 && !slices.ContainsFunc(p.committed.Status.SyncTarget, p.streams)
}

// leaves is true for a member of the sync target that the primary may stop waiting for now.
func (p standbys) leaves(name string) bool {
	unconfirmed := !snapshot.InSyncSet(p.committed, name) && !p.TraitsOf(p.committed).SingleStandby
	switch {
	case p.attaching(name):
		return false
	case !p.strict() && p.detached(name), unconfirmed && p.strict() && !p.streams(name):
		return true
	case p.standsIn(name) && !p.streams(name):
		optional := p.committed.Status.CurrentReplacement().Optional && !snapshot.RequiresTwoReplicas(p.committed)
		return optional || p.covers(name, p.streams) >= p.required()
	case p.standsIn(name):
		return p.covers(name, p.serves) >= p.needed(func(other string) bool { return p.retired(other) || !snapshot.InSyncSet(p.committed, other) })
	case !p.retired(name):
		return false
	case !p.strict():
		return p.covers(name, p.streams) > 0 || !p.replaceable(name)
	}
	forgotten := !snapshot.InSyncSet(p.committed, name) || !slices.Contains(p.committed.Status.LastingSyncSet(), name) && p.replicasConfirm(name, false)
	return forgotten && p.primary.Fault.Reason == "" && p.covers(name, p.streams) >= p.neededWithout(name)
}

// marked is true for a standby that grants must leave out of the sync set. The mark changes only
// when every other replica has confirmed the present state, because older replicas do not report
// the version of their set. A cluster that falls silent is marked before its stream times out, and
// a standby that is to enter a quorum is marked, too.
func (p standbys) marked(name string) bool {
	if !p.strict() || !snapshot.InSyncSet(p.committed, name) {
		return false
	}
	suspect := p.retired(name) || p.detection.Classes[name] == detection.Silent || p.detection.Classes[name] == detection.Lost || quorumCommit{p}.alternate() != ""
	if slices.Contains(p.committed.Status.CurrentReplacement().Leaving, name) {
		return suspect || !p.replicasConfirm(name, false)
	}
	return suspect && p.replaceable(name) && p.replicasConfirm(name, true)
}

// replicasConfirm is true when every other replica reports a sync set with name, or every one a set
// without it. Under ZeroLoss a replica uses its stored sync set to discard WAL without an approval, so it
// must drop a standby from that set before the standby leaves. Reports can arrive out of order, so
// only a report of the committed version counts.
func (p *reconciler) replicasConfirm(name string, inSet bool) bool {
	return !slices.ContainsFunc(p.committed.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		o, ok := snapshot.FreshObservation(p.Snapshot, p.committed, m.Cluster)
		current := o.Epoch == p.committed.Status.Epoch && (o.KnownSyncSetVersion == 0 || o.KnownSyncSetVersion == p.committed.Status.SyncSetVersion)
		agrees := ok && current && len(o.KnownSyncSet) > 0 && slices.Contains(o.KnownSyncSet, name) == inSet
		return m.Cluster != name && m.Cluster != p.committed.Status.Primary && !agrees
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
	for _, m := range p.committed.Spec.Members {
		if !p.awaited(m.Cluster) && p.mayStandIn(m) && slices.Contains(p.primary.CaughtUp, m.Cluster) {
			return m.Cluster
		}
	}
	return ""
}

// vacant is true if a synchronous member needs a stand-in. After a role change the member gets a moment to
// join, unless it was the one that failed.
func (p standbys) vacant(name string, target []string) bool {
	if p.plannedAbsence(name) || p.awaited(name) {
		return p.retired(name)
	}
	if p.committed.Spec.Protection != v1alpha1.ZeroLoss || slices.Contains(target, name) || p.committed.Status.Epoch == 1 && len(p.standIns()) == 0 {
		return false
	}
	ms, c := snapshot.MemberStatus(p.committed, name), meta.FindStatusCondition(p.committed.Status.Conditions, v1alpha1.ConditionProtected)
	return !p.operable(name) || ms != nil && ms.HeldSince != nil && !p.streams(name) ||
		c != nil && c.Status == metav1.ConditionFalse && p.Now.Sub(c.LastTransitionTime.Time) >= p.Config.Detach
}

// required is how many standbys the dataset declares for a primary in a synchronous member.
func (p standbys) required() int {
	synchronous := 0
	for _, m := range p.committed.Spec.Members {
		if m.Link != v1alpha1.LinkAsynchronous {
			synchronous++
		}
	}
	if p.TraitsOf(p.committed).SingleStandby {
		return 1
	}
	return max(1, synchronous-1)
}

// neededWithout is how many standbys must remain without name. A planned absence needs one.
func (p standbys) neededWithout(name string) int {
	if p.plannedAbsence(name) {
		return 1
	}
	return p.required()
}

// needed is how many standbys must remain without the synchronous members that are absent.
func (p standbys) needed(absent func(name string) bool) (n int) {
	for _, m := range p.committed.Spec.Members {
		if m.Cluster != p.committed.Status.Primary && m.Link != v1alpha1.LinkAsynchronous && absent(m.Cluster) {
			n = max(n, p.neededWithout(m.Cluster))
		}
	}
	return n
}

// covers counts the standbys other than name that fit and could carry every commit alone. A
// primary that waits for a single standby changes to the next one without a gap.
func (p standbys) covers(name string, fits func(string) bool) (n int) {
	for _, other := range p.committed.Status.SyncTarget {
		ready := snapshot.InSyncSet(p.committed, other) || p.TraitsOf(p.committed).SingleStandby && slices.Contains(p.primary.CaughtUp, other)
		if other != name && ready && snapshot.Member(p.committed, other) != nil && fits(other) {
			n++
		}
	}
	return n
}

// replaceable is true if enough other members stream that could replace a standby.
func (p standbys) replaceable(name string) bool {
	others := 0
	for _, m := range p.committed.Spec.Members {
		if m.Cluster != name && p.streams(m.Cluster) && (p.awaited(m.Cluster) || p.mayStandIn(m)) {
			others++
		}
	}
	return others >= p.neededWithout(name)
}

func (p *reconciler) mayStandIn(m v1alpha1.DatasetMember) bool {
	return m.Link == v1alpha1.LinkAsynchronous && m.Cluster != p.committed.Status.Primary && !p.restarting(m.Cluster) &&
		replicas.MayBeAwaited(p.Snapshot, p.committed, m)
}

// standIns include that of a rollout which a hub of release 7db1377 has begun.
func (p *reconciler) standIns() []string {
	names := p.committed.Status.CurrentReplacement().StandIns
	if r := replicas.RolloutOf(p.committed); len(names) == 0 && r != nil && p.awaited(r.StandIn) {
		return []string{r.StandIn}
	}
	return names
}

// standsIn is false for a stand-in that has been declared synchronous since.
func (p *reconciler) standsIn(name string) bool {
	m := snapshot.Member(p.committed, name)
	return m != nil && m.Link == v1alpha1.LinkAsynchronous && slices.Contains(p.standIns(), name)
}

// retired is true for a standby that should be replaced.
func (p standbys) retired(name string) bool {
	m := snapshot.Member(p.committed, name)
	return m == nil || m.Link == v1alpha1.LinkAsynchronous || p.plannedAbsence(name) || p.strict() && !p.streams(name)
}

// serves is true for a synchronous standby that needs no replacement.
func (p standbys) serves(name string) bool { return p.streams(name) && !p.retired(name) }

// plannedAbsence is true for a standby whose absence is planned.
func (p *reconciler) plannedAbsence(name string) bool {
	c, _ := p.Fleet.Cluster(name)
	return c.AvoidedAsStandby() || p.restarting(name) && replicas.PendingChange(p.Snapshot, p.committed, name) != ""
}

func (p *reconciler) restarting(name string) bool {
	r := replicas.RolloutOf(p.committed)
	return r != nil && r.Restarting == name
}

// detached is true for a standby that is lost or has had no stream for long
// enough. How long only paces the change; it is safe at any pace, because a new
// generation needs its own answer and an observation after that.
func (p standbys) detached(name string) bool {
	if p.streams(name) {
		return false
	}
	ms := snapshot.MemberStatus(p.committed, name)
	return p.detection.Unreachable(name) || ms != nil && ms.State != v1alpha1.StateStreaming && p.Now.Sub(ms.ObservedAt.Time) >= p.Config.Detach
}

func (p standbys) streams(name string) bool { return slices.Contains(p.primary.Streaming, name) }

func (p standbys) acknowledges(name string) bool {
	return p.streams(name) && !slices.Contains(p.primary.Stalled, name)
}

func (p *reconciler) awaited(name string) bool {
	return slices.Contains(p.committed.Status.SyncTarget, name)
}

func (p *reconciler) operable(name string) bool {
	return replicas.Operable(p.Snapshot, p.detection, p.committed, name)
}

func (p *reconciler) strict() bool { return p.committed.EffectiveProtection() == v1alpha1.ZeroLoss }

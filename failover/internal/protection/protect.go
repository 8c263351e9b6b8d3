// Package protection reconciles a dataset while no run moves it: replicas, the sync set, rollouts and
// status.
package protection

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Intervals of the commands that belong to no run.
const (
	bootstrapInterval = time.Second
	followInterval    = 5 * time.Second
	syncInterval      = 2 * time.Second
)

// reconciler is one call of Protect. was is the committed dataset, and now is the dataset to be written.
type reconciler struct {
	*snapshot.Snapshot
	detection       detection.Detection
	committed, next *v1alpha1.Dataset
	app             *v1alpha1.Application
	commands        []snapshot.Command
	// refusal explains why the first primary could not be started, or is empty.
	refusal string
	// rolling describes the state of a rollout, or is empty.
	rolling string
}

// Protect reconciles one dataset while no run moves it. It designates the first primary, makes the other
// members its replicas, grows and shrinks the committed sync set (docs/safety.md#the-sync-set), and
// reports what was observed.
func Protect(s *snapshot.Snapshot, det detection.Detection, d *v1alpha1.Dataset) (*v1alpha1.Dataset, []snapshot.Command) {
	p := &reconciler{Snapshot: s, detection: det, committed: d, next: d.DeepCopy(), app: s.ApplicationOf(d)}
	switch {
	case d.Status.Run != "":
		p.reopenOrphan() // a run owns the role change; members are still reported
	case d.Status.Phase == v1alpha1.DatasetForming:
		p.bootstrap()
	case d.Status.Phase == v1alpha1.DatasetPromoting:
		p.finishBootstrap()
	case p.passForeignEpoch():
	case d.Status.Phase == v1alpha1.DatasetSteady && d.Spec.Fencing == v1alpha1.FencingStorage:
		p.open()
		synchronousStorage{p}.advance()
	case d.Status.Phase == v1alpha1.DatasetSteady:
		p.open()
		p.next.Status.Failsafe = p.committed.Status.Failsafe || p.canOfferPledges()
		rollout{p}.advance()
		p.syncSet()
		p.requireStandby()
		p.endWaiver()
		p.follow()
		verification{p}.advance()
		dataReplacement{p}.advance()
	}
	if !slices.Equal(p.next.Status.LastingSyncSet(), d.Status.LastingSyncSet()) {
		p.next.Status.SyncSetVersion++
	}
	p.beginWaiver()
	p.trackCommitsAlone()
	p.members()
	p.updateHolds()
	p.conditions()
	p.next.Status.ObservedGeneration = d.Generation
	return p.next, p.commands
}

func (p *reconciler) send(c snapshot.Command, step string, every time.Duration) {
	c.Dataset, c.Epoch, c.Primary = snapshot.Key(p.committed), p.committed.Status.Epoch, p.committed.Status.Primary
	c.Run, c.Step = snapshot.CommandNames(p.committed, step, c.Cluster)
	c.ID, c.Every, c.Bound = snapshot.CommandID(p.committed, step, c.Cluster), every, p.Config.Directive
	c.Revision = snapshot.Revision(p.committed)
	p.commands = append(p.commands, c)
}

// bootstrap makes the first member the primary of epoch 1. There is no old primary to fence, because no grant
// has ever named the role.
func (p *reconciler) bootstrap() {
	first := p.committed.Spec.Members[0].Cluster
	if p.detection.Classes[first] != detection.Healthy {
		return
	}
	st := &p.next.Status
	if phase := p.committed.TLSPhase(); phase != "" && st.TLS == nil { // this distinguishes a new Dataset from one of an earlier release
		st.TLS = &v1alpha1.DatasetTLSStatus{Phase: phase}
	}
	st.Primary, st.Epoch, st.Phase = first, 1, v1alpha1.DatasetPromoting
}

// finishBootstrap ends the bootstrap once a test write has proven the promotion.
func (p *reconciler) finishBootstrap() {
	c := snapshot.Command{Cluster: p.committed.Status.Primary, Verb: snapshot.VerbPromote, SyncSet: []string{p.committed.Status.Primary}}
	p.send(c, "form", bootstrapInterval)
	r, ok := p.Results[p.commands[len(p.commands)-1].ID]
	switch {
	case !ok:
	case r.Outcome == snapshot.Done:
		p.commands = nil
		replicas.FinishRoleChange(p.next, nil)
	case r.Outcome == snapshot.Refused:
		p.refusal = r.Message
	}
}

// reopenOrphan reopens a dataset that a switchover has closed, if the run or its application was deleted. That
// is safe at any time before the epoch is committed.
func (p *reconciler) reopenOrphan() {
	st := &p.next.Status
	uid := snapshot.UnknownUID
	if r := p.FindRun(st.Run); r != nil {
		if uid = r.UID; !snapshot.Finished(r.Status.Phase) {
			return
		}
	}
	if st.Phase == v1alpha1.DatasetClosing || st.Phase == v1alpha1.DatasetSteady {
		st.Phase, st.CatchUp = v1alpha1.DatasetSteady, nil
		st.Run, st.RunUID, st.ReturnedRun, st.ReturnedUID = "", "", st.Run, uid
	}
}

// open reopens a primary that a switchover has closed and that still has its role, if the run ended
// without reopening it.
func (p *reconciler) open() {
	st := p.committed.Status
	if o, ok := snapshot.FreshObservation(p.Snapshot, p.committed, st.Primary); ok && o.State == v1alpha1.StateClosed {
		p.send(snapshot.Command{Cluster: st.Primary, Verb: snapshot.VerbPromote, SyncSet: append([]string{st.Primary}, st.SyncTarget...)}, "open", bootstrapInterval)
	}
}

// primary is the fresh observation of the primary acting at the current epoch.
func (p *reconciler) primary() (snapshot.Observed, bool) {
	o, ok := snapshot.FreshObservation(p.Snapshot, p.committed, p.committed.Status.Primary)
	return o, ok && o.Role == v1alpha1.RolePrimary && o.State == v1alpha1.StateRunning && o.Epoch == p.committed.Status.Epoch
}

// syncSet maintains the committed sync set (docs/safety.md#the-sync-set). Each of three changes is
// committed before anything acts on it:
//
//   - The sync target, which lists the standbys to wait for, is committed and only then sent to the
//     primary, with the revision that sorts it at the effector.
//   - A standby joins the sync set when the primary has confirmed this generation of the target, and a
//     later observation shows that the standby has caught up. It then has every earlier write, and
//     every later write waits for it.
//   - A standby leaves the target and the set in one commit, and only then may the primary stop waiting
//     for it. Under ZeroLoss it leaves only after another standby has replaced it (standbys.go).
func (p *reconciler) syncSet() {
	primary, ok := p.primary()
	if !ok || (quorumCommit{standbys{p, primary}}).advance() {
		return
	}
	st := &p.next.Status
	target, replacement := standbys{p, primary}.plan()
	p.replace(replacement)
	p.trackFirstStandby(primary)
	if !slices.Equal(target, st.SyncTarget) {
		st.SyncTarget = target
		st.SyncGeneration++
		st.SyncSet = slices.DeleteFunc(slices.Clone(st.SyncSet), func(name string) bool {
			return name != st.Primary && !slices.Contains(target, name)
		})
		return
	}
	have := slices.Clone(primary.Acknowledges)
	slices.Sort(have)
	id, confirmed := p.sendSyncSet(target)
	if slices.Equal(have, target) && len(primary.Quorum) == 0 && (confirmed || p.allIn(target)) {
		p.withdraw(id)
	}
	if !confirmed || !p.observedSince(primary, id) {
		return
	}
	for _, name := range target {
		if !slices.Contains(st.SyncSet, name) && slices.Contains(have, name) && slices.Contains(primary.CaughtUp, name) && !p.lacksEarlierWrites(name, primary) {
			st.SyncSet = append(st.SyncSet, name)
		}
	}
}

// replace commits the state of the replacement. A rollout shows its stand-in, too.
func (p *reconciler) replace(next v1alpha1.Replacement) {
	st := &p.next.Status
	if st.Replacement = nil; len(next.Leaving)+len(next.StandIns) > 0 {
		st.Replacement = &next
	}
	if r := replicas.RolloutOf(p.next); r != nil && r.Restarting+r.StandIn != "" {
		if r.StandIn = ""; len(next.StandIns) > 0 {
			r.StandIn = next.StandIns[0]
		}
	}
}

// sendSyncSet sends the committed target, and reports whether the primary has confirmed it.
func (p *reconciler) sendSyncSet(target []string, alternates ...string) (string, bool) {
	c := snapshot.Command{Cluster: p.committed.Status.Primary, Verb: snapshot.VerbSetSyncSet,
		SyncSet: append([]string{p.committed.Status.Primary}, target...), Alternates: alternates}
	p.send(c, fmt.Sprintf("sync-%d", p.committed.Status.SyncGeneration), syncInterval)
	id := p.commands[len(p.commands)-1].ID
	r, ok := p.Results[id]
	return id, ok && r.Outcome == snapshot.Done
}

// withdraw withdraws a command of this turn that is not needed.
func (p *reconciler) withdraw(id string) {
	p.commands = slices.DeleteFunc(p.commands, func(c snapshot.Command) bool { return c.ID == id })
}

// observedSince is true for an observation that is newer than the result of a command.
func (p *reconciler) observedSince(o snapshot.Observed, id string) bool {
	return o.Age < p.Uptime-p.Results[id].At
}

func (p *reconciler) allIn(target []string) bool {
	return !slices.ContainsFunc(target, func(name string) bool { return !snapshot.InSyncSet(p.committed, name) })
}

// follow makes every other reachable member a replica of the current epoch. A diverged replica is left
// alone until a user has approved discarding its extra data.
func (p *reconciler) follow() {
	if _, ok := p.primary(); !ok {
		return
	}
	for _, m := range p.committed.Spec.Members {
		if m.Cluster == p.committed.Status.Primary || !p.operable(m.Cluster) {
			continue
		}
		o, ok := snapshot.FreshObservation(p.Snapshot, p.committed, m.Cluster)
		switch {
		case !ok, replicas.StorageFenced(p.Snapshot, p.committed, m.Cluster):
		case p.committed.Status.HasReplacedData(m.Cluster):
			dataReplacement{p}.reclone(m.Cluster, o)
		case o.State == v1alpha1.StateDiverged:
			if p.discardApproved(m.Cluster) {
				p.send(snapshot.Command{Cluster: m.Cluster, Verb: snapshot.VerbDiscard}, "discard", followInterval)
			}
		case o.State == v1alpha1.StateCopying:
		case o.Epoch == p.committed.Status.Epoch && o.Role == v1alpha1.RoleReplica &&
			(o.State == v1alpha1.StateStreaming || o.State == v1alpha1.StateCatchingUp):
		default:
			p.send(snapshot.Command{Cluster: m.Cluster, Verb: snapshot.VerbFollow}, snapshot.ActionFollow, followInterval)
		}
	}
}

// DiscardSubject is what an Approval names in spec.run to let a diverged replica be re-cloned from the
// primary of this epoch. The replica's old data is set aside.
func DiscardSubject(d *v1alpha1.Dataset, cluster string) string {
	return d.RecloneSubject(cluster)
}

func (p *reconciler) discardApproved(cluster string) bool {
	if p.ReturnsAfterLoss(cluster) && p.TraitsOf(p.committed).SavesDiscarded {
		return true
	}
	return p.countApprovals(DiscardSubject(p.committed, cluster), p.committed.CreationTimestamp.Time).Enough
}

// countApprovals counts the approvals of a re-clone or a waiver that were given since a time. One is enough.
func (p *reconciler) countApprovals(subject string, since time.Time) approvals.Approved {
	policy := v1alpha1.ApprovalPolicy{Required: 1, ExpireSeconds: 900}
	return approvals.CountApprovals(p.Snapshot, policy, subject, "", &v1alpha1.RecoveryRunSpec{}, since, nil)
}

// reportWritesWait sets the condition WritesWait. Without a report from the current primary the condition keeps
// its value, because a failover relies on it.
func (p *reconciler) reportWritesWait() {
	if p.committed.Spec.Protection == v1alpha1.Asynchronous || p.committed.Spec.Fencing == v1alpha1.FencingStorage {
		meta.RemoveStatusCondition(&p.next.Status.Conditions, v1alpha1.ConditionWritesWait)
		return
	}
	if o, ok := p.primary(); ok {
		status, reason, message := o.Answers.Condition(p.committed.Status.Primary)
		p.conditionAs(v1alpha1.ConditionWritesWait, status, reason, message)
	}
}

// updateHolds starts or restarts the hold of a lost member, and ends the hold of a member that has been
// connected for the hold time.
func (p *reconciler) updateHolds() {
	if p.committed.Status.Epoch == 0 {
		return
	}
	hold := replicas.HoldTime(p.app)
	for i := range p.next.Status.Members {
		ms := &p.next.Status.Members[i]
		class := p.detection.Classes[ms.Cluster]
		switch cluster, _ := p.Fleet.Cluster(ms.Cluster); {
		case cluster.ExpectedDown:
		case p.detection.Expired(ms.Cluster) && (ms.HeldSince == nil || !p.Previous.Expired(ms.Cluster)):
			at := metav1.NewMicroTime(p.Now)
			ms.HeldSince = &at
		case class == detection.Healthy && ms.HeldSince != nil && replicas.HoldRemaining(p.Snapshot, ms.HeldSince, ms.Cluster, hold) == 0:
			ms.HeldSince = nil
		}
	}
}

// canOfferPledges is true if every pledger of d is reachable. Only then does the hub commit status.failsafe, and
// only after that commit does a grant offer pledges.
func (p *reconciler) canOfferPledges() bool {
	pledgers := replicas.Pledgers(p.Fleet, p.committed)
	return p.Config.Pledges && len(pledgers) > 0 && !slices.ContainsFunc(pledgers, func(name string) bool {
		c, ok := p.Fleet.Cluster(name)
		// A discovered address counts only after a successful probe. Pledges make fencing harder, and an
		// address that does not work would give nothing in return.
		proven := c.GivesPledges && p.Fleet.AgentProbes[detection.AgentPair{From: p.committed.Status.Primary, To: name}]
		return !ok || c.AgentAddress == "" && !proven
	})
}

package failover

import (
	"fmt"
	"slices"
	"sort"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// members reports the newest observation of each copy. What only jitters
// (position, lag, age) is written along with a change, and else rarely.
func (p *protection) members() {
	var next []v1alpha1.DatasetMemberStatus
	for _, m := range p.was.Spec.Members {
		ms := v1alpha1.DatasetMemberStatus{Cluster: m.Cluster, Role: p.roleOf(m.Cluster), State: v1alpha1.StateUnknown, Guarded: v1alpha1.GuardUnknown}
		if old := memberStatus(p.now, m.Cluster); old != nil {
			ms = *old.DeepCopy()
			ms.Role = p.roleOf(m.Cluster)
		}
		if o, ok := p.Observed[Copy{key(p.was), m.Cluster}]; ok && o.Age <= p.Config.Fresh {
			ms = p.copies().observed(ms, o)
		} else if ms.State != v1alpha1.StateUnknown && p.det.Classes[m.Cluster] != Healthy {
			// The guard's coverage stays as last known: it is needed to fence.
			ms.State, ms.Waits, ms.Message = v1alpha1.StateUnknown, "", "not observed: the cluster is "+orUnknown(p.det.Classes[m.Cluster])
		}
		f, _ := p.failures().fault(p.was, m.Cluster)
		ms.Fault = f.Reason
		next = append(next, ms)
	}
	p.former()
	p.now.Status.Members = next
}

// tell writes into a dataset that a run changes what people read of the change: the
// roles of its copies and its conditions. Else that would be a write of its own.
func tell(s *Snapshot, det Detection, was, now *v1alpha1.Dataset) {
	p := &protection{Snapshot: s, det: det, was: was, now: now}
	for i := range now.Status.Members {
		ms := &now.Status.Members[i]
		ms.Role = p.roleOf(ms.Cluster)
	}
	p.conditions()
}

// former remembers who was a member at this epoch: the primary's last grant may name
// it as one whose pledge is needed, until a role change has outlived that grant.
func (p *protection) former() {
	st := &p.now.Status
	st.FormerMembers = slices.DeleteFunc(st.FormerMembers, func(name string) bool { return member(p.was, name) != nil })
	for _, ms := range st.Members {
		if member(p.was, ms.Cluster) == nil && !slices.Contains(st.FormerMembers, ms.Cluster) {
			st.FormerMembers = append(st.FormerMembers, ms.Cluster)
		}
	}
}

// reported is true when a status differs from what it was in nothing but what was seen:
// an account for people, that no decision waits for and any later turn writes as well.
// What the volume of a copy holds, and whether it is guarded, is more: the next leader
// rests on it.
func reported(now, was *v1alpha1.DatasetStatus) bool {
	if len(now.Members) != len(was.Members) {
		return false
	}
	same := now.DeepCopy()
	same.Conditions, same.ObservedGeneration = was.Conditions, was.ObservedGeneration
	for i := range same.Members {
		ms, old := &same.Members[i], &was.Members[i]
		ms.State, ms.Epoch, ms.Timeline, ms.Message, ms.ObservedAt = old.State, old.Epoch, old.Timeline, old.Message, old.ObservedAt
		ms.Position, ms.LagBytes, ms.LagSeconds, ms.Acknowledges = old.Position, old.LagBytes, old.LagSeconds, old.Acknowledges
		ms.Waits, ms.Fault, ms.LagHistory = old.Waits, old.Fault, old.LagHistory
	}
	return !differ(same, was)
}

func equal(a, b *int64) bool {
	return a == nil && b == nil || a != nil && b != nil && *a == *b
}

func (p *protection) roleOf(cluster string) v1alpha1.Role {
	st := p.now.Status
	switch {
	case st.Primary == cluster && st.Phase != v1alpha1.DatasetForming && st.Phase != v1alpha1.DatasetFencing:
		return v1alpha1.RolePrimary
	case st.Phase == v1alpha1.DatasetForming, st.Phase == v1alpha1.DatasetFencing && st.PreviousPrimary == cluster:
		return v1alpha1.RoleNone
	}
	return v1alpha1.RoleReplica
}

func (p *protection) conditions() {
	available, reason, message := p.available()
	p.condition(v1alpha1.ConditionAvailable, available, reason, message)
	p.writesWait()
	protected, reason, message := p.protected()
	p.condition(v1alpha1.ConditionProtected, protected, reason, message)
	narrator{p}.upToDate()
	verification{p}.report()
	if names := p.diverged(); len(names) > 0 {
		p.condition("Diverged", true, "NeedsApproval", fmt.Sprintf("%s holds writes that the primary does not have; to keep them aside and copy it anew: tripodctl approve %s",
			names[0], DiscardSubject(p.was, names[0])))
	} else {
		meta.RemoveStatusCondition(&p.now.Status.Conditions, "Diverged")
	}
}

func (p *protection) condition(kind string, is bool, reason, message string) {
	status := metav1.ConditionFalse
	if is {
		status = metav1.ConditionTrue
	}
	p.conditionAs(kind, status, reason, message)
}

func (p *protection) conditionAs(kind string, status metav1.ConditionStatus, reason, message string) {
	old := meta.FindStatusCondition(p.now.Status.Conditions, kind)
	c := metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message, ObservedGeneration: p.was.Generation,
		LastTransitionTime: metav1.NewTime(p.Now)}
	if old != nil && old.Status == status {
		c.LastTransitionTime = old.LastTransitionTime
	}
	meta.SetStatusCondition(&p.now.Status.Conditions, c)
}

func (p *protection) available() (bool, string, string) {
	st := p.now.Status
	if st.Phase != v1alpha1.DatasetSteady {
		phase := string(st.Phase)
		if phase == "" {
			phase = "Forming"
		}
		if st.Phase == v1alpha1.DatasetClosing {
			return false, phase, fmt.Sprintf("a switchover has closed %s for writing: see run %s", st.Primary, st.Run)
		}
		if p.refusal != "" {
			return false, "FormationRefused", fmt.Sprintf("%s does not begin as the first primary: %s; if an earlier dataset of this name was there, give this one another name",
				st.Primary, p.refusal)
		}
		if ms := memberStatus(p.now, st.Primary); ms != nil && ms.Waits != "" {
			return false, phase, "writes wait for the next primary: " + narrator{p}.of(st.Primary)
		}
		return false, phase, fmt.Sprintf("no primary serves while the dataset is %s; the next one is %q", phase, st.Primary)
	}
	if class := p.det.Classes[st.Primary]; class == "" {
		return false, "PrimaryLost", fmt.Sprintf("the primary's cluster %s is not in the fleet: let it join again, or order tripodctl failover", st.Primary)
	} else if class == Lost || class == Silent {
		return false, "Primary" + string(class), fmt.Sprintf("the primary's cluster %s is %s", st.Primary, class)
	}
	if f, _ := p.failures().fault(p.was, st.Primary); st.Epoch == p.was.Status.Epoch && p.failures().primaryFailed(p.det, p.was) {
		return false, "PrimaryFailed", fmt.Sprintf("the primary in %s has failed (%s)", st.Primary, f.describe())
	}
	ms := memberStatus(p.now, st.Primary)
	if ms == nil || ms.State != v1alpha1.StateRunning || ms.Epoch != st.Epoch {
		return false, "PrimaryNotRunning", fmt.Sprintf("%s does not report a running primary at epoch %d: %s", st.Primary, st.Epoch, narrator{p}.of(st.Primary))
	}
	if o := p.Observed[Copy{key(p.was), st.Primary}]; len(o.ClientsAwait) > 0 {
		return false, "ClientsAwaitStandby", fmt.Sprintf("%s has started, and lets clients in when %s has everything that they could read there: bring that cluster back%s",
			st.Primary, strings.Join(o.ClientsAwait, ", "), p.leaveOut())
	}
	if absent := (narrator{p}).absentStandbys(); len(absent) > 0 {
		return false, "WritesAwaitStandby", fmt.Sprintf("writes are waiting for %s (%s): bring the standby back%s", strings.Join(absent, ", "), narrator{p}.of(absent[0]), p.leaveOut())
	}
	return true, "PrimaryRuns", st.Primary + " serves"
}

// leaveOut says how a primary stops to wait for a standby that stays away.
func (p *protection) leaveOut() string {
	if names := p.now.Status.CurrentReplacement().StandIns; len(names) > 0 && !inSyncSet(p.now, names[0]) {
		return ", or wait until " + names[0] + " has taken its place"
	}
	if p.was.Spec.Protection == v1alpha1.ZeroLoss {
		return ", or set spec.protection to MaxAvailability to go on without it: " + lowerProtection(p.was)
	}
	return "; the hub leaves it out by itself when it stays away"
}

func (p *protection) protected() (bool, string, string) {
	if p.traits(p.was).FromBackup {
		return p.backups().protects(p.was, p.app)
	}
	if p.was.Spec.Protection == v1alpha1.Asynchronous {
		return true, "Asynchronous", "no sync set is declared"
	}
	if st := p.now.Status; st.Phase == v1alpha1.DatasetFencing || st.Phase == v1alpha1.DatasetPromoting {
		return false, "SyncSetIncomplete", fmt.Sprintf("the role moves to %s, and no standby has joined its sync set yet", st.Primary)
	}
	missing := narrator{p}.absentStandbys()
	for _, m := range p.was.Spec.Members {
		if m.Link != v1alpha1.LinkAsynchronous && !synchronous(p.now, m.Cluster) {
			missing = append(missing, m.Cluster)
		}
		if m.Cluster != p.now.Status.Primary && synchronous(p.now, m.Cluster) && p.det.Classes[m.Cluster] != Healthy {
			missing = append(missing, m.Cluster)
		}
	}
	sort.Strings(missing)
	missing = slices.Compact(missing)
	standIns := slices.DeleteFunc(slices.Clone(p.now.Status.CurrentReplacement().StandIns), func(name string) bool { return !inSyncSet(p.now, name) })
	if len(missing) > len(standIns) || slices.ContainsFunc(missing, func(name string) bool { return inSyncSet(p.now, name) }) {
		return false, "SyncSetIncomplete", fmt.Sprintf("new writes get no synchronous copy in %s (%s)", strings.Join(missing, ", "), narrator{p}.of(missing[0]))
	}
	open := unenforced(p.now)
	if c := meta.FindStatusCondition(p.now.Status.Conditions, v1alpha1.ConditionWritesWait); c != nil && c.Reason == reasonLowered {
		return false, reasonLowered, open
	}
	if len(missing) > 0 {
		return true, v1alpha1.ReasonStandIn, fmt.Sprintf("%s stands in for %s (%s), so commits wait for that round trip",
			strings.Join(standIns, ", "), strings.Join(missing, ", "), narrator{p}.of(missing[0]))
	}
	if q := p.now.Status.Quorum; q != nil && open == "" {
		return true, "SyncSetComplete", "every acknowledged write is also on " + strings.Join(q.Standbys, " or ")
	}
	if open != "" {
		return true, "SyncSetComplete", "every synchronous member has every write that waited for it; but " + open
	}
	return true, "SyncSetComplete", "every synchronous member has every acknowledged write"
}

func (p *protection) diverged() []string {
	var names []string
	for _, ms := range p.now.Status.Members {
		if ms.State == v1alpha1.StateDiverged {
			names = append(names, ms.Cluster)
		}
	}
	return names
}

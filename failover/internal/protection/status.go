package protection

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// reasonWritesAwaitStandby means that commits wait for a synchronous standby that does not acknowledge.
const reasonWritesAwaitStandby = "WritesAwaitStandby"

// members reports the latest observation of each replica. Values that change constantly (position, lag,
// age) are written along with other changes, and otherwise rarely.
func (p *reconciler) members() {
	var next []v1alpha1.DatasetMemberStatus
	for _, m := range p.committed.Spec.Members {
		ms := v1alpha1.DatasetMemberStatus{Cluster: m.Cluster, Role: p.roleOf(m.Cluster), State: v1alpha1.StateUnknown, Guarded: v1alpha1.GuardUnknown}
		if old := snapshot.MemberStatus(p.next, m.Cluster); old != nil {
			ms = *old.DeepCopy()
			ms.Role = p.roleOf(m.Cluster)
		}
		if o, ok := p.Observed[snapshot.Copy{Dataset: snapshot.Key(p.committed), Cluster: m.Cluster}]; ok && o.Age <= p.Config.Fresh {
			ms = MemberStatusFrom(p.Snapshot, ms, replicas.WithPrimaryReport(p.Snapshot, p.committed, m.Cluster, o))
		} else if ms.State != v1alpha1.StateUnknown && p.detection.Classes[m.Cluster] != detection.Healthy {
			// The guard's last known coverage is kept, because fencing needs it.
			ms.State, ms.Waits, ms.Message = v1alpha1.StateUnknown, "", fmt.Sprintf("the replica's state is unknown, because the cluster is %s",
				snapshot.DescribeClass(p.detection.Classes[m.Cluster]))
		}
		f, _ := replicas.CurrentFault(p.Snapshot, p.committed, m.Cluster)
		ms.Fault = f.Reason
		next = append(next, ms)
	}
	p.recordFormerMembers()
	p.next.Status.Members = next
}

// UpdateStatus updates the roles and conditions of a dataset that a run changes, which saves a separate write.
func UpdateStatus(s *snapshot.Snapshot, det detection.Detection, was, now *v1alpha1.Dataset) {
	p := &reconciler{Snapshot: s, detection: det, committed: was, next: now}
	for i := range now.Status.Members {
		ms := &now.Status.Members[i]
		ms.Role = p.roleOf(ms.Cluster)
	}
	p.beginWaiver()
	p.trackCommitsAlone()
	p.conditions()
}

// recordFormerMembers records the former members of this epoch. The primary's last grant may name one as a pledger,
// until a role change has outlived that grant.
func (p *reconciler) recordFormerMembers() {
	st := &p.next.Status
	st.FormerMembers = slices.DeleteFunc(st.FormerMembers, func(name string) bool { return snapshot.Member(p.committed, name) != nil })
	for _, ms := range st.Members {
		if snapshot.Member(p.committed, ms.Cluster) == nil && !slices.Contains(st.FormerMembers, ms.Cluster) {
			st.FormerMembers = append(st.FormerMembers, ms.Cluster)
		}
	}
}

// OnlyObservationsDiffer is true if two statuses differ only in observations that no decision waits for, and that any
// later turn writes as well. A volume's state and a guard's coverage are not such observations, because
// the next leader relies on them.
func OnlyObservationsDiffer(now, was *v1alpha1.DatasetStatus) bool {
	if len(now.Members) != len(was.Members) {
		return false
	}
	same := now.DeepCopy()
	same.Conditions, same.ObservedGeneration, same.LastServedAt = was.Conditions, was.ObservedGeneration, was.LastServedAt
	for i := range same.Members {
		ms, old := &same.Members[i], &was.Members[i]
		ms.State, ms.Epoch, ms.Timeline, ms.Message, ms.ObservedAt = old.State, old.Epoch, old.Timeline, old.Message, old.ObservedAt
		ms.Position, ms.LagBytes, ms.LagSeconds, ms.Acknowledges = old.Position, old.LagBytes, old.LagSeconds, old.Acknowledges
		ms.Waits, ms.Fault, ms.LagHistory, ms.Certificate = old.Waits, old.Fault, old.LagHistory, old.Certificate
	}
	return !snapshot.Differ(same, was)
}

func equal(a, b *int64) bool {
	return a == nil && b == nil || a != nil && b != nil && *a == *b
}

func (p *reconciler) roleOf(cluster string) v1alpha1.Role {
	st := p.next.Status
	switch {
	case st.Primary == cluster && st.Phase != v1alpha1.DatasetForming && st.Phase != v1alpha1.DatasetFencing:
		return v1alpha1.RolePrimary
	case st.Phase == v1alpha1.DatasetForming, st.Phase == v1alpha1.DatasetFencing && st.PreviousPrimary == cluster:
		return v1alpha1.RoleNone
	}
	return v1alpha1.RoleReplica
}

func (p *reconciler) conditions() {
	if !silenceUnnoticed(p) {
		available, reason, message := p.available()
		updateLastServed(p, snapshot.ConditionStatus(available, reason))
		p.condition(v1alpha1.ConditionAvailable, available, reason, message)
	}
	p.reportWritesWait()
	trackAttestations(p.Snapshot, p.next)
	protected, reason, message := p.protected()
	if hazard, description := (hazards{p}).first(); protected && hazard != "" {
		protected, reason, message = false, hazard, description
	}
	p.condition(v1alpha1.ConditionProtected, protected, reason, message)
	waitReporter{p}.upToDate()
	verification{p}.report()
	if names := p.diverged(); len(names) > 0 {
		p.condition(snapshot.ConditionDiverged, true, "NeedsApproval",
			fmt.Sprintf("the replica in cluster %s cannot replicate, because it holds writes that the primary does not have. "+
				"To set its data aside and re-clone it from the primary: tripodctl approve %s",
				names[0], DiscardSubject(p.committed, names[0])))
	} else {
		meta.RemoveStatusCondition(&p.next.Status.Conditions, snapshot.ConditionDiverged)
	}
}

func (p *reconciler) condition(kind string, is bool, reason, message string) {
	p.conditionAs(kind, snapshot.ConditionStatus(is, reason), reason, message)
}

func (p *reconciler) conditionAs(kind string, status metav1.ConditionStatus, reason, message string) {
	old := meta.FindStatusCondition(p.next.Status.Conditions, kind)
	c := metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message, ObservedGeneration: p.committed.Generation,
		LastTransitionTime: metav1.NewTime(p.Now)}
	if old != nil && old.Status == status {
		c.LastTransitionTime = old.LastTransitionTime
	}
	meta.SetStatusCondition(&p.next.Status.Conditions, c)
}

func (p *reconciler) available() (bool, string, string) {
	st := p.next.Status
	switch primary, silent := findSilentPrimary(p); {
	case silent && st.Phase == v1alpha1.DatasetSteady:
		return primary.available()
	case silent && primary.mayServeDuringFailover():
		return false, snapshot.ReasonPrimarySilent, fmt.Sprintf("a failover is moving the primary to cluster %s, "+
			"and the old primary in the disconnected cluster %s may still accept writes. See tripodctl run %s", st.Primary, primary.cluster, st.Run)
	}
	if st.Phase != v1alpha1.DatasetSteady {
		phase := string(st.Phase)
		if phase == "" {
			phase = "Forming"
		}
		if st.Phase == v1alpha1.DatasetClosing {
			return false, phase, fmt.Sprintf("writes are paused while a switchover moves the primary out of cluster %s. See tripodctl run %s", st.Primary, st.Run)
		}
		if p.refusal != "" {
			return false, "FormationRefused",
				fmt.Sprintf(
					"cluster %s cannot initialize the dataset's primary: %s. If that cluster once had a dataset of the same name, give this dataset another name",
					st.Primary, p.refusal)
		}
		if ms := snapshot.MemberStatus(p.next, st.Primary); ms != nil && ms.Waits != "" {
			return false, phase, "writes are blocked until the new primary is ready: " + waitReporter{p}.describe(st.Primary)
		}
		return false, phase, fmt.Sprintf("the dataset is unavailable until its primary has started in cluster %q (phase %s)", st.Primary, phase)
	}
	if f, _ := replicas.CurrentFault(p.Snapshot, p.committed, st.Primary); st.Epoch == p.committed.Status.Epoch &&
		replicas.PrimaryFailed(p.Snapshot, p.detection, p.committed) {
		return false, "PrimaryFailed", fmt.Sprintf("the primary in cluster %s has failed (%s)", st.Primary, f.Describe())
	}
	ms := snapshot.MemberStatus(p.next, st.Primary)
	// A guard renews its own lease while the agent is down, so the primary may well accept writes.
	if ms != nil && ms.State == v1alpha1.StateUnknown && p.detection.Classes[st.Primary] == detection.Unobservable {
		return false, snapshot.ReasonPrimaryUnobservable,
			fmt.Sprintf("cluster %s is connected but cannot report the state of the primary: %s", st.Primary, p.detection.Reasons[st.Primary])
	}
	if ms == nil || ms.State != v1alpha1.StateRunning || ms.Epoch != st.Epoch {
		return false, "PrimaryNotRunning",
			fmt.Sprintf("cluster %s should run the primary, but does not report a running primary. Currently, %s",
				st.Primary, waitReporter{p}.describe(st.Primary))
	}
	return p.acceptsWrites()
}

// hangReportDelay keeps one slow flush from counting as an outage. The threshold for a failover is much longer.
const hangReportDelay = 2 * time.Second

// acceptsWrites continues available for a primary that is running.
func (p *reconciler) acceptsWrites() (bool, string, string) {
	st := p.next.Status
	if replicas.StorageFenced(p.Snapshot, p.committed, st.Primary) {
		return false, "PrimaryFenced", fmt.Sprintf("the primary cannot write, because cluster %s blocks the storage access of cluster %s. "+
			"Move the primary with tripodctl failover, or wait until the fence is lifted", p.committed.StoragePeer(st.Primary), st.Primary)
	}
	if o := p.Observed[snapshot.Copy{Dataset: snapshot.Key(p.committed), Cluster: st.Primary}]; len(o.ClientsAwait) > 0 {
		return false, "ClientsAwaitStandby",
			fmt.Sprintf("the primary in cluster %s has started, "+
				"but refuses connections until the standby in cluster %s has received all data written before the restart. Bring that cluster back%s",
				st.Primary, strings.Join(o.ClientsAwait, ", "), p.removalHint())
	}
	if f, _ := replicas.CurrentFault(p.Snapshot, p.committed, st.Primary); f.Reason == v1alpha1.FaultCommitsHang && f.Lasted >= hangReportDelay {
		return false, string(f.Reason), fmt.Sprintf("the primary in cluster %s does not commit, and fails if that continues: %s", st.Primary, f.Message)
	}
	if absent := (waitReporter{p}).blockingStandbys(); len(absent) > 0 {
		return false, reasonWritesAwaitStandby,
			fmt.Sprintf("writes are waiting for the synchronous standby in cluster %s (%s). Bring the standby back%s",
				strings.Join(absent, ", "), waitReporter{p}.describe(absent[0]), p.removalHint())
	}
	// Only a fresh report ends an outage. Otherwise the RTO would restart when the primary's cluster falls silent.
	if _, fresh := p.primary(); !fresh {
		if c := snapshot.FalseCondition(st.Conditions, v1alpha1.ConditionAvailable); c != nil && c.Reason == reasonWritesAwaitStandby {
			return false, c.Reason, c.Message
		}
	}
	return true, "PrimaryRuns", fmt.Sprintf("the primary in cluster %s is serving", st.Primary)
}

// removalHint tells the user how to make a primary stop waiting for an absent standby.
func (p *reconciler) removalHint() string {
	primary, _ := p.primary()
	if names := p.next.Status.CurrentReplacement().StandIns; len(names) > 0 && !snapshot.InSyncSet(p.next, names[0]) && (standbys{p, primary}).streams(names[0]) {
		return fmt.Sprintf(", or wait until the replica in cluster %s has replaced it", names[0])
	}
	if p.next.EffectiveProtection() == v1alpha1.ZeroLoss {
		return ", or let the primary commit alone until a standby has caught up: " + snapshot.WaiveStandby(p.next)
	}
	return ". If the standby stays unavailable, the hub automatically lets writes continue without it"
}

func (p *reconciler) protected() (bool, string, string) {
	if p.TraitsOf(p.committed).FromBackup {
		return backups.Protects(p.Snapshot, p.committed, p.app)
	}
	if p.committed.Spec.Protection == v1alpha1.Asynchronous {
		return true, "Asynchronous", "spec.protection is Asynchronous, so no synchronous standby is required"
	}
	if st := p.next.Status; st.Phase == v1alpha1.DatasetFencing || st.Phase == v1alpha1.DatasetPromoting {
		return false, "SyncSetIncomplete", fmt.Sprintf("the primary role is moving to cluster %s, and the new primary has no synchronous standby yet", st.Primary)
	}
	if p.next.EffectiveProtection() != p.next.Spec.Protection {
		return false, v1alpha1.ReasonCommitsAlone, describeWaiver(p.next.Status.StandbyWaiver)
	}
	if message := (synchronousStorage{p}).missingFence(); message != "" {
		return false, reasonStorageFenceMissing, message
	}
	if standby := p.next.StoragePeer(p.next.Status.Primary); standby != "" && !snapshot.InSyncSet(p.next, standby) {
		return false, "SyncSetIncomplete", synchronousStorage{p}.whyUnprotected(standby)
	}
	missing := waitReporter{p}.absentStandbys()
	for _, m := range p.committed.Spec.Members {
		if m.Link != v1alpha1.LinkAsynchronous && !snapshot.Synchronous(p.next, m.Cluster) {
			missing = append(missing, m.Cluster)
		}
		if m.Cluster != p.next.Status.Primary && snapshot.Synchronous(p.next, m.Cluster) && !p.operable(m.Cluster) {
			missing = append(missing, m.Cluster)
		}
	}
	sort.Strings(missing)
	missing = slices.Compact(missing)
	standIns := slices.DeleteFunc(slices.Clone(p.next.Status.CurrentReplacement().StandIns), func(name string) bool { return !snapshot.InSyncSet(p.next, name) })
	if len(missing) > len(standIns) || slices.ContainsFunc(missing, func(name string) bool { return snapshot.InSyncSet(p.next, name) }) {
		return false, "SyncSetIncomplete",
			fmt.Sprintf("new writes are not replicated synchronously to cluster %s. Currently, %s", strings.Join(missing, ", "), waitReporter{p}.describe(missing[0]))
	}
	open := replicas.AckDoubt(p.next)
	if c := meta.FindStatusCondition(p.next.Status.Conditions, v1alpha1.ConditionWritesWait); c != nil && c.Reason == snapshot.ReasonLowered {
		return false, snapshot.ReasonLowered, open
	}
	if len(missing) > 0 {
		return true, v1alpha1.ReasonStandIn,
			fmt.Sprintf("the replica in cluster %s temporarily replaces the synchronous standby in cluster %s (%s). "+
				"Replication remains synchronous, but commits are slower if the replacement is farther away",
				strings.Join(standIns, ", "), strings.Join(missing, ", "), waitReporter{p}.describe(missing[0]))
	}
	if q := p.next.Status.Quorum; q != nil && open == "" {
		return true, "SyncSetComplete",
			"every acknowledged write is on the primary and on at least one synchronous standby, in cluster " + strings.Join(q.Standbys, " or ")
	}
	if open != "" {
		return true, "SyncSetComplete", "the synchronous standbys are in sync. However, " + open
	}
	return true, "SyncSetComplete", "every synchronous standby has every acknowledged write"
}

func (p *reconciler) diverged() []string {
	var names []string
	for _, ms := range p.next.Status.Members {
		if ms.State == v1alpha1.StateDiverged && !p.next.Status.HasReplacedData(ms.Cluster) {
			names = append(names, ms.Cluster)
		}
	}
	return names
}

package protection

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// silentPrimary reports on a primary whose cluster is disconnected from the hub. Missing heartbeats do not show that
// clients cannot write, so the condition Available is Unknown unless there is other evidence.
type silentPrimary struct {
	*reconciler
	cluster string
}

// findSilentPrimary returns the primary, or the one that a failover is replacing, if its cluster is disconnected.
func findSilentPrimary(p *reconciler) (_ silentPrimary, found bool) {
	cluster := ""
	switch st := p.next.Status; {
	case st.Phase == v1alpha1.DatasetSteady:
		cluster = st.Primary
	case st.CatchUp != nil: // A switchover has stopped the old primary.
	case st.Phase == v1alpha1.DatasetFencing && st.UnsettledAfter == 0:
		cluster = st.PreviousPrimary
	case st.Phase == v1alpha1.DatasetPromoting:
		cluster = st.Lingers
	}
	return silentPrimary{p, cluster}, cluster != "" && !p.detection.Connected(cluster)
}

// silenceUnnoticed is true while a restarted leader classifies a silent primary's cluster as Healthy, because it counts
// leases from its own start. The previous leader's assessment is then still the best one.
func silenceUnnoticed(p *reconciler) bool {
	st := p.next.Status
	return st.LastServedAt != nil && st.Phase == v1alpha1.DatasetSteady && p.committed.Status.Phase == st.Phase &&
		p.detection.Classes[st.Primary] == detection.Healthy && !outages.Connected(p.Snapshot, st.Primary)
}

// available returns the condition Available of a steady dataset.
func (p silentPrimary) available() (is bool, reason, message string) {
	state := fmt.Sprintf("the primary's cluster %s is %s", p.cluster, snapshot.DescribeClass(p.detection.Classes[p.cluster]))
	next := "See tripodctl clusters"
	if p.detection.Classes[p.cluster] == "" {
		next = "Join the cluster to the hub again, or move the primary with tripodctl failover"
	}
	if why := p.whyStopped(); why != "" {
		return false, snapshot.ReasonPrimaryLost, fmt.Sprintf("%s, and %s. %s", state, why, next)
	}
	if p.commits() {
		return true, snapshot.ReasonPrimaryCommits, fmt.Sprintf("%s, but the standbys are receiving the primary's commits. %s", state, next)
	}
	return false, snapshot.ReasonPrimarySilent, fmt.Sprintf("%s, so it is unknown whether the primary accepts writes. %s", state, next)
}

// mayServeDuringFailover is true while the old primary of a failover may still accept writes.
func (p silentPrimary) mayServeDuringFailover() bool {
	// During the promotion, the old primary runs only on the pledges of the target, whose agent withholds them once it is reached.
	st := p.next.Status
	return p.whyStopped() == "" && (st.Phase == v1alpha1.DatasetFencing || p.commits() || !p.detection.Connected(st.Primary))
}

// commits is true if the standbys prove a recent commit. That proof is two or three heartbeats old even under constant load.
func (p silentPrimary) commits() bool {
	age, known := replicas.SinceLastCommit(p.Snapshot, p.next, p.cluster, 0)
	return known && age <= 2*p.Config.Fresh
}

// whyStopped explains why the primary certainly accepts no writes, or is empty.
func (p silentPrimary) whyStopped() string {
	expired, _ := p.Fence(p.cluster, 0)
	switch detached := replicas.DetachedStandbys(p.Snapshot, p.next, p.cluster); {
	case p.Attested(p.cluster):
		return "operators have declared that its region has stopped"
	case expired && p.next.Status.Lingers == "" && targets.WhyOutlivesLease(p.Snapshot, p.next, p.cluster) == "":
		return "the primary has stopped, because its lease has expired"
	case replicas.StorageFenced(p.Snapshot, p.next, p.cluster):
		return "the storage blocks the primary's writes"
	case len(detached) > 0:
		return fmt.Sprintf("the primary cannot commit, because its standby in cluster %s is not replicating", strings.Join(detached, ", "))
	}
	return ""
}

// updateLastServed maintains status.lastServedAt. It must be called before the condition Available changes to status.
// The field changes only together with that condition, so a silent cluster causes no periodic writes.
func updateLastServed(p *reconciler, status metav1.ConditionStatus) {
	st := &p.next.Status
	primary, silent := findSilentPrimary(p)
	switch {
	case !silent && (status != metav1.ConditionFalse || meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionAvailable)):
		st.LastServedAt = nil
	case silent && st.LastServedAt == nil:
		st.LastServedAt = microTime(primary.lastContact())
	}
	if !silent || meta.IsStatusConditionPresentAndEqual(st.Conditions, v1alpha1.ConditionAvailable, status) {
		return
	}
	if age, known := replicas.SinceLastCommit(p.Snapshot, p.next, primary.cluster, 0); known && st.LastServedAt.Time.Before(p.Now.Add(-age)) {
		st.LastServedAt = microTime(p.Now.Add(-age))
	}
}

// lastContact returns when the primary was last known to serve before its cluster fell silent.
func (p silentPrimary) lastContact() time.Time {
	at := p.Now.Add(-p.SinceRenewal(p.cluster, 0))
	// A hub member that has restarted counts leases from its own start, and has no report from the primary.
	if _, observed := p.Observed[snapshot.Copy{Dataset: snapshot.Key(p.next), Cluster: p.cluster}]; !observed {
		at = at.Add(-p.Config.Suspect) // The previous leader would have recorded a longer silence.
		if stored := p.Fleet.Sightings[p.cluster].StoredHeartbeat; p.Fleet.AfterOutage && !stored.IsZero() && stored.Before(at) {
			at = stored
		}
	}
	if c := snapshot.FalseCondition(p.committed.Status.Conditions, v1alpha1.ConditionAvailable); c != nil {
		if stopped := c.LastTransitionTime.Add(time.Second); stopped.Before(at) { // The time is truncated to seconds.
			return stopped
		}
	}
	return at
}

func microTime(t time.Time) *metav1.MicroTime {
	return new(metav1.NewMicroTime(t.Truncate(time.Microsecond)))
}

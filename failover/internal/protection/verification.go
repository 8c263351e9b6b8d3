package protection

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The hub's verification controller records in status.verification whether each replica has the
// primary's table contents (docs/verify.md). This file holds what the engine does with those results.

// verification acts on the results of a dataset's verifications.
type verification struct{ *reconciler }

// advance removes obsolete results and re-clones replicas. The dataset must be steady.
func (p verification) advance() {
	status := p.next.Status.Verification
	if status == nil {
		return
	}
	status.Replicas = slices.DeleteFunc(status.Replicas, p.obsolete)
	for i := range status.Replicas {
		switch r := &status.Replicas[i]; {
		case r.Result != v1alpha1.VerificationDifferent:
		case r.RecloneApprovedAt != nil:
			p.reclone(r)
		case p.approved(r):
			r.RecloneApprovedAt = new(metav1.NewTime(p.Now)) // the approval may expire before the replica's turn
		}
	}
}

// obsolete is true when the result describes a replica that no longer exists. An observation from
// before the result may still show an earlier copy.
func (p verification) obsolete(r v1alpha1.ReplicaVerification) bool {
	if snapshot.Member(p.committed, r.Cluster) == nil || r.Cluster == p.committed.Status.Primary {
		return true
	}
	o, ok := snapshot.FreshObservation(p.Snapshot, p.committed, r.Cluster)
	compared := r.Result != v1alpha1.VerificationIncomplete || r.CopyID != ""
	return ok && compared && o.CopyID != "" && o.CopyID != r.CopyID && p.Now.Add(-o.Age-p.Config.Transit()).After(r.CheckedAt.Time)
}

// approved counts only approvals that were given after the difference was recorded.
func (p verification) approved(r *v1alpha1.ReplicaVerification) bool {
	return p.countApprovals(DiscardSubject(p.committed, r.Cluster), r.CheckedAt.Time).Enough
}

// reclone waits while commits depend on the replica: a rollout takes it out of the sync set first.
func (p verification) reclone(r *v1alpha1.ReplicaVerification) {
	primary, serves := p.primary()
	o, seen := snapshot.FreshObservation(p.Snapshot, p.committed, r.Cluster)
	awaited := rollout(p).needed(r.Cluster, primary)
	if serves && seen && o.State != v1alpha1.StateCopying && (!awaited || !slices.Contains(primary.Streaming, r.Cluster)) {
		p.send(snapshot.Command{Cluster: r.Cluster, Verb: snapshot.VerbReclone, CopyID: r.CopyID}, "reclone"+r.CopyID, followInterval)
	}
}

// report keeps the condition ReplicasEqual.
func (p verification) report() {
	status := p.next.Status.Verification
	if status == nil {
		return
	}
	unknown := ""
	for _, m := range p.committed.Spec.Members {
		switch r := status.Replica(m.Cluster); {
		case m.Cluster == p.next.Status.Primary:
		case r == nil:
			unknown = cmp.Or(unknown, fmt.Sprintf(
				"the contents of the replica in cluster %s have not been compared with the primary yet. To compare them, run tripodctl verify", m.Cluster))
		case r.Result == v1alpha1.VerificationDifferent:
			p.condition(v1alpha1.ConditionReplicasEqual, false, "ReplicaDiffers",
				fmt.Sprintf("the replica in cluster %s is excluded from failover, because its data differs from the primary (%s). %s", m.Cluster, r.Summary(), p.remedy(r)))
			return
		case r.Result != v1alpha1.VerificationEqual:
			unknown = cmp.Or(unknown, fmt.Sprintf("the verification of the replica in cluster %s is incomplete: %s", m.Cluster, r.Summary()))
		}
	}
	if unknown != "" {
		p.conditionAs(v1alpha1.ConditionReplicasEqual, metav1.ConditionUnknown, "NotVerified", unknown)
		return
	}
	p.condition(v1alpha1.ConditionReplicasEqual, true, "Verified", "every replica matched the primary's table contents in its last verification")
}

func (p verification) remedy(r *v1alpha1.ReplicaVerification) string {
	if r.RecloneApprovedAt == nil {
		return "To set the replica's data aside and re-clone it from the primary: tripodctl approve " + DiscardSubject(p.next, r.Cluster)
	}
	for _, c := range p.commands {
		if result, ok := p.Results[c.ID]; ok && c.Verb == snapshot.VerbReclone && c.Cluster == r.Cluster && result.Outcome != snapshot.Done {
			return "The replica's re-clone has not finished: " + result.Message
		}
	}
	return "The replica will be re-cloned from the primary, as approved. The condition \"UpToDate\" shows the progress"
}

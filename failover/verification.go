package failover

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The hub's verification controller records in status.verification whether each replica has the
// primary's table contents (docs/verify.md). This file holds what the engine does with those results.

// difference returns the committed result of a replica that differs from its primary, or nil.
func difference(d *v1alpha1.Dataset, cluster string) *v1alpha1.ReplicaVerification {
	if r := d.Status.Verification.Replica(cluster); r != nil && r.Result == v1alpha1.VerificationDifferent {
		return r
	}
	return nil
}

// recloning is true from the approval of a replica's re-clone until the new copy is observed.
func recloning(d *v1alpha1.Dataset, cluster string) bool {
	r := difference(d, cluster)
	return r != nil && r.RecloneApprovedAt != nil
}

// differs says why a replica must not be promoted, or is empty. allowed is true if the dataset's
// owner has permitted the promotion anyway.
func differs(d *v1alpha1.Dataset, cluster string) (why string, allowed bool) {
	r := difference(d, cluster)
	if r == nil {
		return "", false
	}
	return fmt.Sprintf("differs from the primary of dataset %s (%s)", key(d), r.Summary()), d.Annotations[v1alpha1.AnnotationAllowDifferent] == cluster
}

// contentsCheck is the preflight check of a replica that has been verified.
func contentsCheck(d *v1alpha1.Dataset, cluster string) []v1alpha1.PreflightCheck {
	c := check(v1alpha1.ConditionReplicasEqual, cluster)
	if why, _ := differs(d, cluster); why != "" {
		fail(&c, why)
	} else if r := d.Status.Verification.Replica(cluster); r == nil || r.Result != v1alpha1.VerificationEqual {
		return nil
	}
	return []v1alpha1.PreflightCheck{c}
}

// verification acts on the results of a dataset's verifications.
type verification struct{ *protection }

// advance removes obsolete results and re-clones replicas. The dataset must be steady.
func (p verification) advance() {
	status := p.now.Status.Verification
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
	if member(p.was, r.Cluster) == nil || r.Cluster == p.was.Status.Primary {
		return true
	}
	o, ok := p.copies().fresh(p.was, r.Cluster)
	compared := r.Result != v1alpha1.VerificationIncomplete || r.CopyID != ""
	return ok && compared && o.CopyID != "" && o.CopyID != r.CopyID && p.Now.Add(-o.Age-p.Config.transit()).After(r.CheckedAt.Time)
}

// approved counts only approvals that were given after the difference was recorded.
func (p verification) approved(r *v1alpha1.ReplicaVerification) bool {
	policy := v1alpha1.ApprovalPolicy{Required: 1, ExpireSeconds: 900}
	return CountApprovals(p.Snapshot, policy, DiscardSubject(p.was, r.Cluster), "", &v1alpha1.RecoveryRunSpec{}, r.CheckedAt.Time, nil).Enough
}

// reclone waits while commits depend on the replica: a rollout takes it out of the sync set first.
func (p verification) reclone(r *v1alpha1.ReplicaVerification) {
	primary, serves := p.primary()
	o, seen := p.copies().fresh(p.was, r.Cluster)
	awaited := rollout(p).needed(r.Cluster, primary)
	if serves && seen && o.State != v1alpha1.StateCopying && (!awaited || !slices.Contains(primary.Streaming, r.Cluster)) {
		p.send(Command{Cluster: r.Cluster, Verb: VerbReclone, CopyID: r.CopyID}, "reclone"+r.CopyID, followEvery)
	}
}

// report keeps the condition ReplicasEqual.
func (p verification) report() {
	status := p.now.Status.Verification
	if status == nil {
		return
	}
	unknown := ""
	for _, m := range p.was.Spec.Members {
		switch r := status.Replica(m.Cluster); {
		case m.Cluster == p.now.Status.Primary:
		case r == nil:
			unknown = cmp.Or(unknown, m.Cluster+" has not been verified: run tripodctl verify")
		case r.Result == v1alpha1.VerificationDifferent:
			p.condition(v1alpha1.ConditionReplicasEqual, false, "ReplicaDiffers",
				fmt.Sprintf("%s differs from the primary and is not a failover target: %s. %s", m.Cluster, r.Summary(), p.remedy(r)))
			return
		case r.Result != v1alpha1.VerificationEqual:
			unknown = cmp.Or(unknown, m.Cluster+" was not compared completely: "+r.Summary())
		}
	}
	if unknown != "" {
		p.conditionAs(v1alpha1.ConditionReplicasEqual, metav1.ConditionUnknown, "NotVerified", unknown)
		return
	}
	p.condition(v1alpha1.ConditionReplicasEqual, true, "Verified", "every replica had the primary's table contents in its last verification")
}

func (p verification) remedy(r *v1alpha1.ReplicaVerification) string {
	if r.RecloneApprovedAt == nil {
		return "To re-clone it and keep its old data: tripodctl approve " + DiscardSubject(p.now, r.Cluster)
	}
	for _, c := range p.commands {
		if result, ok := p.Results[c.ID]; ok && c.Verb == VerbReclone && c.Cluster == r.Cluster && result.Outcome != Done {
			return "Its re-clone has not finished: " + result.Message
		}
	}
	return "Its re-clone is approved; the condition UpToDate shows the progress"
}

// assessReplicasEqual gives the application the worst of its datasets' conditions.
func assessReplicasEqual(s *Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) {
	for _, status := range []metav1.ConditionStatus{metav1.ConditionFalse, metav1.ConditionUnknown, metav1.ConditionTrue} {
		for _, d := range datasets {
			if c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionReplicasEqual); c != nil && c.Status == status {
				meta.SetStatusCondition(&app.Status.Conditions, metav1.Condition{Type: c.Type, Status: status, Reason: c.Reason,
					Message: "dataset " + d.Name + ": " + c.Message, ObservedGeneration: app.Generation,
					LastTransitionTime: transition(app.Status.Conditions, c.Type, status, s)})
				return
			}
		}
	}
	meta.RemoveStatusCondition(&app.Status.Conditions, v1alpha1.ConditionReplicasEqual)
}

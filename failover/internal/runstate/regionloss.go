package runstate

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// RecoversRegion is true for a failover that the current region loss has started.
func (c *Case) RecoversRegion() bool {
	loss := c.Index().RegionLoss
	return loss != nil && c.Committed.Run.Spec.Action == v1alpha1.ActionFailover && slices.Contains(c.Ancestors(), loss)
}

// signatureApprovals returns the signatures of the current statement as approvals of this run. The declaring operator is
// the requester, and does not count. Signatures do not expire while the region is lost.
func (c *Case) signatureApprovals() (all []*v1alpha1.Approval) {
	loss := c.Index().RegionLoss
	for _, a := range c.Signatures(loss) {
		if a.Spec.Approver != loss.Spec.Requester {
			a = a.DeepCopy()
			a.CreationTimestamp, a.Spec.Step = metav1.NewTime(c.Now), snapshot.StepApprove
			// The callers ask only for losses that the statement lists.
			a.Spec.AcceptLoss = &v1alpha1.AcceptedLoss{Seconds: snapshot.UnknownLoss, Extent: v1alpha1.LossUnknown}
			all = append(all, a)
		}
	}
	return all
}

// StatementAccepts is true if the run may lose what the statement lists. A run of the region loss had its approvals before it
// started. For any other run, the signatures must satisfy its approval policy.
func (c *Case) StatementAccepts() bool {
	if c.Index().RegionLoss == nil {
		return false
	}
	request := approvals.NewRequest(planning.ApprovalPolicy(c.Snapshot, c.Committed.Run), &v1alpha1.RecoveryRunSpec{}, time.Time{}, nil)
	return c.RecoversRegion() || request.Request.Count(c.signatureApprovals(), c.Now, func(*v1alpha1.Approval) bool { return true }).Enough
}

// approvedByStatement returns the data loss of a move for which the statement lists every loss, or nil.
func approvedByStatement(c *Case, target targets.Target, moving []*v1alpha1.Dataset) *v1alpha1.LossEstimate {
	for _, d := range moving {
		_, stated := targets.StatedLoss(c.Snapshot, d, d.Status.Primary, target.Cluster)
		if _, differs := replicas.WhyContentsDiffer(d, target.Cluster); differs || !stated && target.Loss.Possible {
			return nil
		}
	}
	return ShownLoss(target)
}

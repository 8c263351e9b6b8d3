package releaseorder

import (
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// MaxApprovals is the highest value of a stage's approval.required.
const MaxApprovals = 16

// RequiredApprovals returns how many users must approve each release in a namespace, which may be nil. Zero means that
// the namespace requires no approvals. An invalid value counts as MaxApprovals, so that it never lifts the requirement.
func RequiredApprovals(namespace *corev1.Namespace) int32 {
	if namespace == nil {
		return 0
	}
	value, set := namespace.Annotations[v1alpha1.AnnotationRequiredApprovals]
	if !set {
		return 0
	}
	if required, valid := ParseRequiredApprovals(value); valid {
		return required
	}
	return MaxApprovals
}

// ParseRequiredApprovals reads a value of v1alpha1.AnnotationRequiredApprovals.
func ParseRequiredApprovals(value string) (required int32, valid bool) {
	number, err := strconv.ParseInt(value, 10, 32)
	return int32(number), err == nil && number >= 1 && number <= MaxApprovals
}

// CheckApprovalStage returns an error unless an order waits for a namespace's required approvals before it changes anything.
func CheckApprovalStage(o *v1alpha1.ReleaseOrder, namespace string, required int32) error {
	first := Stages(o)[0].Approval
	if required == 0 || o.Spec.Override == v1alpha1.OverrideBreakGlass || first != nil && max(1, first.Required) >= required {
		return nil
	}
	return fmt.Errorf("namespace %s requires %d approval(s) for each release. Give the order's first stage `approval: {required: %[2]d}`", namespace, required)
}

// CheckWithoutOrder returns an error if a revision may only be released by an approved order. Revisions that the clusters
// have already run need none, so that a rollback never waits for an approver.
func CheckWithoutOrder(p *v1alpha1.Placement, number int64, required int32) error {
	s := p.Status.Release
	r := s.Revision(number)
	if required == 0 || r != nil && (number == s.StableRevision || r.Phase == v1alpha1.ReleaseSucceeded || s.InProgress() && number == s.TargetRevision) {
		return nil
	}
	next := "Create a ReleaseOrder with `tripodctl release create`"
	if policy := p.Spec.Release; policy == nil || policy.Trigger != v1alpha1.ReleaseManual || policy.Pods == nil {
		next = fmt.Sprintf("Set spec.release of Placement %s to {trigger: Manual, pods: {}}, and create a ReleaseOrder with `tripodctl release create`", p.Name)
	}
	return fmt.Errorf("namespace %s requires %d approval(s) for each release. %s", p.Namespace, required, next)
}

// CheckNotRejected returns an error if an approver has rejected a revision. The stable revision is always allowed,
// because a failed release returns to it.
func CheckNotRejected(p *v1alpha1.Placement, number int64) error {
	if r := p.Status.Release.Revision(number); r != nil && r.RejectedBy != "" && number != p.Status.Release.StableRevision {
		return fmt.Errorf("user %q has rejected revision %d of Placement %s/%s. Correct the manifests, and release the new revision",
			r.RejectedBy, number, p.Namespace, p.Name)
	}
	return nil
}

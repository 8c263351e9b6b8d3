package service

import (
	"context"
	"encoding/json"
	"slices"

	"google.golang.org/grpc/codes"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func (r *releases) ApproveReleaseOrder(ctx context.Context, request *hubv1.ReviewReleaseOrderRequest) (*hubv1.ReleaseOrder, error) {
	return r.review(ctx, request, v1alpha1.DecisionApprove)
}

func (r *releases) RejectReleaseOrder(ctx context.Context, request *hubv1.ReviewReleaseOrderRequest) (*hubv1.ReleaseOrder, error) {
	return r.review(ctx, request, v1alpha1.DecisionReject)
}

func (r *releases) PauseReleaseOrder(ctx context.Context, request *hubv1.ControlReleaseOrderRequest) (*hubv1.ReleaseOrder, error) {
	return r.control(ctx, request, v1alpha1.ControlPaused)
}

func (r *releases) ResumeReleaseOrder(ctx context.Context, request *hubv1.ControlReleaseOrderRequest) (*hubv1.ReleaseOrder, error) {
	return r.control(ctx, request, v1alpha1.ControlRunning)
}

func (r *releases) AbortReleaseOrder(ctx context.Context, request *hubv1.ControlReleaseOrderRequest) (*hubv1.ReleaseOrder, error) {
	return r.control(ctx, request, v1alpha1.ControlAborted)
}

// review creates an Approval. Admission enforces the rules; the checks here only select the error code.
func (r *releases) review(ctx context.Context, request *hubv1.ReviewReleaseOrderRequest, decision v1alpha1.Decision) (*hubv1.ReleaseOrder, error) {
	stage, approves := request.GetStage(), decision == v1alpha1.DecisionApprove
	switch {
	case stage == "":
		return nil, invalid("stage", "the request names no stage. Copy it from the order's pending_approval.stage")
	case request.GetDigest() == "":
		return nil, invalid("digest", "the request has no digest. Copy it from the order that you have reviewed")
	}
	order, err := r.readOrder(ctx, request.GetName(), "")
	switch {
	case err != nil:
		return nil, err
	case request.GetDigest() != order.Status.Digest:
		return nil, orderRefuses(order, "does not have the digest that you reviewed. Review the order again")
	case awaitsApproval(order, stage):
	case approves && r.Caller != nil && approvedBy(order, stage, r.Caller(ctx)): // The client has retried a call that succeeded.
		return showReleaseOrder(order, hubv1.View_BASIC), nil
	default:
		return nil, orderRefuses(order, "is not waiting for an approval of that stage")
	}
	approval := &v1alpha1.Approval{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "release-" + order.Name + "-"},
		Spec: v1alpha1.ApprovalSpec{
			Run: request.GetName(), RunUID: order.UID, Step: stage, Digest: request.GetDigest(), Decision: decision, Comment: request.GetComment(),
		},
	}
	if err := r.Objects.Create(ctx, approval); err != nil {
		return nil, ofWrite(err)
	}
	return r.awaitEffect(ctx, order, func(current *v1alpha1.ReleaseOrder) bool {
		return !awaitsApproval(current, stage) || approves && approvedBy(current, stage, approval.Spec.Approver)
	}), nil
}

func awaitsApproval(order *v1alpha1.ReleaseOrder, stage string) bool {
	step, _ := releaseorder.PendingApproval(order)
	return step != nil && step.Stage == stage
}

func approvedBy(order *v1alpha1.ReleaseOrder, stage, user string) bool {
	return slices.ContainsFunc(order.Status.Steps, func(step v1alpha1.ReleaseStep) bool {
		return step.Stage == stage && slices.Contains(step.Approvers, user)
	})
}

// control patches spec.control. The patch has no resource version, because the status changes all the time.
func (r *releases) control(ctx context.Context, request *hubv1.ControlReleaseOrderRequest, state v1alpha1.ReleaseControlState) (*hubv1.ReleaseOrder, error) {
	token := request.GetResumeToken()
	if state != v1alpha1.ControlRunning && (token != "" || request.GetSkipUnavailable()) {
		return nil, invalid("", "only ResumeReleaseOrder accepts resume_token and skip_unavailable")
	}
	order, err := r.readOrder(ctx, request.GetName(), request.GetUid())
	if err != nil {
		return nil, err
	}
	aborted, staleToken := order.Spec.Control.State == v1alpha1.ControlAborted, token != "" && token != order.Status.ResumeToken
	switch {
	case aborted && state == v1alpha1.ControlAborted, staleToken && token == order.Spec.Control.ResumeToken:
		return showReleaseOrder(order, hubv1.View_BASIC), nil // A retry must not undo a pause that was requested in the meantime.
	case aborted || order.Status.Finished():
		return nil, orderRefuses(order, "has already finished or was aborted. To change the clusters, create another order")
	case staleToken:
		return nil, orderRefuses(order, "has left the pause that you wanted to end. Check its current state")
	}
	control := map[string]any{"state": state, "comment": request.GetComment()}
	if token != "" {
		control["resumeToken"] = token
	}
	if request.GetSkipUnavailable() {
		control["whenUnavailable"] = v1alpha1.UnavailableSkip
	}
	patch, _ := json.Marshal(map[string]map[string]any{"metadata": {"uid": order.UID}, "spec": {"control": control}}) // It holds only strings.
	if err := r.Objects.Patch(ctx, order, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return nil, ofWrite(err)
	}
	return r.awaitEffect(ctx, order, func(current *v1alpha1.ReleaseOrder) bool {
		return current.Status.ObservedGeneration >= order.Generation
	}), nil
}

func orderRefuses(order *v1alpha1.ReleaseOrder, why string) error {
	return Failure(codes.FailedPrecondition, hubv1.ReasonWordRefused, "release order %s/%s %s", order.Namespace, order.Name, why)
}

// awaitEffect waits briefly until the controller has observed a write, and returns the last state that it saw.
func (r *releases) awaitEffect(ctx context.Context, order *v1alpha1.ReleaseOrder, observed func(*v1alpha1.ReleaseOrder) bool) *hubv1.ReleaseOrder {
	ctx, cancel := context.WithTimeout(ctx, takenUpWithin)
	defer cancel()
	// The write is committed, so a failure of this watch must not fail the call.
	_ = r.followOrder(ctx, releaseorder.ResourceName(order), string(order.UID), func(current *v1alpha1.ReleaseOrder) error {
		if order = current; observed(current) {
			return errEnough
		}
		return nil
	})
	return showReleaseOrder(order, hubv1.View_BASIC)
}

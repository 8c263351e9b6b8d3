package service

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/release/releaseorder"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func TestRepeatedAndOutdatedReleaseRequestsChangeNothing(t *testing.T) {
	order := &v1alpha1.ReleaseOrder{
		ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "friday", UID: "uid-2"},
		Spec:       v1alpha1.ReleaseOrderSpec{Control: v1alpha1.ReleaseControl{State: v1alpha1.ControlPaused, ResumeToken: "resume-5"}},
		Status: v1alpha1.ReleaseOrderStatus{Digest: "abc", ResumeToken: "resume-9",
			Steps: []v1alpha1.ReleaseStep{{Stage: "beta", Type: v1alpha1.ReleaseStepApproval, Phase: v1alpha1.ReleaseSucceeded, Approvers: []string{"bob"}}}},
	}
	objects := fake.NewClientBuilder().WithScheme(kinds.Scheme()).WithObjects(order).Build()
	api := hubv1.NewReleasesClient(Config{Objects: objects, Caller: func(context.Context) string { return "bob" }}.Local())
	want := func(code codes.Code) func(any, error) {
		return func(_ any, err error) {
			if t.Helper(); status.Code(err) != code {
				t.Errorf("got %v, want %s", err, code)
			}
		}
	}
	ctx, name, version := t.Context(), releaseorder.ResourceName(order), order.ResourceVersion
	want(codes.OK)(api.ResumeReleaseOrder(ctx, &hubv1.ControlReleaseOrderRequest{Name: name, ResumeToken: "resume-5"}))
	want(codes.FailedPrecondition)(api.ResumeReleaseOrder(ctx, &hubv1.ControlReleaseOrderRequest{Name: name, ResumeToken: "resume-7"}))
	want(codes.InvalidArgument)(api.PauseReleaseOrder(ctx, &hubv1.ControlReleaseOrderRequest{Name: name, ResumeToken: "resume-9"}))
	want(codes.NotFound)(api.AbortReleaseOrder(ctx, &hubv1.ControlReleaseOrderRequest{Name: name, Uid: "uid-1"}))
	want(codes.OK)(api.ApproveReleaseOrder(ctx, &hubv1.ReviewReleaseOrderRequest{Name: name, Stage: "beta", Digest: "abc"}))
	want(codes.FailedPrecondition)(api.RejectReleaseOrder(ctx, &hubv1.ReviewReleaseOrderRequest{Name: name, Stage: "beta", Digest: "abc"}))
	want(codes.AlreadyExists)(api.CreateReleaseOrder(ctx, &hubv1.CreateReleaseOrderRequest{Parent: "namespaces/pay", ReleaseOrderId: "friday"}))
	if err := objects.Get(ctx, client.ObjectKeyFromObject(order), order); err != nil || order.ResourceVersion != version {
		t.Errorf("the order has changed to %+v (%v)", order.Spec, err)
	}
}

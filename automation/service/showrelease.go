package service

import (
	"cmp"

	"google.golang.org/protobuf/types/known/timestamppb"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func showReleaseOrder(order *v1alpha1.ReleaseOrder, view hubv1.View) *hubv1.ReleaseOrder {
	s := &order.Status
	shown := &hubv1.ReleaseOrder{
		Name: releaseorder.ResourceName(order), Uid: string(order.UID), Requester: order.Spec.Requester,
		Phase: string(cmp.Or(s.Phase, v1alpha1.ReleasePending)), Finished: s.Finished(), Reason: s.Reason, Message: s.Message,
		Digest: s.Digest, ResumeToken: s.ResumeToken, PointOfNoReturn: s.PointOfNoReturn, Steps: each(s.Steps, view, showReleaseStep),
		CreateTime: timestamppb.New(order.CreationTimestamp.Time), EndTime: showTime(s.FinishedAt), Object: whole(order, view),
	}
	for _, app := range s.Applications {
		for _, c := range app.Clusters {
			assignment := &hubv1.ReleaseOrder_Assignment{
				Application: app.Name, Cluster: c.Cluster, Revision: c.Revision,
				State: string(c.State), Message: c.Message, Replicas: c.Replicas, UpdatedPods: c.UpdatedPods,
			}
			if c.Candidate != nil {
				assignment.CandidateRevision = c.Candidate.Revision
			}
			shown.Assignments = append(shown.Assignments, assignment)
		}
	}
	for _, check := range s.Checks {
		if m := check.Last; m != nil {
			shown.Measurements = append(shown.Measurements, &hubv1.ReleaseOrder_Measurement{
				Check: check.Name, Application: check.Application, Cluster: check.Cluster,
				Result: string(m.Result), Value: m.Value, StableValue: m.StableValue, Message: m.Message, Time: timestamppb.New(m.At.Time),
			})
		}
	}
	if step, policy := releaseorder.PendingApproval(order); step != nil {
		shown.PendingApproval = &hubv1.ReleaseOrder_PendingApproval{Stage: step.Stage, Required: policy.Required, Groups: policy.Groups, Approvers: step.Approvers}
	}
	return shown
}

func showReleaseStep(step *v1alpha1.ReleaseStep, _ hubv1.View) *hubv1.ReleaseOrder_ReleaseStep {
	return &hubv1.ReleaseOrder_ReleaseStep{
		Name: step.Name, Stage: step.Stage, Type: string(step.Type), Application: step.Application, Clusters: step.Clusters,
		Phase: string(step.Phase), Message: step.Message, StartTime: showTime(step.StartedAt), EndTime: showTime(step.FinishedAt),
	}
}

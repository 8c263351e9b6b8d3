package service

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// takenUpWithin is how long a word waits for the engine, so that the caller's next look at the
// run does not find the question that was just answered.
const takenUpWithin = 2 * time.Second

func (r *recovery) ApproveRun(ctx context.Context, asked *hubv1.AnswerRunRequest) (*hubv1.Word, error) {
	return r.say(ctx, asked, answerOf(asked, v1alpha1.DecisionApprove))
}

func (r *recovery) RejectRun(ctx context.Context, asked *hubv1.AnswerRunRequest) (*hubv1.Word, error) {
	return r.say(ctx, asked, answerOf(asked, v1alpha1.DecisionReject))
}

func (r *recovery) PauseRun(ctx context.Context, asked *hubv1.SteerRunRequest) (*hubv1.Word, error) {
	return r.say(ctx, asked, v1alpha1.ApprovalSpec{Step: v1alpha1.StepPause, Decision: v1alpha1.DecisionReject})
}

func (r *recovery) ResumeRun(ctx context.Context, asked *hubv1.SteerRunRequest) (*hubv1.Word, error) {
	return r.say(ctx, asked, v1alpha1.ApprovalSpec{Step: v1alpha1.StepResume, Decision: v1alpha1.DecisionApprove})
}

func (r *recovery) RetryRun(ctx context.Context, asked *hubv1.SteerRunRequest) (*hubv1.Word, error) {
	return r.say(ctx, asked, v1alpha1.ApprovalSpec{Step: v1alpha1.StepRetry, Decision: v1alpha1.DecisionApprove})
}

func (r *recovery) AbortRun(ctx context.Context, asked *hubv1.SteerRunRequest) (*hubv1.Word, error) {
	return r.say(ctx, asked, v1alpha1.ApprovalSpec{Step: v1alpha1.StepAbort, Decision: v1alpha1.DecisionReject})
}

func answerOf(asked *hubv1.AnswerRunRequest, decision v1alpha1.Decision) v1alpha1.ApprovalSpec {
	spec := v1alpha1.ApprovalSpec{Step: asked.GetStep(), Decision: decision, PoweredOff: asked.GetPoweredOff()}
	switch loss := asked.GetAcceptLoss(); {
	case loss.GetUnknown():
		spec.AcceptLoss = &v1alpha1.AcceptedLoss{Seconds: v1alpha1.UnknownLossSeconds, Extent: v1alpha1.LossUnknown}
	case loss != nil:
		spec.AcceptLoss = &v1alpha1.AcceptedLoss{Seconds: loss.GetSeconds()}
	}
	return spec
}

type wordRequest interface {
	GetName() string
	GetUid() string
	GetRequestId() string
	GetComment() string
}

// say makes the Approval that is a person's word on a run.
func (c Config) say(ctx context.Context, asked wordRequest, spec v1alpha1.ApprovalSpec) (*hubv1.Word, error) {
	run, err := c.run(ctx, asked.GetName(), asked.GetUid())
	if err != nil {
		return nil, err
	}
	spec.Run, spec.RunUID, spec.Comment = run.Name, run.UID, asked.GetComment()
	if c.Enter != nil {
		spec.Approver = c.Caller(ctx)
	} else if why := run.Refuses(&spec); why != "" {
		return nil, Failure(codes.FailedPrecondition, hubv1.ReasonWordRefused, "%s", why)
	}
	word := &v1alpha1.Approval{Spec: spec}
	said, _ := json.Marshal(spec) // strings and numbers
	if word.Name, err = keyedName(run.Name+"-", asked.GetRequestId(), string(said)); err != nil {
		return nil, err
	}
	switch err := c.Objects.Create(ctx, word); {
	case err == nil:
		run, _ = c.await(ctx, run, takenUpWithin, func(now *v1alpha1.RecoveryRun) bool { return takenUp(now, word) }) // the word stands either way
	case !apierrors.IsAlreadyExists(err):
		return nil, ofWrite(err)
	}
	return &hubv1.Word{Approval: word.Name, Person: word.Spec.Approver, Run: showRun(run, hubv1.View_BASIC)}, nil
}

// takenUp is true when a run's journal shows a word.
func takenUp(run *v1alpha1.RecoveryRun, word *v1alpha1.Approval) bool {
	q, _ := run.Question(cmp.Or(word.Spec.Step, v1alpha1.StepApprove))
	return run.Refuses(&word.Spec) != "" || slices.Contains(q.Agreed, word.Spec.Approver) ||
		slices.ContainsFunc(run.Status.Orders, func(o v1alpha1.RunOrder) bool { return o.Approval == word.Name })
}

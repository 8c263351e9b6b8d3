package service

import (
	"cmp"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func showAction(a v1alpha1.Action) hubv1.Run_Action {
	if a == v1alpha1.ActionMoveSlots {
		return hubv1.Run_MOVE_SLOTS
	}
	return hubv1.Run_Action(hubv1.Run_Action_value[strings.ToUpper(string(a))])
}

func actionOf(run *v1alpha1.RecoveryRun) hubv1.Run_Action {
	if run.Spec.RestoreSource() != "" {
		return hubv1.Run_RESTORE
	}
	return showAction(run.Spec.Action)
}

func showTime(t *metav1.MicroTime) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t.Time)
}

// showSeconds converts a duration of v1alpha1.Measured. It is nil for one that was not measured.
func showSeconds(text string) *durationpb.Duration {
	d, err := time.ParseDuration(text + "s")
	if err != nil {
		return nil
	}
	return durationpb.New(d)
}

func estimatedRTO(run *v1alpha1.RecoveryRun) *durationpb.Duration {
	if run.Status.Measured == nil {
		return nil
	}
	return showSeconds(run.Status.Measured.EstimatedRTOSeconds)
}

// servingOf is empty for a run that has moved no application, or that may still measure one.
func servingOf(run *v1alpha1.RecoveryRun) string {
	if st := &run.Status; st.Serving != "" || st.Measured.RTO() == "" || !st.Phase.Finished() {
		return string(st.Serving)
	}
	return string(v1alpha1.ResultNotMeasured)
}

func stateOf(run *v1alpha1.RecoveryRun) hubv1.Run_State {
	switch {
	case run.Status.Phase == v1alpha1.RunCompleted:
		return hubv1.Run_COMPLETED
	case run.Status.Phase == v1alpha1.RunAborted:
		return hubv1.Run_ABORTED
	case run.WaitsForPerson():
		return hubv1.Run_WAITING_FOR_PERSON
	}
	return hubv1.Run_RUNNING
}

func showRun(run *v1alpha1.RecoveryRun, view hubv1.View) *hubv1.Run {
	spec, st := &run.Spec, &run.Status
	shown := &hubv1.Run{Name: named(runs, run.Name), Uid: string(run.UID), Action: actionOf(run), Requester: spec.Requester,
		Application: ApplicationName(spec.Application.Namespace, spec.Application.Name), Plan: named(plans, spec.Plan),
		Source: cmp.Or(spec.RestoreSource(), spec.From.Name()), Target: run.Destination().Name(),
		State: stateOf(run), Phase: string(st.Phase), Reason: st.Reason, Message: run.BareMessage(),
		CreateTime: timestamppb.New(run.CreationTimestamp.Time), EndTime: showTime(st.Timeline.FinishedAt), Object: whole(run, view),
		Maintenance: showMaintenance(run), RequestReason: spec.Reason, ChangeNumber: spec.ChangeNumber, BreakGlass: spec.Override == v1alpha1.OverrideBreakGlass,
		Rto: showSeconds(st.Measured.RTO()), EstimatedRto: estimatedRTO(run), ConflictingRun: named(runs, st.ConflictingRun),
		Serving: servingOf(run), ApplicationRto: showSeconds(st.Measured.ApplicationRTO()), ReturnRun: named(runs, st.ReturnRun)}
	if spec.Slots != nil {
		showSlotMoves(run, shown)
	}
	for _, s := range st.Steps {
		shown.Steps = append(shown.Steps, &hubv1.Run_Step{Name: s.Name, Cluster: s.Cluster, Dataset: s.Dataset, State: string(s.State), Attempt: s.Attempt,
			IdempotencyKey: s.Key, Message: s.Message, StartTime: showTime(&s.StartedAt), EndTime: showTime(s.FinishedAt), Run: named(runs, s.Run)})
	}
	for _, q := range run.Questions() {
		question := &hubv1.Run_Question{Step: q.Step, Text: cmp.Or(q.Text, shown.Message), RequiredCount: int32(q.Required),
			Agreed: q.Agreed, Groups: run.ApprovalPolicy(nil).Groups}
		if !q.Loss.AcceptedBy(nil) {
			question.Loss = &hubv1.Loss{Seconds: q.Loss.Seconds, Unknown: q.Loss.Extent == v1alpha1.LossUnknown}
		}
		shown.Questions = append(shown.Questions, question)
	}
	for _, way := range run.Ways() {
		shown.Ways = append(shown.Ways, &hubv1.Run_Way{Step: way.Step, Who: way.Who, Command: way.Command})
	}
	for _, a := range st.Applications {
		part := &hubv1.Run_Part{Application: ApplicationName(a.Namespace, a.Name), State: cmp.Or(string(a.State), "Waiting"),
			Reason: a.Reason, Run: named(runs, a.Run)}
		if int(a.Wave) < len(st.Waves) {
			part.Wave = st.Waves[a.Wave].Name
		}
		shown.Parts = append(shown.Parts, part)
	}
	for _, name := range st.WaitingRuns {
		shown.WaitingRuns = append(shown.WaitingRuns, named(runs, name))
	}
	return shown
}

func showMaintenance(run *v1alpha1.RecoveryRun) *hubv1.Run_Maintenance {
	m := run.Status.Maintenance
	if m == nil {
		return nil
	}
	show := func(findings []v1alpha1.MaintenanceFinding) (shown []*hubv1.Run_Maintenance_Finding) {
		for _, f := range findings {
			shown = append(shown, &hubv1.Run_Maintenance_Finding{Object: f.Object, Message: f.Message, Command: f.Command})
		}
		return shown
	}
	return &hubv1.Run_Maintenance{SafeToPowerOff: run.SafeToPowerOff(), Blockers: show(m.Blockers), Warnings: show(m.Warnings)}
}

package phases

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// awaitProbe measures when the application serves after the move. It returns true once the journal has the result, or
// if there is no probe to wait for. Only a request that was sent after this step began counts, because an earlier one
// may have reached the source's pods through an old route.
func (x verifying) awaitProbe() (done bool) {
	app, st := x.Committed.App, x.Status()
	if st.Serving != "" || len(st.Datasets) == 0 || st.Timeline.RoutedAt == nil {
		return true
	}
	result, measured := x.Measurement(app)
	step := snapshot.FindStep(st, snapshot.StepProbe, "")
	switch {
	case !measured && step == nil && result.Skipped == "":
		return true
	case !measured:
		x.recordNotMeasured(result.Skipped)
	case step != nil && result.Passing() && !result.PassedAt.Before(step.StartedAt.Time):
		x.recordServing(result)
	case step != nil && result.Failing() && x.probeTimedOut():
		message := fmt.Sprintf("the primary has moved to cluster %s, but the application does not serve after %v: its probe fails (%s)",
			st.Datasets[0].Target, app.Spec.Probe.RecoveryTimeout(), strings.Join(result.Failures, "; "))
		x.Fail(snapshot.StepProbe, "", message)
		x.recordNotServing(message)
	default:
		x.Begin(snapshot.StepProbe, st.Datasets[0].Target, "")
		x.Wait(snapshot.ReasonProbing, fmt.Sprintf("the primary has moved, and the run waits up to %v for the application's probe to pass. See tripodctl apps",
			app.Spec.Probe.RecoveryTimeout()))
		return false
	}
	return true
}

// probeTimedOut counts from the start of this phase, because earlier hooks may have started the application.
func (x verifying) probeTimedOut() bool {
	st := x.Status()
	since := st.Timeline.RoutedAt.Time
	if verify := snapshot.FindStep(st, snapshot.StepVerify, st.Datasets[0].Name); verify != nil && verify.StartedAt.After(since) {
		since = verify.StartedAt.Time
	}
	return x.Now.Sub(since) >= x.Committed.App.Spec.Probe.RecoveryTimeout()
}

func (x verifying) recordServing(result snapshot.ProbeResult) {
	st := x.Status()
	took := snapshot.ParseSeconds(st.Measured.RTO()) + max(0, result.PassingSince.Sub(st.Timeline.RoutedAt.Time))
	st.Serving, st.Measured.ApplicationRTOSeconds = v1alpha1.ResultServing, snapshot.FormatSeconds(took)
	fact := fmt.Sprintf("the application passed its probe %s s after the outage began", st.Measured.ApplicationRTOSeconds)
	x.Finish(snapshot.StepProbe, st.Datasets[0].Target, "", fact)
	x.Milestone(snapshot.MarkApplicationServing, snapshot.NoteResult, snapshot.Key(x.Committed.App).String(), fact, took)
}

func (x verifying) recordNotServing(fact string) {
	x.Status().Serving = v1alpha1.ResultNotServing
	x.Milestone(snapshot.MarkApplicationNotServing, snapshot.NoteResult, snapshot.Key(x.Committed.App).String(), fact, 0)
}

func (x verifying) recordNotMeasured(why string) {
	if why == "" {
		why = "its probe was removed during the run"
	}
	st, fact := x.Status(), "the application was not measured: "+why
	x.Begin(snapshot.StepProbe, st.Datasets[0].Target, "")
	step := snapshot.FindStep(st, snapshot.StepProbe, "")
	st.Serving, step.State, step.Message, step.FinishedAt = v1alpha1.ResultNotMeasured, v1alpha1.StepSkipped, fact, x.Timestamp()
	x.Note(snapshot.NoteObservation, snapshot.Key(x.Committed.App).String(), fact, 0)
}

// reportServing completes the status of a run that has just ended. starting is what the run has stopped waiting for, or
// nil. Without a probe nothing proves that an application serves, but workloads that are down prove that it does not.
func (x verifying) reportServing(starting *runstate.Blocker) {
	st := x.Status()
	if starting != nil {
		x.Apply(starting)
	}
	switch {
	case st.Serving == v1alpha1.ResultNotServing:
		x.Wait(snapshot.ReasonNotServing, snapshot.FindStep(st, snapshot.StepProbe, "").Message+". See tripodctl apps")
	case st.Serving != v1alpha1.ResultServing && st.Reason == snapshot.ReasonStarting &&
		snapshot.WorkloadsRunning(x.Committed.App, st.Datasets[0].Target) == metav1.ConditionFalse:
		x.recordNotServing(st.Message)
	default:
		return
	}
	if why := automatic.WhyNoReturn(x.Snapshot, x.Committed.App, x.Next.Run); why != "" {
		st.Message += ". " + why
		return
	}
	st.ReturnRun = automatic.ReturnName(x.Snapshot, x.Next.Run)
	decision := fmt.Sprintf("Run %s moves the application back to cluster %s", st.ReturnRun, st.Datasets[0].PreviousPrimary)
	st.Message += ". " + decision
	x.Note(snapshot.NoteDecision, st.ReturnRun, decision+", because spec.failover.whenNotServing is Return", 0)
}

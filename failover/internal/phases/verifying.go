package phases

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// verifying is the last phase of a move.
type verifying struct{ *runstate.Step }

// advance proves with a test write through the driver that the new primary serves, and then waits for the application.
func (x verifying) advance() {
	reportTooLate(x.Step)
	if finishRoleChanges(x.Step); !roleChangesFinished(x.Case) { // the datasets were written in parallel with the journal that is already committed
		return
	}
	all := true
	for _, rd := range x.Status().Datasets {
		d := x.Committed.Dataset(rd.Name)
		if d == nil || d.Status.Epoch > rd.Epoch || x.Succeeded(snapshot.StepVerify, rd.Name) {
			continue // the dataset is verified, or another run has taken it over
		}
		x.Send(snapshot.StepVerify,
			snapshot.Command{Cluster: rd.Target, Dataset: snapshot.Key(d), Verb: snapshot.VerbProbe, Epoch: rd.Epoch, Primary: rd.Target, SyncSet: d.Status.SyncSet})
		result, done := x.Result(snapshot.StepVerify, rd.Name)
		switch {
		case done && result.Outcome == snapshot.Done:
			fact := fmt.Sprintf("the new primary of dataset %s accepted a test write", snapshot.Key(d))
			if result.Proof != "" {
				fact = fmt.Sprintf("the new primary of dataset %s passed its final status check: %s", snapshot.Key(d), result.Proof)
			}
			x.Finish(snapshot.StepVerify, rd.Target, rd.Name, result.Message)
			x.Note(snapshot.NoteResult, rd.Target, fact, 0)
		case done && result.Outcome == snapshot.Refused:
			x.Pause(snapshot.ReasonUnverified, fmt.Sprintf("cluster %s refused the final check that the new primary of dataset %s accepts writes: %s%s",
				rd.Target, snapshot.Key(d), result.Message, x.ResumeHint()))
			return
		default:
			all = false
		}
	}
	if !all {
		return
	}
	starting, over := workloadsStarting(x.Case)
	if starting == nil {
		starting, over = routesUnproven(x.Case)
	}
	if !over && x.Status().Serving == "" {
		x.Apply(starting)
		return
	}
	if !x.awaitProbe() {
		return
	}
	if h := hooks.Next(x.Case, v1alpha1.RunCompleted); h != nil {
		hooks.Run(x.Step, h, snapshot.StepHook+h.Name)
		return
	}
	x.Complete()
	x.reportServing(starting)
	reportTooLate(x.Step)
	x.ReportUnknownNames()
	hooks.ReportFailed(x.Step)
}

// workloadsStarting delays a routed run until a standby application runs at its target. After the timeout
// the blocker is only reported.
func workloadsStarting(c *runstate.Case) (o *runstate.Blocker, over bool) {
	app, st := c.Committed.App, c.Committed.Run.Status
	if len(st.Datasets) == 0 || st.Timeline.RoutedAt == nil {
		return nil, true
	}
	target := st.Datasets[0].Target
	if snapshot.WorkloadsRunning(app, target) == metav1.ConditionTrue {
		return nil, true
	}
	message := fmt.Sprintf("the primary has moved, but the workloads are not available in cluster %s yet. "+
		"For details, see the condition \"Running\" of application %s", target, snapshot.Key(app))
	over = c.Now.Sub(st.Timeline.RoutedAt.Time) >= app.Spec.Probe.RecoveryTimeout()
	return &runstate.Blocker{Action: runstate.Wait, Reason: snapshot.ReasonStarting, Message: message}, over
}

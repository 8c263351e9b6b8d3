package phases

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// verifying is the last phase of a move.
type verifying struct{ *runstate.Step }

// advance proves with a test write through the driver that the new primary serves.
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
	if !over {
		x.Apply(starting)
		return
	}
	if h := hooks.Next(x.Case, v1alpha1.RunCompleted); h != nil {
		hooks.Run(x.Step, h, snapshot.StepHook+h.Name)
		return
	}
	if x.Complete(); starting != nil {
		x.Apply(starting)
	}
	reportTooLate(x.Step)
	x.ReportUnknownNames()
	hooks.ReportFailed(x.Step)
}

// StartTimeout is how long a run waits for those workloads. It paces what depends on the
// application, and proves nothing.
const StartTimeout = 90 * time.Second

// workloadsStarting delays a routed run until a standby application runs at its target. After the timeout
// the blocker is only reported.
func workloadsStarting(c *runstate.Case) (o *runstate.Blocker, over bool) {
	app, st := c.Committed.App, c.Committed.Run.Status
	if app.Spec.Standby == nil || len(st.Datasets) == 0 || st.Timeline.RoutedAt == nil {
		return nil, true
	}
	target, running := st.Datasets[0].Target, meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionRunning)
	if there := app.Status.Standby != nil && app.Status.Standby.Active == target; there && running != nil &&
		(running.Status == metav1.ConditionTrue || running.Reason == "NothingSelected") {
		return nil, true
	}
	message := fmt.Sprintf("the primary has moved, but the workloads are not available in cluster %s yet. "+
		"For details, see the condition \"Running\" of application %s", target, snapshot.Key(app))
	return &runstate.Blocker{Action: runstate.Wait, Reason: snapshot.ReasonStarting, Message: message}, c.Now.Sub(st.Timeline.RoutedAt.Time) >= StartTimeout
}

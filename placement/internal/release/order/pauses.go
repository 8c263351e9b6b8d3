package order

import (
	"cmp"
	"fmt"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// cause explains the order's phase. A cause without a reason is ordinary progress.
type cause struct {
	reason, message string
	// resumable is true for a pause that a resume token ends.
	resumable bool
	// measured is the series whose last measurement is the cause, if any.
	measured *v1alpha1.ReleaseCheckStatus
}

func because(reason, format string, args ...any) *cause {
	return &cause{reason: reason, message: fmt.Sprintf(format, args...)}
}

func working(format string, args ...any) *cause { return because("", format, args...) }

func resumable(reason, format string, args ...any) *cause {
	c := because(reason, format, args...)
	c.resumable = true
	return c
}

func command(o *v1alpha1.ReleaseOrder, verb string, flags ...string) string {
	return "`" + strings.Join(append([]string{"tripodctl release", verb, o.Namespace + "/" + o.Name}, flags...), " ") + "`"
}

// resume ends the committed pause if the user has sent its token.
func (e *evaluation) resume(checks analysis) {
	control := e.order.Spec.Control
	if e.before.ResumeToken == "" || control.ResumeToken != e.before.ResumeToken || e.order.Generation == e.before.ObservedGeneration {
		return
	}
	e.status.ResumeToken = ""
	switch step := stepNamed(e.order, e.before.CurrentStep); e.before.Reason {
	case v1alpha1.ReasonAnalysisNoData:
		checks.waive(series.lacksData, control.User)
	case v1alpha1.ReasonAnalysisFailed:
		checks.waive(series.failed, control.User)
	case v1alpha1.ReasonPausedAfterStage:
		e.setStep(step, v1alpha1.ReleaseSucceeded, fmt.Sprintf("user %q resumed the order", control.User))
	case v1alpha1.ReasonMigrationFailed, v1alpha1.ReasonClusterUnavailable:
		if step.Phase != v1alpha1.ReleaseSucceeded {
			e.setStep(step, v1alpha1.ReleasePending, fmt.Sprintf("user %q requested another attempt", control.User))
		}
	}
}

// outage describes an unavailable cluster that the order must wait for.
func (e *evaluation) outage(step *v1alpha1.ReleaseStep) (found *cause) {
	if isMigration(step) {
		found = migrationOutage(e.apps.named(step.Application), step)
	}
	for _, a := range e.apps {
		for _, c := range a.Clusters {
			found = cmp.Or(found, outageOf(e.order, c))
		}
	}
	return found
}

func outageOf(o *v1alpha1.ReleaseOrder, c Cluster) *cause {
	if c.Unavailable == "" || c.Idle || o.Spec.Control.WhenUnavailable == v1alpha1.UnavailableSkip {
		return nil
	}
	return because(v1alpha1.ReasonClusterUnavailable, "cluster %s %s. The order resumes when the cluster is available, or with %s",
		c.Name, c.Unavailable, command(o, "resume", "--skip-unavailable"))
}

// freeze does not hold an order whose steps are all complete.
func (e *evaluation) freeze(step *v1alpha1.ReleaseStep) *cause {
	if step == nil || e.in.Frozen == "" || e.order.Spec.Override == v1alpha1.OverrideBreakGlass {
		return nil
	}
	return because(v1alpha1.ReasonReleaseFrozen, "the order starts no further step, because %s", e.in.Frozen)
}

func userPause(o *v1alpha1.ReleaseOrder) *cause {
	if o.Spec.Control.State != v1alpha1.ControlPaused {
		return nil
	}
	return because(v1alpha1.ReasonPausedByUser, "user %q paused the order. To continue, run %s", o.Spec.Control.User, command(o, "resume"))
}

func stagePause(o *v1alpha1.ReleaseOrder, step *v1alpha1.ReleaseStep) *cause {
	return resumable(v1alpha1.ReasonPausedAfterStage, "stage %s has succeeded. To continue, run %s", step.Stage, command(o, "resume"))
}

// withoutRollback turns a failure after a point of no return into a pause. It accepts nil.
func withoutRollback(o *v1alpha1.ReleaseOrder, failure *cause) *cause {
	if failure == nil {
		return nil
	}
	pause := *failure
	pause.message += fmt.Sprintf(". The order cannot roll back, because step %s is a point of no return. Fix the cause, or run %s",
		o.Status.PointOfNoReturn, command(o, "abort"))
	if pause.resumable = pause.reason == v1alpha1.ReasonAnalysisFailed; pause.resumable {
		pause.message += " or " + command(o, "resume", "--waive-checks")
	}
	return &pause
}

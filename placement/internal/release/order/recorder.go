package order

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

const maxMessageBytes = 1024

// recorder changes the phases of an order and of its steps, and collects the report entries for these changes.
type recorder struct {
	order  *v1alpha1.ReleaseOrder
	status *v1alpha1.ReleaseOrderStatus
	// before is a shallow copy of the committed status.
	before  v1alpha1.ReleaseOrderStatus
	now     time.Time
	outcome Outcome
}

func newRecorder(o *v1alpha1.ReleaseOrder, now time.Time) recorder {
	r := recorder{order: o, status: &o.Status, before: o.Status, now: now}
	// The entry that starts the report contains the whole spec, including earlier changes of spec.control.
	if c := o.Spec.Control; o.Status.StartedAt != nil && o.Generation != o.Status.ObservedGeneration {
		r.record(releaseorder.EntryControl, c.User, "User %q set state to %s, whenUnavailable to %s and resumeToken to %q, with the comment %q.",
			c.User, cmp.Or(c.State, v1alpha1.ControlRunning), cmp.Or(c.WhenUnavailable, v1alpha1.UnavailableWait), c.ResumeToken, c.Comment)
	}
	return r
}

func (r *recorder) timestamp() *metav1.MicroTime {
	return new(metav1.NewMicroTime(r.now.Truncate(time.Microsecond)))
}

func (r *recorder) requeueAfter(wait time.Duration) {
	r.outcome.RequeueAfter = min(cmp.Or(r.outcome.RequeueAfter, wait), wait)
}

func (r *recorder) record(kind releaseorder.EntryKind, subject, format string, args ...any) {
	r.outcome.Entries = append(r.outcome.Entries, releaseorder.Entry{Kind: kind, Subject: subject, Text: fmt.Sprintf(format, args...)})
}

func (r *recorder) recordMeasurement(s *v1alpha1.ReleaseCheckStatus) {
	text := fmt.Sprintf("The result for step %s was %s", s.Step, s.Last.Result)
	if s.Last.Value != "" {
		text += ". The value was " + s.Last.Value
	}
	if s.Last.StableValue != "" {
		text += ". The value of the stable pods was " + s.Last.StableValue
	}
	r.record(releaseorder.EntryMeasurement, s.Name+"/"+s.Application+"/"+s.Cluster, "%s%s.", text, detail(s.Last.Message))
}

func (r *recorder) setStep(step *v1alpha1.ReleaseStep, phase v1alpha1.ReleasePhase, text string) {
	if step.Phase == v1alpha1.ReleaseProgressing {
		step.FinishedAt = r.timestamp()
	}
	step.Phase = phase
	r.record(releaseorder.EntryStep, step.Name, "%s%s.", phase, detail(text))
}

// show sets the phase Paused or Progressing.
func (r *recorder) show(why *cause) {
	if why.reason != "" {
		r.setPhase(v1alpha1.ReleasePaused, why)
	} else {
		r.setPhase(v1alpha1.ReleaseProgressing, why)
	}
}

func (r *recorder) setPhase(phase v1alpha1.ReleasePhase, why *cause) {
	s := r.status
	s.Phase, s.Reason, s.Message = phase, why.reason, truncate(why.message)
	if why.measured != nil && s.Reason != r.before.Reason {
		r.recordMeasurement(why.measured)
	}
	switch {
	case !why.resumable:
		s.ResumeToken = ""
	case s.ResumeToken == "" || s.Reason != r.before.Reason || s.CurrentStep != r.before.CurrentStep:
		s.ResumeToken = fmt.Sprint("resume-", s.Evidence.Records)
		if s.ResumeToken == r.order.Spec.Control.ResumeToken { // A token that was set in advance must never match.
			s.ResumeToken += "-1"
		}
	}
}

// close completes the status. A pending order has no report, so that it can still be deleted.
func (r *recorder) close() Outcome {
	s := r.status
	s.ObservedGeneration = r.order.Generation
	r.setConditions()
	if s.Phase == v1alpha1.ReleasePending {
		return Outcome{}
	}
	if s.StartedAt == nil {
		s.StartedAt, s.Digest = r.timestamp(), releaseorder.Digest(r.order)
		spec, _ := json.Marshal(r.order.Spec) // it was read from JSON
		r.record(releaseorder.EntryOrder, s.Digest, "%s", spec)
	}
	if s.Finished() {
		s.FinishedAt, s.CurrentStep = r.timestamp(), ""
	}
	if s.Phase != r.before.Phase || s.Reason != r.before.Reason {
		r.record(releaseorder.EntryPhase, string(s.Phase), "%s%s.", cmp.Or(s.Reason, string(s.Phase)), detail(s.Message))
	}
	return r.outcome
}

func (r *recorder) setConditions() {
	s := r.status
	set := func(kind string, status metav1.ConditionStatus) {
		meta.SetStatusCondition(&s.Conditions, metav1.Condition{
			Type: kind, Status: status, Reason: cmp.Or(s.Reason, string(s.Phase)), Message: s.Message,
			ObservedGeneration: r.order.Generation, LastTransitionTime: metav1.NewTime(r.now.Truncate(time.Second)),
		})
	}
	switch {
	case s.Phase == v1alpha1.ReleaseSucceeded:
		set(v1alpha1.ConditionReleased, metav1.ConditionTrue)
	case s.Finished():
		set(v1alpha1.ConditionReleased, metav1.ConditionFalse)
		set(v1alpha1.ConditionStalled, metav1.ConditionTrue)
	default:
		set(v1alpha1.ConditionReleased, metav1.ConditionFalse)
		set(v1alpha1.ConditionReconciling, metav1.ConditionTrue)
		return
	}
	meta.RemoveStatusCondition(&s.Conditions, v1alpha1.ConditionReconciling)
}

func truncate(message string) string {
	return strings.ToValidUTF8(message[:min(len(message), maxMessageBytes)], "")
}

// detail formats a message as a sentence that follows another one. It returns an empty string for an empty message.
func detail(message string) string {
	letters := []rune(strings.TrimSuffix(message, "."))
	if len(letters) == 0 {
		return ""
	}
	return ". " + strings.ToUpper(string(letters[:1])) + string(letters[1:])
}

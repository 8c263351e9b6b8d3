package isolation

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
)

const (
	recheckInterval = 2 * time.Second
	// decisionLifetime is how long a decision may be carried out. Afterwards its safety checks are outdated.
	decisionLifetime = 30 * time.Second
	// stableTime is how long a fault must be absent before a withheld isolation ends, or an unreachable node is uncordoned.
	stableTime = time.Minute
)

// progress is the volatile state of an unfinished record.
type progress struct {
	checkedAt, faultyAt, captureStartedAt time.Time
	captured                              atomic.Bool
}

func (i *isolator) progressOf(r *record.Record) *progress {
	if i.progress[r.ID] == nil {
		i.progress[r.ID] = &progress{faultyAt: time.Now()}
	}
	return i.progress[r.ID]
}

// advance takes a record's next step. A decision is stored before it is carried out, and every step can be repeated.
func (i *isolator) advance(ctx context.Context, r *record.Record, groups []*group) (err error) {
	if r.Status.EndedAt != nil {
		delete(i.progress, r.ID)
		return nil
	}
	p, before := i.progressOf(r), r.Status
	switch {
	case r.Status.Phase == "":
		i.decideRequest(r, groups)
	case r.Status.Phase == v1alpha1.IsolationWithheld:
		if time.Since(p.faultyAt) > stableTime {
			record.Finish(&r.Status, v1alpha1.IsolationEnded, record.ReasonNoLongerWithheld, "this warning no longer applies: "+r.Status.Message)
		}
	case time.Since(p.checkedAt) < recheckInterval || !i.Active():
	case r.Spec.Kind == v1alpha1.IsolatePod:
		p.checkedAt, err = time.Now(), i.advancePod(ctx, r)
	default:
		p.checkedAt, err = time.Now(), i.advanceNode(ctx, r)
	}
	if err != nil {
		r.Status.Message = fmt.Sprintf("%.1024v", err)
	}
	if r.Status == before {
		return err
	}
	if saveErr := i.save(ctx, r); saveErr != nil {
		return errors.Join(err, saveErr)
	}
	if r.Status.Phase != before.Phase && r.Status.Phase != v1alpha1.IsolationIsolating && r.TargetUID != "" {
		i.emit(ctx, r)
	}
	return err
}

// abandon finishes a record whose target has no isolation label, unless the label is still to be set.
func abandon(r *record.Record) bool {
	switch {
	case r.Status.Phase == v1alpha1.IsolationIsolated || r.Spec.State == v1alpha1.IsolationReleased:
		record.Finish(&r.Status, v1alpha1.IsolationEnded, reasonReleased, "the label "+record.LabelIsolated+" was removed, or the isolation was released")
	case time.Since(r.DecidedAt) > decisionLifetime:
		record.Finish(&r.Status, v1alpha1.IsolationRefused, reasonFailed,
			fmt.Sprintf("the agent could not isolate %s within %v. Check that it has the permission set isolation. %s", r.Spec.Name, decisionLifetime, r.Status.Message))
	}
	return r.Status.EndedAt != nil
}

// emit logs a record's phase, and records it as an Event of the pod or node.
func (i *isolator) emit(ctx context.Context, r *record.Record) {
	target := corev1.ObjectReference{APIVersion: "v1", Kind: string(r.Spec.Kind), Name: r.Spec.Name, UID: r.TargetUID}
	event := &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, GenerateName: "tripod-isolation-"}, InvolvedObject: target,
		Type: corev1.EventTypeWarning, Reason: "Isolation" + string(r.Status.Phase), Message: r.Status.Message + ". Cause: " + r.Spec.Cause,
		Source: corev1.EventSource{Component: "tripod-agent"}, Count: 1, FirstTimestamp: metav1.Now(), LastTimestamp: metav1.Now(),
	}
	if r.Spec.Kind == v1alpha1.IsolatePod {
		event.Namespace, event.InvolvedObject.Namespace = r.Namespace, r.Namespace
	}
	switch r.Status.Phase {
	case v1alpha1.IsolationIsolated:
		event.Reason = string(v1alpha1.IsolationIsolated)
	case v1alpha1.IsolationEnded:
		event.Type = corev1.EventTypeNormal
	}
	log := i.Log.With("kind", r.Spec.Kind, "namespace", r.Namespace, "name", r.Spec.Name)
	log.Info("an isolation changed its phase", "phase", r.Status.Phase, "reason", r.Status.Reason, "cause", r.Spec.Cause)
	if _, err := i.client.CoreV1().Events(event.Namespace).Create(ctx, event, metav1.CreateOptions{}); err != nil {
		log.Warn("cannot record the Event of an isolation", "error", err)
	}
}

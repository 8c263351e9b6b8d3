package controller

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// objectivesOf is zero for an application without objectives, and for nil.
func objectivesOf(app *v1alpha1.Application) metav1.Condition {
	if app != nil {
		if c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionObjectivesMet); c != nil {
			return *c
		}
	}
	return metav1.Condition{}
}

func (r *readiness) measureObjectives(app *v1alpha1.Application) {
	switch objectivesOf(app).Status {
	case metav1.ConditionTrue:
		r.metrics.objectives.WithLabelValues(app.Namespace, app.Name).Set(1)
	case metav1.ConditionFalse:
		r.metrics.objectives.WithLabelValues(app.Namespace, app.Name).Set(0)
	default:
		r.metrics.objectives.DeleteLabelValues(app.Namespace, app.Name)
	}
}

// announceMissed records an Event for each objective that an application newly misses.
func (r *readiness) announceMissed(ctx context.Context, name types.NamespacedName, was, is *v1alpha1.Application) {
	if c := objectivesOf(is); c.Status == metav1.ConditionFalse && c.Message != objectivesOf(was).Message {
		r.announce(ctx, "Application", name, corev1.EventTypeWarning, c.Reason, c.Message)
	}
}

// availabilityOf differs from the condition Available in that the short pause of a planned move counts as available.
func availabilityOf(app *v1alpha1.Application) metav1.ConditionStatus {
	switch health := app.CurrentHealth(); {
	case health.State == v1alpha1.HealthUnavailable:
		return metav1.ConditionFalse
	case len(health.Problems) > 0 && meta.IsStatusConditionPresentAndEqual(app.Status.Conditions, v1alpha1.ConditionAvailable, metav1.ConditionUnknown):
		return metav1.ConditionUnknown
	}
	return metav1.ConditionTrue
}

// announceHealth records an Event when an application's availability changes, or when it misses a drill.
func (r *readiness) announceHealth(ctx context.Context, name types.NamespacedName, was, is *v1alpha1.Application) {
	if was == nil {
		return
	}
	switch before, now := was.CurrentHealth(), is.CurrentHealth(); availabilityOf(is) {
	case availabilityOf(was):
	case metav1.ConditionFalse:
		r.announce(ctx, "Application", name, corev1.EventTypeWarning, "Unavailable", now.Problems[0].Message)
	case metav1.ConditionUnknown:
		r.announce(ctx, "Application", name, corev1.EventTypeWarning, "AvailabilityUnknown", now.Problems[0].Message)
	default:
		r.announce(ctx, "Application", name, corev1.EventTypeNormal, "Available",
			"the application's health changed from "+string(before.State)+" to "+string(now.State))
	}
	const drills = v1alpha1.ConditionDrillOnSchedule
	if meta.IsStatusConditionFalse(is.Status.Conditions, drills) && !meta.IsStatusConditionFalse(was.Status.Conditions, drills) {
		c := meta.FindStatusCondition(is.Status.Conditions, drills)
		r.announce(ctx, "Application", name, corev1.EventTypeWarning, c.Reason, c.Message)
	}
}

package readiness

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const reasonProbePartlyFailed = "ProbePartlyFailed"

// assessReachable writes the condition Reachable. A new leader keeps the condition of its
// predecessor until it has a result of its own.
func assessReachable(s *snapshot.Snapshot, app *v1alpha1.Application) {
	if app.Spec.Probe == nil {
		meta.RemoveStatusCondition(&app.Status.Conditions, v1alpha1.ConditionReachable)
		return
	}
	result, known := s.Probes[snapshot.Key(app)]
	c := metav1.Condition{Type: v1alpha1.ConditionReachable, Status: metav1.ConditionTrue, ObservedGeneration: app.Generation,
		LastTransitionTime: metav1.NewTime(s.Now)}
	failures := fmt.Sprintf("the hub's %s health probe of the application fails: %s", app.Spec.Probe.Protocol, strings.Join(result.Failures, "; "))
	switch {
	case !known && meta.FindStatusCondition(app.Status.Conditions, c.Type) != nil:
		return
	case !known:
		c.Status, c.Reason, c.Message = metav1.ConditionUnknown, "NotProbed", "the application's probe (spec.probe) has no result yet"
	case result.Skipped != "":
		c.Status, c.Reason, c.Message = metav1.ConditionUnknown, "NotProbed", result.Skipped
	case result.Succeeded == 0:
		c.Status, c.Reason, c.Message = metav1.ConditionFalse, "ProbeFailed", failures
	case len(result.Failures) > 0:
		c.Reason, c.Message = reasonProbePartlyFailed, failures
	default:
		c.Reason, c.Message = "ProbeSucceeded", fmt.Sprintf("every address of GlobalService %s passes the application's health probe", app.Spec.Probe.Service)
	}
	meta.SetStatusCondition(&app.Status.Conditions, c)
}

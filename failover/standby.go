package failover

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ReasonStarting says that the workloads of a standby application are not available at the run's target yet.
const ReasonStarting = "WorkloadsStarting"

// startLimit is how long a run waits for those workloads. It paces what depends on the
// application, and proves nothing.
const startLimit = 90 * time.Second

// standbyChecks are what the keeper of a standby application has found in each target. A target
// that lacks something is not ready; a warning decides nothing.
func standbyChecks(app *v1alpha1.Application) (deciding, advisory []v1alpha1.PreflightCheck) {
	if app.Spec.Standby == nil || app.Status.Standby == nil {
		return nil, nil
	}
	for _, cluster := range app.Status.Standby.Clusters {
		for _, c := range cluster.Checks {
			if c.Result == v1alpha1.PreflightFailed {
				deciding = append(deciding, c)
			} else {
				advisory = append(advisory, c)
			}
		}
	}
	return deciding, advisory
}

// standbyLacks says why a planned move would stop an application that the target cannot start,
// or is empty. A failover does not ask: its source has stopped anyway.
func standbyLacks(app *v1alpha1.Application, target string) string {
	lacking, _ := standbyChecks(app)
	for _, c := range lacking {
		if c.Target == target {
			return "could not run the application (" + c.Message + ")"
		}
	}
	return ""
}

// starting holds a run whose names are routed until a standby application runs at its target. After
// startLimit the obstacle is only something to tell.
func (c lookout) starting() (o *obstacle, over bool) {
	app, st := c.was.App, c.was.Run.Status
	if app.Spec.Standby == nil || len(st.Datasets) == 0 || st.Timeline.RoutedAt == nil {
		return nil, true
	}
	target, running := st.Datasets[0].Target, meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionRunning)
	if there := app.Status.Standby != nil && app.Status.Standby.Active == target; there && running != nil &&
		(running.Status == metav1.ConditionTrue || running.Reason == "NothingSelected") {
		return nil, true
	}
	message := fmt.Sprintf("the workloads are not available in %s yet: see the condition Running of application %s", target, key(app))
	return &obstacle{waits, ReasonStarting, message}, c.Now.Sub(st.Timeline.RoutedAt.Time) >= startLimit
}

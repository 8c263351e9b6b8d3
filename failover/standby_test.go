package failover

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// standsBy writes what the keeper of a standby application does.
func (w *world) standsBy(active string, running metav1.ConditionStatus, checks ...v1alpha1.PreflightCheck) {
	app := w.app().DeepCopy()
	app.Spec.Standby = &v1alpha1.Standby{}
	app.Status.Standby = &v1alpha1.StandbyStatus{Active: active, Clusters: []v1alpha1.StandbyClusterStatus{{Name: "north-2", Checks: checks}}}
	meta.SetStatusCondition(&app.Status.Conditions, metav1.Condition{Type: v1alpha1.ConditionRunning, Status: running, Reason: "Told"})
	w.stamp(app)
	replace(w.s.Applications, app)
}

func TestASwitchoverWaitsForATargetThatCouldRunTheApplicationAndThenForItsWorkloads(t *testing.T) {
	w := placed(t)
	lacking := v1alpha1.PreflightCheck{Check: "StandbyClasses", Target: "north-2", Result: v1alpha1.PreflightFailed, Message: "no class fast"}
	w.standsBy("north-1", metav1.ConditionTrue, lacking)
	w.beats(2)
	if c := condition(w.app(), v1alpha1.ConditionReady); c.Status != metav1.ConditionFalse || !strings.Contains(c.Message, lacking.Message) {
		t.Errorf("ready is %s: %s", c.Status, c.Message)
	}
	w.plan("north-2", 0)
	if w.beats(5); w.db().Status.Epoch != 1 || !strings.Contains(w.planned().Status.Message, lacking.Message) {
		t.Fatalf("the run does not wait for its target: %+v", w.planned().Status)
	}
	lacking.Result = v1alpha1.PreflightWarning
	w.standsBy("north-1", metav1.ConditionTrue, lacking)
	w.at(v1alpha1.DatasetSteady, 2)
	if w.beats(5); w.planned().Status.Reason != ReasonStarting || Finished(w.planned().Status.Phase) {
		t.Fatalf("the run believes what was said of the source: %+v", w.planned().Status)
	}
	w.standsBy("north-2", metav1.ConditionTrue)
	if w.beats(2); w.planned().Status.Phase != v1alpha1.RunCompleted || w.planned().Status.Reason != "" {
		t.Errorf("the run is %+v", w.planned().Status)
	}
}

func TestARunEndsAndSaysSoWhenWorkloadsDoNotStart(t *testing.T) {
	w := placed(t)
	w.standsBy("north-2", metav1.ConditionFalse)
	w.plan("north-2", 0)
	w.at(v1alpha1.DatasetSteady, 2)
	w.beats(5)
	w.s.Now = w.s.Now.Add(v1alpha1.DefaultRecoveryTimeout)
	if w.beats(2); w.planned().Status.Phase != v1alpha1.RunCompleted || w.planned().Status.Reason != ReasonStarting ||
		w.planned().Status.Serving != v1alpha1.ResultNotServing {
		t.Errorf("the run is %+v", w.planned().Status)
	}
}

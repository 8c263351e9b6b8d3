package forecast

import (
	"fmt"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestPartsTakeWhatTheyTookWithoutPeople(t *testing.T) {
	at := func(second int64) *metav1.MicroTime { return &metav1.MicroTime{Time: time.Unix(second, 0)} }
	run := func(name, app string, action v1alpha1.Action, begin, end int64) v1alpha1.RecoveryRun {
		return v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec:   v1alpha1.RecoveryRunSpec{Plan: "city", Action: action, Application: v1alpha1.ApplicationReference{Namespace: "pay", Name: app}},
			Status: v1alpha1.RecoveryRunStatus{Phase: v1alpha1.RunCompleted, Timeline: v1alpha1.RunTimeline{DetectedAt: at(begin), FinishedAt: at(end)}}}
	}
	whole, paused, aborted := run("all", "", "Failover", 0, 110), run("paused", "a", "Drill", 0, 900), run("aborted", "a", "Drill", 0, 900)
	paused.Status.Timeline.PausedAt, aborted.Status.Phase, whole.Status.Timeline.ApprovedAt = at(1), v1alpha1.RunAborted, at(100)
	whole.Status.Waves, whole.Status.Applications = []v1alpha1.RunWave{{Name: "data"}}, []v1alpha1.RunApplication{{Run: "a"}, {Run: "b"}}
	whole.Status.Steps = []v1alpha1.RunStep{{Name: "hook.tell.data", State: v1alpha1.StepSucceeded, Attempt: 1, StartedAt: *at(100), FinishedAt: at(101)}}
	plan := &v1alpha1.RecoveryPlan{ObjectMeta: metav1.ObjectMeta{Name: "city"},
		Spec: v1alpha1.RecoveryPlanSpec{Waves: []v1alpha1.PlanWave{{Name: "data"}}, Hooks: []v1alpha1.PlanHook{{Name: "tell"}, {Name: "new"}}}}
	apps := []v1alpha1.Application{{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "a"}, Spec: v1alpha1.ApplicationSpec{Datasets: []string{"a"}}}}
	got := Of(plan, apps, []v1alpha1.RecoveryRun{whole, paused, aborted, run("a", "a", "Failover", 101, 104), run("b", "b", "Failover", 103, 108),
		run("1", "a", "Drill", 0, 20), run("2", "a", "Drill", 0, 50), run("3", "a", "Drill", 0, 10)})
	const want = "[{plan Failover 1 10s 10s} {wave data Failover 1 7s 7s} {application pay/a Drill 3 20s 50s} " +
		"{application pay/a Failover 1 3s 3s} {hook tell Failover 1 1s 1s} {hook new  0 0s 0s}]"
	if fmt.Sprint(got) != want {
		t.Errorf("got %v\nwant %s", got, want)
	}
}

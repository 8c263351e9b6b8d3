package restorecheck

import (
	"fmt"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
)

func TestStoresTakeTurnsAndARequestChecksAll(t *testing.T) {
	policy := &v1alpha1.BackupPolicy{Spec: v1alpha1.BackupPolicySpec{Continuous: &v1alpha1.ContinuousArchiving{}}}
	for store, intervals := range map[string]int{"a": 1, "b": 1, "empty": 0} {
		policy.Status.Archives = append(policy.Status.Archives, v1alpha1.Archive{Dataset: "db", Store: store, Intervals: make([]v1alpha1.ArchiveInterval, intervals)})
	}
	start, request := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC), ""
	var days []int
	previous := ""
	for hour := range 24 * 30 {
		now := start.Add(time.Duration(hour) * time.Hour)
		if hour == 48 {
			request = "1"
			policy.Annotations = map[string]string{v1alpha1.AnnotationCheckRequest: request}
		}
		if due, _ := dueArchives(policy, now); len(due) > 0 {
			if due[0].Store == previous || due[0].Store == "empty" {
				t.Fatalf("hour %d checks %s after %s", hour, due[0].Store, previous)
			}
			previous, days = due[0].Store, append(days, now.Day())
			policy.Status.RestoreChecks = append(policy.Status.RestoreChecks, v1alpha1.RestoreCheck{Name: fmt.Sprint(hour), Dataset: "db", Store: previous,
				Phase: v1alpha1.RestoreCheckPassed, Request: request, StartedAt: metav1.NewTime(now)})
			prune(&policy.Status)
		}
	}
	if got := fmt.Sprint(days[:8]); got != "[1 1 2 3 3 3 4 5]" || len(policy.Status.RestoreChecks) != historyLength {
		t.Errorf("checks ran on the days %v, and %d are kept", days, len(policy.Status.RestoreChecks))
	}
}

func TestRandomTargetsCoverTheWindowAndNoGap(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	intervals := []archive.Interval{{From: at(0), To: at(20)}, {From: at(50), To: at(80)}}
	for fraction, want := range map[float64]int64{0: 10, 0.25: 20, 0.5: 60, 0.999: 79} {
		if got := randomTarget(intervals, at(10), fraction); got.Unix() != want {
			t.Errorf("%v: %d, want %d", fraction, got.Unix(), want)
		}
	}
	if got := randomTarget(intervals, at(100), 0.5); got.Unix() != 80 {
		t.Errorf("an archive that has ended before the window: %d", got.Unix())
	}
}

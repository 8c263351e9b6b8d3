package ordercontroller

import (
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestDecisionsAreWrittenImmediately(t *testing.T) {
	type status = v1alpha1.ReleaseOrderStatus
	committed := &v1alpha1.ReleaseOrder{Status: status{
		Phase: v1alpha1.ReleaseProgressing, Applications: []v1alpha1.ReleaseApplicationStatus{{Clusters: []v1alpha1.ReleaseClusterStatus{{}}}},
	}}
	for name, test := range map[string]struct {
		change func(*status)
		want   time.Duration
	}{
		"message":      {func(s *status) { s.Message = "changed" }, progressInterval},
		"pod count":    {func(s *status) { s.Applications[0].Clusters[0].UpdatedPods++ }, progressInterval},
		"assignment":   {func(s *status) { s.Applications[0].Clusters[0].Revision++ }, 0},
		"report entry": {func(s *status) { s.Evidence.Records++ }, 0},
		"phase":        {func(s *status) { s.Phase = v1alpha1.ReleasePaused }, 0},
	} {
		next := committed.DeepCopy()
		test.change(&next.Status)
		if got := writeInterval(committed, next); got != test.want {
			t.Errorf("a changed %s waits %s, want %s", name, got, test.want)
		}
	}
}

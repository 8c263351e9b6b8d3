package targetchecks

import (
	"math/rand/v2"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

func TestInspectionFailsUnlessEveryResultIsKnownAndCurrent(t *testing.T) {
	random, expiry := rand.New(rand.NewPCG(1, 1)), time.Unix(1e9, 0)
	states := []v1alpha1.InspectionState{v1alpha1.InspectionPassed, v1alpha1.InspectionWarning, v1alpha1.InspectionUnknown, v1alpha1.InspectionFailed, ""}
	datasets := []*v1alpha1.Dataset{{Spec: v1alpha1.DatasetSpec{Members: []v1alpha1.DatasetMember{{Cluster: "a"}}}}}
	for range 2000 {
		app := &v1alpha1.Application{Spec: v1alpha1.ApplicationSpec{Inspection: &v1alpha1.ApplicationInspection{}}}
		status := &v1alpha1.InspectionStatus{SpecDigest: matrix.Digest(app.Spec.Inspection), ExpiresAt: metav1.NewTime(expiry),
			Results: []matrix.Result{{Cluster: "b", State: states[random.IntN(len(states))]}}}
		app.Status.Inspection = status
		now, count := expiry.Add(time.Duration(1-random.IntN(4))), random.IntN(3)
		wantFailed := now.After(expiry) || count == 0
		for range count {
			i := random.IntN(len(states))
			status.Results, wantFailed = append(status.Results, matrix.Result{Cluster: "a", State: states[i]}), wantFailed || i > 1
		}
		if random.IntN(4) == 0 {
			app.Spec.Inspection.ServiceAccountName, wantFailed = "edited", true
		}
		if got := Inspection(app, datasets, now)[0]; got.Target != "a" || (got.Result == v1alpha1.PreflightFailed) != wantFailed {
			t.Fatalf("got %+v at %v for %+v", got, now, status)
		}
	}
}

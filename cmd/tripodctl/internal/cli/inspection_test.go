package cli

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

func TestInspectionPrintsAMatrix(t *testing.T) {
	h := newLedgerHub(t, v1alpha1.RunCompleted)
	app := &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "shop"}}
	app.Spec.Inspection = &v1alpha1.ApplicationInspection{}
	app.Status.Inspection = &v1alpha1.InspectionStatus{
		SpecDigest: matrix.Digest(app.Spec.Inspection), ExpiresAt: metav1.NewTime(time.Now().Add(time.Hour)), Results: []matrix.Result{
			{Cluster: "b", Probe: v1alpha1.InspectDNS, State: v1alpha1.InspectionFailed, Message: "timeout"},
			{Cluster: "a", Probe: v1alpha1.InspectDNS, State: v1alpha1.InspectionPassed, LatencyMicros: 1500},
		}}
	if err := h.Create(t.Context(), app); err != nil {
		t.Fatal(err)
	}
	out := strings.Join(strings.Fields(rootOutput(t, h, "inspection", "pay/shop")), " ")
	if out != "PROBE a b DNS Passed, 1.5ms Failed DNS in b: timeout not ready" {
		t.Error(out)
	}
}

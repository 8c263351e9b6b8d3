package targetchecks

import (
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

// Inspection returns one check for each cluster of an application with spec.inspection. A missing or expired result
// fails the check. No failover decision may depend on these checks, because probes also fail during a disaster.
func Inspection(app *v1alpha1.Application, datasets []*v1alpha1.Dataset, now time.Time) (checks []v1alpha1.PreflightCheck) {
	if app.Spec.Inspection == nil {
		return nil
	}
	results := matrix.OfApplication(app, now)
	clusters := matrix.Clusters(results)
	for _, d := range datasets {
		for _, member := range d.Spec.Members {
			clusters = append(clusters, member.Cluster)
		}
	}
	if len(clusters) == 0 {
		clusters = []string{"all clusters"}
	}
	slices.Sort(clusters)
	for _, cluster := range slices.Compact(clusters) {
		check := NewCheck("Inspection", cluster)
		if worst := matrix.Summarize(results, cluster); matrix.Fails(worst) {
			Fail(&check, worst.Message)
		} else if worst.State == v1alpha1.InspectionWarning {
			check.Result, check.Message = v1alpha1.PreflightWarning, worst.Message
		}
		checks = append(checks, check)
	}
	return checks
}

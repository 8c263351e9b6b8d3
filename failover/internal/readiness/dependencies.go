package readiness

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const checkDependency = "Dependency"

// dependencyChecks returns a check for each observed dependency, and for each gap in the observation. They only warn,
// because telemetry cannot show whether an application works without a callee.
func dependencyChecks(s *snapshot.Snapshot, app *v1alpha1.Application) (checks []v1alpha1.PreflightCheck) {
	observed := app.Status.Dependencies
	if observed == nil {
		return nil
	}
	for _, call := range observed.Calls {
		c := targetchecks.NewCheck(checkDependency, call.Name)
		if c.Message = whyRisky(s, app, call); c.Message != "" {
			c.Result = v1alpha1.PreflightWarning
		}
		checks = append(checks, c)
	}
	if len(observed.Unknown) > 0 {
		checks = append(checks, v1alpha1.PreflightCheck{Check: checkDependency, Target: "unknown", Result: v1alpha1.PreflightWarning,
			Message: strings.Join(observed.Unknown, "; ")})
	}
	return checks
}

func whyRisky(s *snapshot.Snapshot, app *v1alpha1.Application, call v1alpha1.ObservedCall) string {
	switch call.Kind {
	case v1alpha1.CalleeExternal:
		if !inspects(app, call.Name) {
			return "the application calls this external service, but nothing checks that its other clusters can reach it. Add it to spec.inspection.dependencies"
		}
	case v1alpha1.CalleeUnmanaged:
		if len(call.Centers) == 1 {
			return fmt.Sprintf("the application calls this Service or workload, which exists only in center %s. Deploy it to a second center", call.Centers[0])
		}
	case v1alpha1.CalleeApplication:
		namespace, name, _ := strings.Cut(call.Name, "/")
		if callee := s.FindApplication(types.NamespacedName{Namespace: namespace, Name: name}); callee != nil {
			return whyCalleeIsRisky(s, app, callee)
		}
	}
	return ""
}

func inspects(app *v1alpha1.Application, host string) bool {
	return app.Spec.Inspection != nil && slices.ContainsFunc(app.Spec.Inspection.Dependencies, func(d v1alpha1.ExternalDependency) bool {
		return d.Host() == host
	})
}

func whyCalleeIsRisky(s *snapshot.Snapshot, caller, callee *v1alpha1.Application) string {
	confined := slices.ContainsFunc(s.DatasetsOf(callee), func(d *v1alpha1.Dataset) bool {
		var clusters []string
		for _, m := range d.Spec.Members {
			clusters = append(clusters, m.Cluster)
		}
		return inOneCenter(s, clusters)
	})
	if confined || singleCenter(s, callee, s.ServicesOf(callee)) != "" {
		return "the application calls this Application, which exists in only one center. Extend it to a second center"
	}
	if len(callee.DatasetNames()) == 0 { // It has nothing to recover.
		return ""
	}
	if ours, theirs := caller.Spec.Objectives.RTOSeconds, callee.Spec.Objectives.RTOSeconds; ours > 0 && theirs > ours {
		return fmt.Sprintf("the application has an RTO of %d s, but calls this Application, which may take %d s to recover. Align their spec.objectives",
			ours, theirs)
	}
	declared := slices.ContainsFunc(caller.Spec.DependsOn, func(r v1alpha1.ApplicationReference) bool {
		return snapshot.ApplicationKey(r) == snapshot.Key(callee)
	})
	for _, plan := range s.Plans {
		if declared || !plan.Spec.Applications.Selects(caller) || !plan.Spec.Applications.Selects(callee) {
			continue
		}
		if runbook, refusal := snapshot.ParsePlan(plan); refusal == nil && runbook.WaveOf(callee) > runbook.WaveOf(caller) {
			return fmt.Sprintf("the application calls this Application, which plan %s recovers in a later wave. Add it to spec.dependsOn, or change the waves",
				plan.Name)
		}
	}
	return ""
}

package targetchecks

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Routes checks that each cluster can apply the Services and gateway routes of an application. The agents verify
// the gateways, listeners, certificates and backends. A route that is merely on its way does not fail the check.
func Routes(services []*v1alpha1.GlobalService) (checks []v1alpha1.PreflightCheck) {
	for _, g := range services {
		for _, cluster := range g.RoutedClusters() {
			i := slices.IndexFunc(checks, func(c v1alpha1.PreflightCheck) bool { return c.Target == cluster })
			if i < 0 {
				i, checks = len(checks), append(checks, NewCheck("Routes", cluster))
			}
			switch report := g.RouteIn(cluster); report.State {
			case "":
				Fail(&checks[i], fmt.Sprintf(
					"this cluster's agent has not reported whether it can route traffic for GlobalService %s. Check that the agent is connected and up to date", g.Name))
			case v1alpha1.RouteFailed:
				Fail(&checks[i], fmt.Sprintf("GlobalService %s cannot be routed in this cluster: %s", g.Name, report.Message))
			}
		}
	}
	return checks
}

package guardclient

import (
	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Checks returns the preflight checks that the guard has run.
func Checks(status *agentv1.GuardStatus) (checks []driver.Check) {
	for _, c := range status.GetChecks() {
		checks = append(checks, driver.Check{Name: c.GetName(), Problem: c.GetProblem(), Advisory: c.GetAdvisory()})
	}
	return checks
}

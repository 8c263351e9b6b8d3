package semisync

import (
	"testing"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAReplicaStreamsOnlyAfterItsCrashCheck(t *testing.T) {
	for name, c := range map[string]struct {
		check  *agentv1.CrashCheck
		state  driver.State
		result string
	}{
		"no crash":                 {nil, driver.StateStreaming, "passed"},
		"the primary crashed":      {&agentv1.CrashCheck{}, driver.StateStreaming, "warning"},
		"the replica crashed":      {&agentv1.CrashCheck{Crashed: true}, driver.StateCatchingUp, "warning"},
		"it crashed inside DDL":    {&agentv1.CrashCheck{Crashed: true, PromotionRefusal: "why"}, driver.StateCatchingUp, "failed"},
		"it differs from a source": {&agentv1.CrashCheck{Difference: "what"}, driver.StateDetached, "warning"},
	} {
		o := driver.Observation{State: driver.StateStreaming}
		observeCrashCheck(c.check, &o)
		result := "failed"
		if check := crashRecoveryCheck(c.check); check.Problem == "" {
			result = "passed"
		} else if check.Advisory {
			result = "warning"
		}
		if o.State != c.state || result != c.result {
			t.Errorf("%s: the replica is %s and its check is %s, want %s and %s", name, o.State, result, c.state, c.result)
		}
	}
}

package semisync

import (
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/traits"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// observeCrashCheck corrects the observation of a streaming replica that has not passed its crash check.
// A replica that differs is Detached, so that the next resynchronization re-clones it.
func observeCrashCheck(check *agentv1.CrashCheck, o *driver.Observation) {
	switch {
	case o.State != driver.StateStreaming:
	case check.GetDifference() != "":
		o.State, o.Message = driver.StateDetached, describeCrashCheck(check)
	case check.GetCrashed():
		o.State, o.Message, o.Waits = driver.StateCatchingUp, describeCrashCheck(check), "is being compared with the primary after a crash"
	}
}

// crashRecoveryCheck is the preflight check. It fails if the guard would refuse a promotion, and warns
// of any other comparison that is outstanding.
func crashRecoveryCheck(check *agentv1.CrashCheck) driver.Check {
	result := driver.Check{Name: traits.CrashRecoveryCheck}
	if check == nil {
		return result
	}
	result.Problem, result.Advisory = describeCrashCheck(check), check.GetPromotionRefusal() == ""
	if !result.Advisory {
		result.Problem = check.GetPromotionRefusal()
	}
	return result
}

func describeCrashCheck(check *agentv1.CrashCheck) string {
	if check.GetDifference() != "" {
		return check.GetDifference() + ". Tripod re-clones the replica automatically"
	}
	text := "another server has crashed, so tripod-guard is comparing this replica with the primary"
	if check.GetCrashed() {
		text = "the replica has crashed, so tripod-guard compares it with the primary as soon as it has caught up"
	}
	if check.GetError() != "" {
		text += ". The comparison is retried automatically, and its last error was: " + check.GetError()
	}
	return text
}

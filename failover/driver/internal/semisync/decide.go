package semisync

import (
	"strings"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/internal/mysqlserver"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// choice is what a resynchronisation does next; refusal is empty if it may.
type choice struct {
	method    driver.Method
	keepAside bool
	refusal   string
}

// decide is pure. Without an approval it allows two rewinds. One removes transactions that changed
// no data. The other is that of a primary that crashed, which removes only what the storage engine had
// not committed. No client was told of that, whomever the primary waited for.
func decide(status *agentv1.GuardStatus, found *agentv1.Divergence, discard bool) choice {
	switch {
	case found.GetEmpty():
		return choice{method: driver.MethodCopy}
	case found.GetMeasured() && !found.GetForeign() && found.GetCommits() == 0:
		if applyFailure(found) != "" { // the primary has all that this copy has, so a clone loses nothing
			return choice{method: driver.MethodCopy}
		}
		return choice{method: driver.MethodAttach}
	case discard:
		return choice{method: driver.MethodCopy, keepAside: true}
	case found.GetForeign():
		return choice{refusal: "the replica's data does not share a history with the primary's"}
	case found.GetHarmless():
		return choice{method: driver.MethodRewind}
	case !found.GetMeasured():
		return choice{refusal: "Tripod cannot measure how much data would be lost"}
	case status.GetStandby() || status.GetHeldEpoch() == 0:
		return choice{refusal: "those transactions were either written directly on this replica, or its former primary may have acknowledged them to clients"}
	case string(found.GetFacts()) == mysqlserver.NoRollback:
		return choice{refusal: "MySQL cannot roll back those transactions, and Tripod has no proof that they were never acknowledged to clients"}
	case string(found.GetFacts()) != server.Unclean:
		return choice{refusal: "the replica had committed those transactions, so they may have been acknowledged to clients"}
	}
	return choice{method: driver.MethodRewind}
}

// applyFailure is the error for which the measured copy cannot apply its relay log, or empty.
func applyFailure(found *agentv1.Divergence) string {
	if reason, failed := strings.CutPrefix(string(found.GetFacts()), server.CannotApply); failed {
		return reason
	}
	return ""
}

package mysqlfamily

import (
	"errors"
	"slices"
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAMissingModuleWithdrawsOnlyASynchronousGuarantee(t *testing.T) {
	known := func(mode agentv1.Protection) *agentv1.KnownSyncSet { return &agentv1.KnownSyncSet{Protection: mode} }
	for name, c := range map[string]struct {
		status *agentv1.GuardStatus
		fails  bool
	}{
		"a primary that waits":     {&agentv1.GuardStatus{WaitsFor: []string{"north-2"}}, true},
		"a primary with a quorum":  {&agentv1.GuardStatus{Quorum: []string{"north-2", "south-1"}}, true},
		"a standby under ZeroLoss": {&agentv1.GuardStatus{Standby: true, Known: known(agentv1.Protection_PROTECTION_ZERO_LOSS)}, true},
		"an asynchronous primary":  {&agentv1.GuardStatus{Known: known(agentv1.Protection_PROTECTION_ASYNCHRONOUS)}, false},
		"a former primary":         {&agentv1.GuardStatus{Standby: true, WaitsFor: []string{"north-2"}}, false},
	} {
		var checks Checks
		checks.setModuleError(errors.New("noexec"))
		checks.Tell(c.status)
		fails := slices.ContainsFunc(c.status.GetChecks(), func(check *agentv1.CopyCheck) bool {
			return traits.IsSafetyCheck(check.GetName()) && check.GetProblem() != ""
		})
		if fails != c.fails {
			t.Errorf("%s has the checks %v", name, c.status.GetChecks())
		}
	}
}

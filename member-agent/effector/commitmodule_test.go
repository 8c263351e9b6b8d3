package effector_test

import (
	"os"
	"slices"
	"testing"

	"tripod.dev/tripod/failover/driver/traits"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func TestAPrimaryWithoutTheModuleFailsASafetyCheckUntilItRestartsWithIt(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	restart := func(loaded bool) {
		f.powerOff("north-1")
		module := f.volume("north-1", "tripod/tripod_commits.so")
		if must(t, os.Remove(module)); !loaded {
			must(t, os.Mkdir(module, 0o700)) // The guard cannot replace a directory with the module.
		}
		f.comeBack("north-1")
		f.until("north-1", "the check reports whether the module is loaded", func(o *agentv1.DatasetObservation) bool {
			return slices.ContainsFunc(o.GetChecks(), func(c *agentv1.CopyCheck) bool {
				return c.GetName() == traits.CommitModuleCheck && c.GetAdvisory() && (c.GetProblem() == "") == loaded
			})
		})
	}
	restart(false)
	restart(true)
}

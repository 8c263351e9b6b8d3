package access

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestStagingIsRefusedUntilAllMembersAreUpgraded(t *testing.T) {
	staged := &v1alpha1.Placement{Spec: v1alpha1.PlacementSpec{Release: &v1alpha1.ReleasePolicy{}}}
	for _, upgraded := range []bool{false, true} {
		c := &check{rules: &Rules{cfg: Config{CanStage: func() bool { return upgraded }}}}
		err := checkStaging(t.Context(), c, &v1alpha1.Placement{}, staged)
		if refused := c.strict && c.summary() != ""; err != nil || refused == upgraded {
			t.Errorf("upgraded: %t, refusal: %q, error: %v", upgraded, c.summary(), err)
		}
	}
}

func TestChangingSelectorsWithUnreleasedEditsWarns(t *testing.T) {
	before := &v1alpha1.Placement{Spec: v1alpha1.PlacementSpec{Release: &v1alpha1.ReleasePolicy{}, Resources: []v1alpha1.ResourceSelector{{Name: "moved"}}}}
	after, c := before.DeepCopy(), &check{}
	after.Spec.Resources = nil
	if checkUnreleased(c, before, after); len(c.warnings) != 1 || len(c.refusals) != 0 {
		t.Errorf("warnings: %v, refusals: %v", c.warnings, c.refusals)
	}
}

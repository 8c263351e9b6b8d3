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
	before.Status.Release = &v1alpha1.ReleaseStatus{}
	after, c := before.DeepCopy(), &check{}
	after.Spec.Resources = nil
	if checkUnreleased(c, before, after); len(c.warnings) != 1 || len(c.refusals) != 0 {
		t.Errorf("warnings: %v, refusals: %v", c.warnings, c.refusals)
	}
}

func TestPodUpdatesAreRefusedUntilAllMembersAreUpgraded(t *testing.T) {
	draining := &v1alpha1.Placement{Spec: v1alpha1.PlacementSpec{Release: &v1alpha1.ReleasePolicy{Pods: &v1alpha1.PodUpdatePolicy{}}}}
	for _, upgraded := range []bool{false, true} {
		c := &check{rules: &Rules{cfg: Config{SupportsOrders: func() bool { return upgraded }}}}
		err := checkStaging(t.Context(), c, nil, draining)
		if refused := c.strict && c.summary() != ""; err != nil || refused == upgraded {
			t.Errorf("upgraded: %t, refusal: %q, error: %v", upgraded, c.summary(), err)
		}
	}
}

func TestAnUnfinishedReleaseKeepsItsPolicy(t *testing.T) {
	type policy = v1alpha1.ReleasePolicy
	pods, inPlace := &v1alpha1.PodUpdatePolicy{}, &v1alpha1.PodUpdatePolicy{Method: "InPlace"}
	ordered := v1alpha1.ReleaseStatus{Phase: v1alpha1.ReleaseProgressing, Order: &v1alpha1.ReleaseOrderReference{}}
	halted, finished := v1alpha1.ReleaseStatus{Phase: v1alpha1.ReleaseHalted}, v1alpha1.ReleaseStatus{Phase: v1alpha1.ReleaseSucceeded}
	for name, test := range map[string]struct {
		status  v1alpha1.ReleaseStatus
		next    *policy
		refused bool
	}{
		"unstaging during an order":         {ordered, nil, true},
		"another trigger during an order":   {ordered, &policy{Pods: pods, Trigger: v1alpha1.ReleaseAutomatic}, true},
		"another method during an order":    {ordered, &policy{Pods: inPlace}, true},
		"a longer deadline during an order": {ordered, &policy{Pods: pods, ProgressDeadlineSeconds: 900}, false},
		"removing pods while halted":        {halted, &policy{}, true},
		"another method while halted":       {halted, &policy{Pods: inPlace}, false},
		"removing pods afterwards":          {finished, &policy{}, false},
	} {
		c, before, after := &check{}, &v1alpha1.Placement{}, &v1alpha1.Placement{}
		before.Spec.Release, before.Status.Release, after.Spec.Release = &policy{Pods: pods}, &test.status, test.next
		if checkReleasePolicyChange(c, before, after); c.strict != test.refused {
			t.Errorf("%s: the refusal is %q, want one: %t", name, c.summary(), test.refused)
		}
	}
}

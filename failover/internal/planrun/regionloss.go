package planrun

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// assessByStatement takes an application's target and data loss from the statement. It always requires an approval, so that
// the plan's approval policy applies.
func (x *Run) assessByStatement(a *v1alpha1.RunApplication, app *v1alpha1.Application) {
	var loss v1alpha1.LossEstimate
	for _, d := range x.DatasetsOf(app) {
		if stated := x.StatedLoss(d); stated != nil && x.DeclaredLost(stated.Primary) {
			ofDataset, _ := targets.StatedLoss(x.Snapshot, d, stated.Primary, stated.Target)
			a.Target, loss = stated.Target, snapshot.WorseLoss(loss, ofDataset)
		}
	}
	loss.Message = ""
	a.Loss, a.NeedsApproval = &loss, "the primary's region was declared lost"
}

// stalledInRegion returns the application's failover if it waits for a target in the lost region, or nil. The child run
// replaces it.
func (x *Run) stalledInRegion(a *v1alpha1.RunApplication) *v1alpha1.RecoveryRun {
	if !x.RecoversRegion() {
		return nil
	}
	other := x.tracker.otherRun(a)
	if other == nil || other.Spec.Action.Planned() || other.Status.Stands() != v1alpha1.RunPromoting || other.Status.Phase != v1alpha1.RunPaused ||
		!x.DeclaredLost(other.Destination().Cluster) {
		return nil
	}
	return other
}

// waitsInRegionLoss is the state of an application that waits for something outside this run: a dependency that another plan
// recovers, or the continuation of an interrupted change of primary. It returns false if the application need not wait.
func (x *Run) waitsInRegionLoss(a *v1alpha1.RunApplication, inRun map[string]int) (state, bool) {
	app := x.applicationNamed(a)
	if app == nil || !x.RecoversRegion() {
		return state{}, false
	}
	if x.tracker.otherRun(a) == nil && slices.ContainsFunc(x.DatasetsOf(app), func(d *v1alpha1.Dataset) bool { return d.Status.Run != "" }) {
		return state{reason: snapshot.ReasonOtherRun, message: "the hub is about to continue an interrupted change of primary"}, true
	}
	pending := x.Graph().Nearest(snapshot.Key(app), func(name types.NamespacedName) bool {
		_, own := inRun[name.String()]
		return !own && automatic.WhyNotRecovered(x.Snapshot, x.Detection, name) != ""
	})
	// The waves of two plans may contradict each other, so the wait has a limit.
	if len(pending) == 0 || x.Now.Sub(x.Committed.Run.CreationTimestamp.Time) > planning.RunTimeout {
		return state{}, false
	}
	return state{reason: snapshot.ReasonWaitsForOther, message: fmt.Sprintf("this application moves after application %s, which it depends on", pending[0])}, true
}

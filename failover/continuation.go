package failover

import (
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A run may end, or be deleted, just as a leader commits its first change, because run and dataset are two
// objects. The old primary has then lost its role, and no run would promote the new one. A continuation
// run resumes the role change from the dataset's status, with every proof, and requires an approval for
// any data loss. A switchover that cannot roll back gets a continuation run, too. It has no hooks, because
// the rollback had none.

// runNameReused is true for a dataset whose run was deleted, and whose run's name was reused.
func (t *turn) runNameReused(d *v1alpha1.Dataset) bool {
	r := t.FindRun(d.Status.Run)
	return r != nil && d.Status.RunUID != "" && d.Status.RunUID != r.UID
}

// continueRoleChange makes stranded datasets name a continuation run, and creates that run once all of them do.
func (t *turn) continueRoleChange(app *v1alpha1.Application, datasets []*v1alpha1.Dataset) {
	named := true
	for _, d := range datasets {
		if t.runNameReused(d) || snapshot.RoleInTransit(d) && (d.Status.RunUID != "" || t.FindRun(d.Status.Run) != nil) {
			next := d.DeepCopy()
			next.Status.Run, next.Status.RunUID = snapshot.FitName(d.Status.Run+snapshot.ContinuationSuffix), ""
			t.out.Datasets, t.moved[snapshot.Key(d)], named = append(t.out.Datasets, next), true, false
		}
	}
	if !named {
		return
	}
	st := datasets[slices.IndexFunc(datasets, snapshot.RoleInTransit)].Status
	continuation := automatic.NewRun(t.Snapshot, st.Run, app, v1alpha1.ActionFailover, st.PreviousPrimary, st.Primary)
	if st.CatchUp != nil {
		continuation.Spec.Action = v1alpha1.ActionSwitchover
	}
	if old := t.FindRun(strings.TrimSuffix(st.Run, snapshot.ContinuationSuffix)); old != nil && old.Spec.Application == continuation.Spec.Application &&
		old.Spec.Action.Planned() == continuation.Spec.Action.Planned() {
		continuation.Spec.Plan, continuation.Spec.Requester, continuation.Spec.Impersonator = old.Spec.Plan, old.Spec.Requester, old.Spec.Impersonator
	}
	t.out.Create = append(t.out.Create, continuation)
}

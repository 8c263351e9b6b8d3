package cellsim

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// startOrder plans an order that migrates and then updates one cell after the other. It returns the steps.
func (w *world) startOrder() []v1alpha1.ReleaseStep {
	o := &v1alpha1.ReleaseOrder{ObjectMeta: w.newObject(namespace, "v2")}
	for _, d := range w.databases {
		o.Spec.Applications = append(o.Spec.Applications, v1alpha1.ReleaseApplication{Name: d.name})
		o.Status.Applications = append(o.Status.Applications, v1alpha1.ReleaseApplicationStatus{Name: d.name, Cell: d.name})
		o.Status.Steps = append(o.Status.Steps,
			v1alpha1.ReleaseStep{Name: "migrate/" + d.name, Type: v1alpha1.ReleaseStepMigration, Application: d.name, Migration: "schema"},
			v1alpha1.ReleaseStep{Name: "update/" + d.name, Type: v1alpha1.ReleaseStepUpdate, Application: d.name})
	}
	w.orders = append(w.orders, o)
	return o.Status.Steps
}

func (w *world) mayMigrate(step v1alpha1.ReleaseStep) bool {
	m := w.keySpace.Status.Migration
	return m != nil && m.Step == step.Name && m.Message == ""
}

func TestMigrationsAndMovesExcludeEachOther(t *testing.T) {
	w := readyWorld(t)
	w.keySpace.Spec.RetainMovedRowsSeconds = 1_000_000
	w.startRun(firstMove, v1alpha1.SlotMove{Slots: "2", From: "c0", To: "c2"})
	w.awaitPhase(t, v1alpha1.SlotsCopying)
	steps := w.startOrder()
	for i := range steps[:len(steps)-1] {
		if steps[i].Type == v1alpha1.ReleaseStepMigration {
			w.await(t, steps[i].Name+" may start", func() bool { return w.mayMigrate(steps[i]) })
		}
		if w.pass(40); w.phase() != "" || len(w.keySpace.Status.Cleanups) > 0 || w.run.Status.SlotMoves[0].Phase != v1alpha1.SlotsMoved ||
			w.run.Status.Reason != "MigrationInProgress" {
			t.Fatalf("during step %s, the KeySpace has the status %+v, and the run %+v", steps[i].Name, w.keySpace.Status, w.run.Status)
		}
		steps[i].Phase = v1alpha1.ReleaseSucceeded
	}
	w.expectEnd(t, v1alpha1.RunCompleted, "")
}

func TestADeletedOrderReleasesTheKeySpace(t *testing.T) {
	w := readyWorld(t)
	steps := w.startOrder()
	w.await(t, "the migration may start", func() bool { return w.mayMigrate(steps[0]) })
	w.startOrder()
	first := w.orders[0]
	if w.pass(10); w.keySpace.Status.Migration.OrderUID != first.UID {
		t.Error("a second order has taken the reservation")
	}
	w.orders = nil
	w.startRun(firstMove)
	w.expectEnd(t, v1alpha1.RunCompleted, "")
}

func TestARestoredHubKeepsTheLanesOfTheDatabases(t *testing.T) {
	w := readyWorld(t)
	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.ManagedIDs = &v1alpha1.ManagedIDs{} })
	w.databases[2].lane = 1
	w.await(t, "every database has a lane", func() bool { return w.databases[0].lane*w.databases[1].lane > 0 })
	if lanes := [...]int32{w.databases[0].lane, w.databases[1].lane, w.databases[2].lane}; lanes != [...]int32{2, 3, 1} {
		t.Errorf("the lanes are %v", lanes)
	}
}

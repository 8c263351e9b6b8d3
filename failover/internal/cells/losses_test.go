package cells

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func at(second int64) *metav1.Time { return new(metav1.Unix(1e9+second, 0)) }

func shortlyAfter(second int64) *metav1.MicroTime {
	return new(metav1.NewMicroTime(at(second).Add(time.Millisecond)))
}

// lossFixture is a KeySpace with one cell, which is in the middle of a failover.
type lossFixture struct {
	snapshot.Snapshot
	k *v1alpha1.KeySpace
}

func newLossFixture() *lossFixture {
	name := metav1.ObjectMeta{Namespace: "bank", Name: "a"}
	f := &lossFixture{k: &v1alpha1.KeySpace{ObjectMeta: name, Spec: v1alpha1.KeySpaceSpec{Slots: 10, Cells: []v1alpha1.Cell{{Name: "a"}}},
		Status: v1alpha1.KeySpaceStatus{Epoch: 1, Ranges: []v1alpha1.SlotRange{{Last: 9, Cell: "a", Epoch: 1}}}}}
	f.Now = at(0).Time
	f.Applications = []*v1alpha1.Application{{ObjectMeta: name, Spec: v1alpha1.ApplicationSpec{Datasets: []string{"a"}}}}
	f.Datasets = []*v1alpha1.Dataset{{ObjectMeta: name, Spec: v1alpha1.DatasetSpec{Driver: "postgresql"},
		Status: v1alpha1.DatasetStatus{Epoch: 1, Phase: v1alpha1.DatasetPromoting}}}
	return f
}

// failOver adds a run that loses 3 s before the second 100*epoch, and fences 10 s after it.
func (f *lossFixture) failOver() *v1alpha1.RecoveryRunStatus {
	f.Datasets[0].Status.Epoch++
	epoch := f.Datasets[0].Status.Epoch
	run := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("r", epoch)},
		Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionFailover, Application: v1alpha1.ApplicationReference{Namespace: "bank", Name: "a"}},
		Status: v1alpha1.RecoveryRunStatus{Loss: &v1alpha1.LossEstimate{Possible: true, Seconds: 30},
			Datasets: []v1alpha1.RunDataset{{Name: "a", PreviousPrimary: "north-1", Epoch: epoch, FenceProof: v1alpha1.FenceElapsed, LossSeconds: new(int64(3))}},
			Timeline: v1alpha1.RunTimeline{LastHeard: shortlyAfter(100 * epoch), FencedAt: shortlyAfter(100*epoch + 10)}}}
	f.Runs = append([]*v1alpha1.RecoveryRun{run}, f.Runs...)
	return &run.Status
}

// expect stores the result of one turn, and also checks that a later turn would write nothing.
func (f *lossFixture) expect(t *testing.T, want ...v1alpha1.CellLoss) {
	t.Helper()
	next, _ := Reconcile(&f.Snapshot, detection.Detection{}, f.k)
	stored, _ := json.Marshal(next)
	f.k, f.Now = &v1alpha1.KeySpace{}, f.Now.Add(time.Hour)
	if err := json.Unmarshal(stored, f.k); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, f.k.Status.Losses); diff != "" {
		t.Fatalf("losses (-want +got):\n%s", diff)
	}
	if meta.IsStatusConditionFalse(f.k.Status.Conditions, v1alpha1.ConditionLossReconciled) != (len(want) > 0) {
		t.Errorf("the conditions are %+v", f.k.Status.Conditions)
	}
	if next, _ = Reconcile(&f.Snapshot, detection.Detection{}, f.k); snapshot.Differ(&next.Status, &f.k.Status) {
		t.Errorf("an idle turn changed the status:\n%s", cmp.Diff(f.k.Status, next.Status))
	}
}

func lossOf(since *metav1.Time, until int64, runs ...string) v1alpha1.CellLoss {
	return v1alpha1.CellLoss{Cell: "a", Runs: runs, Slots: "0-9", Since: since, Until: *at(until), FenceProof: v1alpha1.FenceElapsed}
}

func TestWhichFailoversAreRecordedAsLosses(t *testing.T) {
	type status = v1alpha1.RecoveryRunStatus
	since := func(start *metav1.Time) []v1alpha1.CellLoss { return []v1alpha1.CellLoss{lossOf(start, 211, "r2")} }
	for name, test := range map[string]struct {
		change func(*lossFixture, *status)
		want   []v1alpha1.CellLoss
	}{
		"the loss is bounded":           {func(*lossFixture, *status) {}, since(at(197))},
		"the loss is unknown":           {func(_ *lossFixture, st *status) { st.Datasets[0].LossSeconds = nil }, since(nil)},
		"commits did not wait":          {func(_ *lossFixture, st *status) { st.Loss, st.Datasets[0].Unenforced = nil, "off" }, since(nil)},
		"nothing was lost":              {func(_ *lossFixture, st *status) { st.Loss = nil }, nil},
		"the primary is not fenced yet": {func(_ *lossFixture, st *status) { st.Datasets[0].FenceProof = "" }, nil},
		"the run is a drill":            {func(f *lossFixture, _ *status) { f.Runs[0].Spec.Action = v1alpha1.ActionDrill }, nil},
		"the KeySpace is newer":         {func(f *lossFixture, _ *status) { f.k.CreationTimestamp = *at(300) }, nil},
		"the Dataset is newer":          {func(f *lossFixture, _ *status) { f.Datasets[0].CreationTimestamp = *at(300) }, nil},
		"another Dataset lost writes":   {func(f *lossFixture, _ *status) { f.Datasets[0].Status.LosslessEpochs = []int64{2} }, nil},
		"the region stopped before the hub was recovered": {func(f *lossFixture, _ *status) {
			f.Incarnation, f.Fleet.Clusters = 2, []detection.Cluster{{Name: "north-1", DeclaredLost: true}}
			f.CachedIndex = snapshot.NewIndex(&f.Snapshot)
			f.CachedIndex.RegionLoss = &v1alpha1.RecoveryRun{Spec: v1alpha1.RecoveryRunSpec{RegionLoss: &v1alpha1.RegionLoss{StoppedAt: *shortlyAfter(50)}}}
		}, since(at(47))},
	} {
		t.Run(name, func(t *testing.T) {
			f := newLossFixture()
			test.change(f, f.failOver())
			f.expect(t, test.want...)
		})
	}
}

func TestALossStaysUntilItIsReconciled(t *testing.T) {
	f := newLossFixture()
	f.failOver()
	first := lossOf(at(197), 211, "r2")
	f.expect(t, first)
	f.Runs = nil
	f.expect(t, first)

	f.failOver().Datasets[0].FenceProof = v1alpha1.FenceAttested
	for range maxLossRuns {
		f.failOver()
	}
	widened := lossOf(at(197), 1111, "r4", "r5", "r6", "r7", "r8", "r9", "r10", "r11")
	widened.FenceProof = v1alpha1.FenceAttested
	f.expect(t, widened)
	f.k.Annotations = map[string]string{v1alpha1.AnnotationReconciled: first.ID()}
	f.expect(t, widened)
	f.k.Annotations[v1alpha1.AnnotationReconciled] = widened.ID()
	f.expect(t)
	f.k.Annotations = nil
	f.expect(t)

	f.failOver().Datasets[0].LossSeconds = nil
	f.failOver()
	f.expect(t, lossOf(nil, 1311, "r12", "r13"))
}

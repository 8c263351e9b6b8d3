// Package cellcapacity checks whether the cells of a KeySpace survive the loss of any one center. No decision depends on
// its results. Its messages contain no measurements, so an unchanged fleet causes no status update.
package cellcapacity

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// Reasons of the condition SurvivesCenterLoss.
const (
	reasonTargetReady          = "TargetReady"
	reasonNoTargetReady        = "NoTargetReady"
	reasonInsufficientCapacity = "InsufficientCapacity"
)

// cell is a cell that has a primary.
type cell struct {
	v1alpha1.Cell
	app             *v1alpha1.Application
	dataset         *v1alpha1.Dataset
	primary, center string
	// target would take over if the center were lost. It is empty if no cluster could.
	target string
}

// Assess writes a KeySpace's status.preflight and its condition SurvivesCenterLoss.
func Assess(s *snapshot.Snapshot, det detection.Detection, next *v1alpha1.KeySpace) {
	cells, checks := findCells(s, det, next)
	centers := centersOf(s, cells)
	for _, center := range centers {
		lost := slices.DeleteFunc(slices.Clone(cells), func(c cell) bool { return c.center != center })
		checks = append(checks, failoverCheck(center, lost), capacityCheck(s, center, lost))
	}
	next.Status.Preflight = slices.Concat(checks, spreadChecks(s, centers, cells), latencyChecks(s, cells), localReadChecks(s, centers, cells))

	condition := metav1.Condition{Type: v1alpha1.ConditionSurvivesCenterLoss, ObservedGeneration: next.Generation, LastTransitionTime: metav1.NewTime(s.Now),
		Status: metav1.ConditionTrue, Reason: reasonTargetReady, Message: "if any one data center is lost, its cells fail over automatically"}
	if i := slices.IndexFunc(checks, func(c v1alpha1.PreflightCheck) bool { return c.Result == v1alpha1.PreflightFailed }); i >= 0 {
		condition.Status, condition.Reason, condition.Message = metav1.ConditionFalse, reasonNoTargetReady, checks[i].Message
		if checks[i].Check == "Capacity" {
			condition.Reason = reasonInsufficientCapacity
		}
	}
	meta.SetStatusCondition(&next.Status.Conditions, condition)
}

// findCells returns a failed check for each cell without a primary. It omits a cell that is new or drained, because no
// user depends on that cell.
func findCells(s *snapshot.Snapshot, det detection.Detection, k *v1alpha1.KeySpace) (cells []cell, missing []v1alpha1.PreflightCheck) {
	slotMap := keyspaces.Map(k)
	for _, spec := range k.Spec.Cells {
		if spec.Role != v1alpha1.CellGlobal && len(slotMap) > 0 && len(slotMap.OwnedBy(spec.Name)) == 0 {
			continue
		}
		var datasets []*v1alpha1.Dataset
		app := s.FindApplication(types.NamespacedName{Namespace: k.Namespace, Name: spec.Name})
		if app != nil {
			datasets = s.DatasetsOf(app)
		}
		i := slices.IndexFunc(datasets, func(d *v1alpha1.Dataset) bool {
			return d.Spec.Driver == "postgresql" && s.CenterOf(d.Status.Primary) != ""
		})
		if i < 0 {
			check := targetchecks.NewCheck("Failover", spec.Name)
			targetchecks.Fail(&check, fmt.Sprintf("cell %s has no PostgreSQL primary yet. See tripodctl cells %s", spec.Name, snapshot.Key(k)))
			missing = append(missing, check)
			continue
		}
		primary := datasets[i].Status.Primary
		target, _ := targets.ChooseBetween(s, det, app, datasets[i:i+1], v1alpha1.Place{Center: s.CenterOf(primary)}, v1alpha1.Place{})
		cells = append(cells, cell{spec, app, datasets[i], primary, s.CenterOf(primary), target.Cluster})
	}
	return cells, missing
}

// centersOf returns the sorted centers that have a replica of a cell.
func centersOf(s *snapshot.Snapshot, cells []cell) []string {
	centers := map[string]bool{}
	for _, c := range cells {
		for _, member := range c.dataset.Spec.Members {
			centers[s.CenterOf(member.Cluster)] = true
		}
	}
	delete(centers, "")
	return detection.SortedKeys(centers)
}

// failoverCheck relies on each Application's condition Ready, which predicts the loss of its primary's center.
func failoverCheck(center string, lost []cell) v1alpha1.PreflightCheck {
	check := targetchecks.NewCheck("Failover", center)
	for _, c := range lost {
		ready := cmp.Or(meta.FindStatusCondition(c.app.Status.Conditions, v1alpha1.ConditionReady), &metav1.Condition{Reason: "NotReported"})
		why := fmt.Sprintf("its Application is not Ready (%s)", ready.Reason)
		if c.target == "" {
			why = "no replica in another data center can take over"
		} else if ready.Status == metav1.ConditionTrue {
			continue
		}
		targetchecks.Fail(&check, fmt.Sprintf("if data center %s were lost, cell %s would not fail over automatically, "+
			"because %s. See tripodctl preflight %s",
			center, c.Name, why, snapshot.Key(c.app)))
	}
	return check
}

// capacityCheck adds up the cells that have the same target. An Application's own preflight assumes that it moves alone.
func capacityCheck(s *snapshot.Snapshot, center string, lost []cell) v1alpha1.PreflightCheck {
	check := targetchecks.NewCheck("Capacity", center)
	arriving := map[string][]*v1alpha1.Placement{}
	for _, c := range lost {
		for _, p := range targetchecks.PlacementsOf(s, c.app) {
			if !slices.Contains(arriving[c.target], p) {
				arriving[c.target] = append(arriving[c.target], p)
			}
		}
	}
	for _, target := range detection.SortedKeys(arriving) {
		if s.Kubernetes[target] == nil {
			continue
		}
		free := targetchecks.FreeAfterMove(s, target, arriving[target], func(cluster string) bool { return s.CenterOf(cluster) == center })
		resource := "CPU"
		if free.Memory.Sign() < 0 {
			resource = "memory"
		} else if free.CPU.Sign() >= 0 {
			continue
		}
		targetchecks.Fail(&check, fmt.Sprintf("if data center %s were lost, cluster %s would not have enough %s for the cells that fail over to it. "+
			"Add nodes to cluster %[2]s, or free up capacity", center, target, resource))
	}
	for _, c := range lost {
		if result := s.Capacity[snapshot.Key(c.app).String()][c.target]; result.Verdict == v1alpha1.CapacityDoesNotFit && result.Loss == "center/"+center {
			targetchecks.Fail(&check, fmt.Sprintf("if data center %s were lost, the pods of cell %s would not fit in cluster %s. See tripodctl preflight %s",
				center, c.Name, c.target, snapshot.Key(c.app)))
		}
	}
	return check
}

package moves

import (
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Progress returns the state of each move of a run, including those that have not begun. It is empty for other actions.
func Progress(run *v1alpha1.RecoveryRun) []v1alpha1.SlotMoveStatus {
	if run.Spec.Slots == nil {
		return nil
	}
	all := make([]v1alpha1.SlotMoveStatus, len(run.Spec.Slots.Moves))
	for i, move := range run.Spec.Slots.Moves {
		all[i] = v1alpha1.SlotMoveStatus{SlotMove: move, Phase: v1alpha1.SlotsPending}
	}
	copy(all, run.Status.SlotMoves)
	return all
}

// Pause returns how long a move's slots were closed. It is not measured until they have opened again.
func Pause(move *v1alpha1.SlotMoveStatus) (pause time.Duration, measured bool) {
	if move.ClosedAt == nil || move.OpenedAt == nil {
		return 0, false
	}
	return max(0, move.OpenedAt.Sub(move.ClosedAt.Time)), true
}

// Cells returns the sources and the targets of a request as comma-separated lists.
func Cells(request *v1alpha1.SlotMoves) (sources, targets string) {
	var from, to []string
	for _, move := range request.Moves {
		from, to = append(from, move.From), append(to, move.To)
	}
	slices.Sort(from)
	slices.Sort(to)
	return strings.Join(slices.Compact(from), ","), strings.Join(slices.Compact(to), ",")
}

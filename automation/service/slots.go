package service

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/moves"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func (c Config) keySpace(ctx context.Context, field, name string) (*v1alpha1.KeySpace, error) {
	key, err := namespacedKey(keySpaces, field, name)
	if err != nil {
		return nil, err
	}
	k := &v1alpha1.KeySpace{}
	if err := c.Objects.Get(ctx, key, k); err != nil {
		return nil, fmt.Errorf("get KeySpace %s: %w; `tripodctl cells` lists them", key, err)
	}
	return k, nil
}

// draftSlotMoves is draft for the action MOVE_SLOTS. The moves are planned later.
func draftSlotMoves(request *hubv1.StartRunRequest) (*v1alpha1.RecoveryRun, error) {
	if err := validateSlotMoves(request); err != nil {
		return nil, err
	}
	m := request.GetMoveSlots()
	key, err := namespacedKey(keySpaces, "move_slots.key_space", m.GetKeySpace())
	if err != nil {
		return nil, err
	}
	run := &v1alpha1.RecoveryRun{Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionMoveSlots, PauseLimitSeconds: int32(request.GetPauseLimit().GetSeconds())}}
	justify(&run.Spec, request)
	run.Annotations = map[string]string{annotationRequest: digest(run.Spec.Action, m.GetSlots(), m.GetDrainCell(), m.GetToCell(), run.Spec.PauseLimit())}
	run.Name, err = keyedName(key.Namespace+"."+key.Name+".slots-", request.GetRequestId())
	return run, err
}

func validateSlotMoves(r *hubv1.StartRunRequest) error {
	m := r.GetMoveSlots()
	others := r.GetApplication() + r.GetPlan() + r.GetFromCenter() + r.GetFromRegion() + r.GetFromCluster() + r.GetTo() + r.GetInsteadOf() +
		r.GetRepeat() + r.GetBackup()
	switch set, err := slots.Parse(m.GetSlots()); {
	case r.GetAction() != hubv1.Run_MOVE_SLOTS:
		return invalid("move_slots", "move_slots is valid only for the action MOVE_SLOTS")
	case others != "" || r.GetBreakGlass():
		return invalid("move_slots", "the action MOVE_SLOTS accepts only move_slots, pause_limit, reason, change_number, request_id and validate_only")
	case err != nil:
		return invalid("move_slots.slots", "%w", err)
	case len(set) == 0 && m.GetDrainCell() == "" && !m.GetRebalance():
		return invalid("move_slots", "the request does not say which data to move between cells. Set slots, drain_cell or rebalance")
	case len(set) > 0 && m.GetToCell() == "":
		return invalid("move_slots.to_cell", "the request does not name the cell to move the data to. Set to_cell")
	case m.GetRebalance() && m.GetToCell() != "":
		return invalid("move_slots.to_cell", "a rebalancing chooses the target cells automatically. Omit to_cell")
	}
	return validatePauseLimit(r)
}

// planSlotMoves fills in the moves of a request. For a drain, it also changes the cell's role.
func (o *order) planSlotMoves(ctx context.Context) error {
	m := o.asked.GetMoveSlots()
	k, err := o.idleKeySpace(ctx, m.GetKeySpace())
	if err != nil {
		return err
	}
	var plan []v1alpha1.SlotMove
	var satisfied string
	switch {
	case m.GetRebalance():
		plan, satisfied = moves.Rebalance(k), "every cell already has its share of the keys"
	case m.GetDrainCell() != "":
		plan, err = moves.Drain(k, m.GetDrainCell(), m.GetToCell())
		satisfied = "cell " + m.GetDrainCell() + " is already empty"
	default:
		set, _ := slots.Parse(m.GetSlots()) // validateSlotMoves has checked the syntax.
		plan, err = moves.To(k, set, m.GetToCell())
		satisfied = "cell " + m.GetToCell() + " already owns the requested slots"
	}
	if err != nil {
		return invalid("move_slots", "%w", err)
	}
	err = o.setSlotMoves(k, plan, satisfied)
	if m.GetDrainCell() != "" && (err == nil || len(plan) == 0) {
		if err := o.markDraining(ctx, k, m.GetDrainCell()); err != nil {
			return err
		}
	}
	return err
}

// planRemainingMoves fills in the moves that an aborted run has not completed.
func (o *order) planRemainingMoves(ctx context.Context, aborted *v1alpha1.RecoveryRun) error {
	k, err := o.idleKeySpace(ctx, KeySpaceName(aborted.Spec.Application.Namespace, aborted.Spec.Slots.KeySpace))
	if err != nil {
		return err
	}
	plan, err := moves.Remaining(k, aborted)
	if err != nil {
		return invalid("repeat", "%w", err)
	}
	return o.setSlotMoves(k, plan, "all rows that run "+aborted.Name+" was asked to move have already moved")
}

// idleKeySpace returns a KeySpace whose slot map exists and is not changing. Admission cannot recognize a repeated
// request by its moves, because a plan gets shorter as the first run advances.
func (o *order) idleKeySpace(ctx context.Context, name string) (*v1alpha1.KeySpace, error) {
	k, err := o.keySpace(ctx, "move_slots.key_space", name)
	switch {
	case err != nil:
		return nil, err
	case len(k.Status.Ranges) == 0:
		return nil, Failure(codes.FailedPrecondition, "",
			"KeySpace %s has not assigned its keys to cells yet, so no data can be moved. `tripodctl cells %[1]s` shows what the hub is waiting for",
			client.ObjectKeyFromObject(k))
	case k.Status.Move == nil:
		return k, nil
	}
	current := &v1alpha1.RecoveryRun{}
	if err := o.Objects.Get(ctx, client.ObjectKey{Name: k.Status.Move.Run}, current); err != nil || current.Status.Phase.Finished() {
		return k, client.IgnoreNotFound(err)
	}
	conflict := conflicts[v1alpha1.ReasonOtherRun]
	if o.asked.GetRepeat() == "" && current.Annotations[annotationRequest] == o.run.Annotations[annotationRequest] {
		conflict = conflicts[v1alpha1.ReasonSameOrder]
	}
	conflict.run = current.Name
	conflict.error = fmt.Errorf("run %s is already moving slots between the shards of KeySpace %s. "+
		"Follow the run with `tripodctl run %[1]s -w`, or abort it with `tripodctl run abort %[1]s`", current.Name, client.ObjectKeyFromObject(k))
	return nil, &conflict
}

// setSlotMoves completes the run's spec. The text satisfied explains an empty plan.
func (o *order) setSlotMoves(k *v1alpha1.KeySpace, plan []v1alpha1.SlotMove, satisfied string) error {
	key := client.ObjectKeyFromObject(k)
	if len(plan) == 0 {
		return Failure(codes.FailedPrecondition, hubv1.ReasonNothingToDo,
			"no data has to move between the cells of KeySpace %s, because %s", key, satisfied)
	}
	source := plan[0].From
	i := slices.IndexFunc(k.Status.Cells, func(c v1alpha1.CellStatus) bool { return c.Name == source && c.Primary != "" })
	if i < 0 {
		return Failure(codes.FailedPrecondition, "",
			"cell %s has no primary database, so its data cannot be copied to another cell. See `tripodctl cells %s`", source, key)
	}
	o.spec.Application = v1alpha1.ApplicationReference{Namespace: k.Namespace, Name: source}
	o.spec.From = v1alpha1.Place{Cluster: k.Status.Cells[i].Primary}
	o.spec.To, o.spec.Slots = o.spec.From, &v1alpha1.SlotMoves{KeySpace: k.Name, Moves: plan}
	return nil
}

// markDraining keeps later moves from filling a cell again. It changes nothing if the hub would refuse the run.
func (o *order) markDraining(ctx context.Context, k *v1alpha1.KeySpace, cell string) error {
	i := slices.IndexFunc(k.Spec.Cells, func(c v1alpha1.Cell) bool { return c.Name == cell })
	if k.Spec.Cells[i].Role == v1alpha1.CellDraining {
		return nil
	}
	if o.spec.Slots != nil {
		if err := o.Objects.Create(ctx, o.run.DeepCopy(), client.DryRunAll); client.IgnoreAlreadyExists(err) != nil {
			return fmt.Errorf("drain cell %s: %w", cell, err)
		}
	}
	var options []client.PatchOption
	if o.asked.GetValidateOnly() {
		options = append(options, client.DryRunAll)
	}
	patch := fmt.Appendf(nil, `[{"op":"test","path":"/spec/cells/%d/name","value":%q},{"op":"add","path":"/spec/cells/%[1]d/role","value":%[3]q}]`,
		i, cell, v1alpha1.CellDraining)
	if err := o.Objects.Patch(ctx, k, client.RawPatch(types.JSONPatchType, patch), options...); err != nil {
		return fmt.Errorf("give cell %s the role Draining: %w", cell, err)
	}
	return nil
}

func showSlotMoves(run *v1alpha1.RecoveryRun, shown *hubv1.Run) {
	shown.KeySpace = KeySpaceName(run.Spec.Application.Namespace, run.Spec.Slots.KeySpace)
	shown.Source, shown.Target = moves.Cells(run.Spec.Slots)
	for _, m := range moves.Progress(run) {
		move := &hubv1.Run_SlotMove{Slots: m.Slots, Source: m.From, Target: m.To, Phase: string(m.Phase), Reason: m.Reason, Message: m.Message,
			RowCount: m.Rows, CopiedRowCount: m.CopiedRows, LagBytes: m.LagBytes}
		if pause, measured := moves.Pause(&m); measured {
			move.Pause = durationpb.New(pause)
		}
		shown.SlotMoves = append(shown.SlotMoves, move)
	}
}

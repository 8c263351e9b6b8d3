package moves

import (
	"fmt"
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
)

// unbalanced has the slots 0-69 in a, 70-79 in b, and 80-99 and one pinned key in c.
func unbalanced() *v1alpha1.KeySpace {
	k := &v1alpha1.KeySpace{Spec: v1alpha1.KeySpaceSpec{Slots: 100}}
	for _, name := range []string{"a", "b", "c"} {
		k.Spec.Cells = append(k.Spec.Cells, v1alpha1.Cell{Name: name, Role: v1alpha1.CellKeyed, Weight: 1})
	}
	k.Spec.Cells = append(k.Spec.Cells, v1alpha1.Cell{Name: "global", Role: v1alpha1.CellGlobal, Weight: 1})
	k.Status.PinnedKeys = []string{"7"}
	k.Status.Ranges = []v1alpha1.SlotRange{{Last: 69, Cell: "a"}, {First: 70, Last: 79, Cell: "b"}, {First: 80, Last: 100, Cell: "c"}}
	return k
}

func TestPlans(t *testing.T) {
	k, lastKeyed := unbalanced(), unbalanced()
	lastKeyed.Cell("b").Role, lastKeyed.Cell("c").Role = v1alpha1.CellDraining, v1alpha1.CellDraining
	aborted := &v1alpha1.RecoveryRun{Spec: v1alpha1.RecoveryRunSpec{Slots: &v1alpha1.SlotMoves{Moves: []v1alpha1.SlotMove{
		{Slots: "0-9", From: "a", To: "b"}, {Slots: "65-74", From: "a", To: "c"}, {Slots: "65", From: "c", To: "b"}}}}}
	aborted.Status.SlotMoves = []v1alpha1.SlotMoveStatus{{SlotMove: aborted.Spec.Slots.Moves[0], Phase: v1alpha1.SlotsMoved}}
	for name, tc := range map[string]struct{ got, want string }{
		"slots are grouped by owner":                  {fmt.Sprint(To(k, slots.Set{{First: 60, Last: 89}}, "b")), "[{60-69 a b} {80-89 c b}]"},
		"slots in their target do not move":           {fmt.Sprint(To(k, slots.Set{{Last: 9}}, "a")), "[] <nil>"},
		"a slot beyond the pinned keys is refused":    {fmt.Sprint(To(k, slots.Set{{First: 100, Last: 101}}, "a")), "slots 101 do not exist"},
		"a global cell receives no slots":             {fmt.Sprint(To(k, slots.Set{{Last: 9}}, "global")), `its role in the KeySpace is "Global"`},
		"a rebalancing skips the global cell":         {fmt.Sprint(Rebalance(k)), "[{34-56 a b} {57-69 a c}]"},
		"a rebalancing leaves pinned keys":            {fmt.Sprint(Rebalance(lastKeyed)), "[{70-79 b a} {80-99 c a}]"},
		"a drain takes pins, and no other cell loses": {fmt.Sprint(Drain(k, "c", "")), "[{80-100 c b}]"},
		"a drain evens out the receivers":             {fmt.Sprint(Drain(k, "a", "")), "[{0-39 a b} {40-69 a c}]"},
		"a drain can have one target":                 {fmt.Sprint(Drain(k, "c", "a")), "[{80-100 c a}]"},
		"the last cell cannot be drained":             {fmt.Sprint(Drain(lastKeyed, "a", "")), "no other cell"},
		"a retry skips what has moved":                {fmt.Sprint(Remaining(k, aborted)), "[{65-69 a c} {65 c b}]"},
	} {
		if !strings.Contains(tc.got, tc.want) {
			t.Errorf("%s: got %s, want %s", name, tc.got, tc.want)
		}
	}
}

func TestFragmentedSlotsFitTheAPI(t *testing.T) {
	var set slots.Set
	for slot := int32(9000); slot < 10098; slot += 3 {
		set = append(set, slots.Span{First: slot, Last: slot + 1})
	}
	var parts []string
	for _, move := range fromTransfers([]slots.Transfer{{Slots: set}}) {
		if parts = append(parts, move.Slots); len(move.Slots) > 1024 {
			t.Errorf("a move has %d characters", len(move.Slots))
		}
	}
	if got := strings.Join(parts, ","); got != set.String() {
		t.Errorf("the moves have the slots %s", got)
	}
}

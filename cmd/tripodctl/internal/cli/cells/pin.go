package cells

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func newPinCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "pin NAMESPACE/KEYSPACE KEY --to CELL",
		Short: "Give one key a slot of its own, and move it to a cell",
		Long: `Give one key a slot of its own, and move it to a cell.

Use it for a test user, or for a customer who needs a particular cell. The command appends the
key to the KeySpace's spec.pinnedKeys, which holds up to 100 keys. A key cannot be unpinned, but
the same command moves it to another cell. Rebalancing does not move pinned keys.

If you sync the KeySpace from Git, add the key there first.`,
		Example: "  tripodctl cells pin bank/accounts 4711 --to ledger-c",
		Args:    cobra.ExactArgs(2),
	}
	to := targetFlag(c, "the cell to which the key's rows are moved")
	requireFlags(c, "to")
	bindOperation(c, conn, func(o *operation, args []string) error { return o.pin(args[1], *to) })
	return c
}

func (o *operation) pin(key, cell string) error {
	if number, err := strconv.ParseInt(key, 10, 64); err == nil && o.keySpace.Spec.KeyType != v1alpha1.KeyHashed {
		key = strconv.FormatInt(number, 10)
	}
	at, err := locate(o.keySpace, key)
	if err != nil {
		return err
	}
	if !at.Pinned {
		// A pin cannot be removed, so the hub first validates a move of the slot that has the key now.
		if err := o.request.Validate(o.cmd, o.api, &hubv1.MoveSlots{KeySpace: o.keySpaceName(), ToCell: cell,
			Selection: &hubv1.MoveSlots_Slots{Slots: fmt.Sprint(at.Slot)}}); err != nil {
			return err
		}
		if at.Slot, err = o.appendPin(key); err != nil {
			return err
		}
	}
	slot := fmt.Sprint(at.Slot)
	if o.request.DryRun() && !at.Pinned {
		o.printf("the hub would give key %s its own slot %s, so that its rows can move between shards separately. This is a dry run, "+
			"so nothing was changed",
			key, slot)
		if at.Cell == cell {
			return o.printPlan(nil)
		}
		return o.printPlan([]v1alpha1.SlotMove{{Slots: slot, From: at.Cell, To: cell}})
	}
	if err := o.await("key "+key+" has its own slot", func(k *v1alpha1.KeySpace) (string, error) {
		if slices.Contains(k.Status.PinnedKeys, key) {
			return "", nil
		}
		return "the hub has not given the key its own bucket yet (see status.pinnedKeys of the KeySpace)", nil
	}); err != nil {
		return err
	}
	o.printf("key %s now has its own slot %s, so its rows can move between cells separately from other keys", key, slot)
	return o.submit(&hubv1.MoveSlots{Selection: &hubv1.MoveSlots_Slots{Slots: slot}, ToCell: cell})
}

// appendPin returns the slot that the key will have.
func (o *operation) appendPin(key string) (slot int32, err error) {
	err = o.edit(func(k *v1alpha1.KeySpace) error {
		i := slices.IndexFunc(k.Spec.PinnedKeys, func(p v1alpha1.PinnedKey) bool { return p.Key == key })
		if i < 0 {
			i, k.Spec.PinnedKeys = len(k.Spec.PinnedKeys), append(k.Spec.PinnedKeys, v1alpha1.PinnedKey{Key: key})
		}
		slot = k.Spec.Slots + int32(i)
		return nil
	})
	return slot, err
}

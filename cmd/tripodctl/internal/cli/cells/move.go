package cells

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func newMoveCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "move NAMESPACE/KEYSPACE --slots SLOTS --to CELL",
		Short: "Move slots, with their rows, to another cell without losing writes",
		Long: `Move slots, with their rows, to another cell without losing writes.

Tripod copies the rows by logical replication while clients keep writing, and compares both
copies. It then closes the slots, confirms that the target has every write, and opens them there.
Only the transactions of these slots pause. Every replica of both cells must be running.

A move is rolled back if the pause exceeds --pause-limit, or if someone aborts the run. Slots
of several owners move one owner at a time, and completed moves stay in effect.`,
		Example: `  tripodctl cells move bank/accounts --slots 300-399 --to ledger-c --dry-run
  tripodctl cells move bank/accounts --slots 300-399,512 --to ledger-c --pause-limit 2s`,
		Args: cobra.ExactArgs(1),
	}
	slots := c.Flags().String("slots", "", "the slots and ranges to move, such as 300-399,512")
	to := targetFlag(c, "the cell to which the rows are moved")
	requireFlags(c, "slots", "to")
	bindOperation(c, conn, func(o *operation, _ []string) error {
		return o.submit(&hubv1.MoveSlots{Selection: &hubv1.MoveSlots_Slots{Slots: *slots}, ToCell: *to})
	})
	return c
}

func newRebalanceCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "rebalance NAMESPACE/KEYSPACE",
		Short: "Give each cell the share of the slots that corresponds to its weight",
		Long: `Give each cell the share of the slots that corresponds to its weight.

The command moves as few slots as possible. A cell with the role Draining gives up its slots.
Pinned keys stay where they are. The weights are in the KeySpace's spec.cells.`,
		Example: `  tripodctl cells rebalance bank/accounts --dry-run
  tripodctl cells rebalance bank/accounts`,
		Args: cobra.ExactArgs(1),
	}
	bindOperation(c, conn, func(o *operation, _ []string) error { return o.rebalance() })
	return c
}

func (o *operation) rebalance() error {
	return o.submit(&hubv1.MoveSlots{Selection: &hubv1.MoveSlots_Rebalance{Rebalance: true}})
}

func newDrainCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "drain NAMESPACE/KEYSPACE CELL [--to CELL]",
		Short: "Move all slots and pinned keys out of a cell",
		Long: `Move all slots and pinned keys out of a cell.

The command first gives the cell the role Draining, so that no later move fills it again. The
cell keeps running. Afterwards you can remove it from the KeySpace's spec.cells, or use it again
with "tripodctl cells add".

To empty a data center, use "tripodctl maintenance start" instead, which copies no rows.`,
		Example: `  tripodctl cells drain bank/accounts ledger-c --dry-run
  tripodctl cells drain bank/accounts ledger-c --to ledger-d`,
		Args: cobra.ExactArgs(2),
	}
	to := targetFlag(c, "the cell to which all rows are moved (default: spread over the other cells by weight)")
	bindOperation(c, conn, func(o *operation, args []string) error {
		return o.submit(&hubv1.MoveSlots{Selection: &hubv1.MoveSlots_DrainCell{DrainCell: args[1]}, ToCell: *to})
	})
	c.Annotations = completion.Args(completion.KeySpace, completion.Cell)
	return c
}

func targetFlag(c *cobra.Command, usage string) *string {
	to := c.Flags().String("to", "", usage)
	completion.Flag(c.Flags(), "to", completion.Cell)
	return to
}

func requireFlags(c *cobra.Command, names ...string) {
	for _, name := range names {
		_ = c.MarkFlagRequired(name) // It fails only for a flag that is not defined.
	}
}

package cells

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
	"tripod.dev/tripod/internal/cells/slots/moves"
)

func newAddCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "add NAMESPACE/KEYSPACE CELL [--home CLUSTER]",
		Short: "Add a cell, wait until it is ready, and give it its share of the slots",
		Long: `Add a cell, wait until it is ready, and give it its share of the slots.

The command appends the cell to the KeySpace's spec.cells, and the hub creates the cell's objects
from the template. Without a template, or with --existing, CELL names an Application that you
have created. An empty database gets the schema, roles and settings of spec.referenceCell, if that
is set. When the cell has its tables and all its replicas can take over, the command
rebalances the KeySpace. A cell with the role Draining gets the role Keyed again.

If you sync the KeySpace from Git, add the cell there first.`,
		Example: `  tripodctl cells add bank/accounts ledger-d --dry-run
  tripodctl cells add bank/accounts ledger-d --home north-2 --weight 2`,
		Args: cobra.ExactArgs(2),
	}
	cell := v1alpha1.Cell{Role: v1alpha1.CellKeyed}
	c.Flags().StringVar(&cell.Home, "home", "", "the cluster that normally runs the cell's primary (default: one in the center with the fewest cells)")
	completion.Flag(c.Flags(), "home", completion.Cluster)
	c.Flags().Int32Var(&cell.Weight, "weight", 1, "the cell's share of the slots, relative to the weights of the other cells")
	c.Flags().StringToStringVar(&cell.Values, "set", nil, "a variable for the template, as `NAME=VALUE`; can be repeated")
	existing := c.Flags().Bool("existing", false, "use the existing Application CELL, although the KeySpace has a template")
	noRebalance := c.Flags().Bool("no-rebalance", false, "stop when the cell is ready, and move no slots")
	bindOperation(c, conn, func(o *operation, args []string) error {
		if cell.Weight < 1 {
			return errors.New("--weight must be at least 1. Use --no-rebalance to add a cell without moving data to it")
		}
		if cell.Name = args[1]; *existing {
			cell.Origin = v1alpha1.CellExisting
		}
		return o.add(cell, !*noRebalance)
	})
	return c
}

func (o *operation) add(cell v1alpha1.Cell, rebalance bool) error {
	if err := o.edit(func(k *v1alpha1.KeySpace) error { return o.declare(k, cell) }); err != nil {
		return err
	}
	if o.request.DryRun() {
		o.printf("the hub would accept cell %s as a new shard, but nothing was changed, because this is a dry run", cell.Name)
		if rebalance {
			return o.printPlan(moves.Rebalance(o.keySpace))
		}
		return o.printPlan(nil)
	}
	o.printf("cell %s is now part of KeySpace %s/%s", cell.Name, o.keySpace.Namespace, o.keySpace.Name)
	if err := o.await("cell "+cell.Name+" is ready", func(k *v1alpha1.KeySpace) (string, error) { return o.whyCannotReceive(k, cell.Name) }); err != nil {
		return err
	}
	o.printf("cell %s is ready, with its primary in cluster %s", cell.Name, statusOf(o.keySpace, cell.Name).Primary)
	if rebalance {
		return o.rebalance()
	}
	return o.printPlan(nil)
}

// declare appends a cell to the spec. It accepts a cell that is listed already, unless a flag contradicts its entry.
func (o *operation) declare(k *v1alpha1.KeySpace, cell v1alpha1.Cell) error {
	listed := k.Cell(cell.Name)
	if listed == nil {
		k.Spec.Cells = append(k.Spec.Cells, cell)
		return nil
	}
	for _, flag := range []struct {
		name       string
		have, want any
	}{{"home", listed.Home, cell.Home}, {"weight", listed.Weight, cell.Weight}, {"set", listed.Values, cell.Values}, {"existing", listed.Origin, cell.Origin}} {
		if o.cmd.Flags().Changed(flag.name) && !reflect.DeepEqual(flag.have, flag.want) {
			return fmt.Errorf("cell %s already exists with settings that differ from --%s. Omit the flag, "+
				"or change the cell with `kubectl --context hub -n %s edit keyspace %s`", cell.Name, flag.name, k.Namespace, k.Name)
		}
	}
	if listed.Role == v1alpha1.CellDraining {
		listed.Role = v1alpha1.CellKeyed
	}
	return keyspaces.CheckTarget(k, cell.Name)
}

package cells

import (
	"fmt"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// location is the output of the command locate.
type location struct {
	Key     string `json:"key"`
	Slot    int32  `json:"slot"`
	Pinned  bool   `json:"pinned"`
	Cell    string `json:"cell"`
	Primary string `json:"primary"`
	Center  string `json:"center"`
	// MovingTo is set from the start of a move. Closed is true only during its write pause.
	MovingTo string `json:"movingTo,omitempty"`
	Closed   bool   `json:"closed"`
}

func newLocateCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "locate NAMESPACE/KEYSPACE KEY",
		Short: "Show the slot, the cell and the center of a key",
		Long: `Show the slot, the cell and the center of a key.

The command reads the hub's slot map, and does not check whether the key has any rows. Write a
UUID in lower case with hyphens, as PostgreSQL prints it. Put -- before a negative number.`,
		Example: `  tripodctl cells locate bank/accounts 4711
  tripodctl cells locate bank/accounts 4711 -o jsonpath='{.cell}'`,
		Args:        cobra.ExactArgs(2),
		Annotations: completion.FirstArg(completion.KeySpace),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, k, err := get(cmd.Context(), conn, args[0])
			if err != nil {
				return err
			}
			at, err := locate(k, args[1])
			if err != nil {
				return err
			}
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), at)
			}
			return output.Table(cmd.OutOrStdout(), []string{"KEY", "SLOT", "CELL", "PRIMARY", "CENTER", "STATE"},
				output.PlainRows([][]string{{at.Key, fmt.Sprint(at.Slot), at.Cell, at.Primary, at.Center, at.state()}}))
		},
	}
	output.Flag(c, &format, "table", "json")
	return c
}

func locate(k *v1alpha1.KeySpace, key string) (location, error) {
	slot, err := keyspaces.Scheme(k).Slot(key)
	if err != nil {
		return location{}, err
	}
	owner, found := keyspaces.Map(k).Find(slot)
	if !found {
		return location{}, errNoSlotMap(k)
	}
	cell := statusOf(k, owner.Cell)
	at := location{Key: key, Slot: slot, Pinned: slot >= k.Spec.Slots, Cell: owner.Cell, Primary: cell.Primary, Center: cell.Center,
		MovingTo: owner.MovingTo, Closed: owner.MovingTo != ""}
	if m := k.Status.Move; m != nil && m.From == owner.Cell && m.Phase != v1alpha1.SlotsReturning && m.Phase != v1alpha1.SlotsReturned {
		if moving, err := slots.Parse(m.Slots); err == nil && moving.Has(slot) {
			at.MovingTo = m.To
		}
	}
	return at, nil
}

func errNoSlotMap(k *v1alpha1.KeySpace) error {
	return fmt.Errorf("the keys of KeySpace %s are not assigned to cells yet. Run `tripodctl cells %[1]s` to see what the hub is waiting for",
		client.ObjectKeyFromObject(k))
}

func (at location) state() string {
	state := "open"
	if at.Closed {
		state = "closed"
	}
	if at.Pinned {
		state += ", pinned"
	}
	if at.MovingTo != "" {
		state += ", moving to " + at.MovingTo
	}
	return state
}

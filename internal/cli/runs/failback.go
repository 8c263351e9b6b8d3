package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewFailbackCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_FAILBACK}}
	c := &cobra.Command{
		Use:   "failback NAMESPACE/APPLICATION | --plan PLAN | --from-center CENTER | --from-region REGION [--pause-limit 10s]",
		Short: "Bring an application back to its home, as planned, and follow the run",
		Long: `Bring an application back to its home, as planned, and follow the run.

The home of a dataset is the first of its spec.members. A failback is a
switchover to it behind a gate, and refused with the reason while the home is
not a caught-up copy, was lost less than the application's hold time ago
(spec.failover.holdSeconds), or is held by a person (tripodctl hold). To move it
all the same: tripodctl switchover --to CLUSTER.

A plan, or everything that is active in a place and not at home, goes home in one
run, dependencies first and wave by wave, with one round of approvals. Where a gate
is shut, only what depends on that application stays behind.

` + oneMoveHelp + `

Exit code 2 also means that the run ended without the move: nothing was changed, or
the primary is where it was.`,
		Example: "  tripodctl failback pay/ledger\n  tripodctl failback --from-center north-2 --plan city",
		Args:    o.args, RunE: conn.WithAPI(o.run),
	}
	o.flags(c, "bring home")
	o.pauseLimitFlag(c)
	return c
}

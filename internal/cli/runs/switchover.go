package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewSwitchoverCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_SWITCHOVER}}
	c := &cobra.Command{
		Use:   "switchover NAMESPACE/APPLICATION | --from-center CENTER | --from-region REGION [--to PLACE] [--plan PLAN] [--pause-limit 10s]",
		Short: "Move a healthy application, or a place, as planned, without losing a write",
		Long: `Move a healthy application, or everything in a place, as planned, without losing a
write, and follow the run.

Writes are closed, the source stops in order, the target proves that it holds
everything, takes over and is opened: users notice a pause of about a second. Any
copy that receives the log can be the target, an asynchronous one too; without
--to the engine takes the best. If the pause takes longer than the limit, a side
is lost, or somebody aborts the run, the source is opened again. Once the target
is open there is no way back but another switchover.

` + oneMoveHelp + ` A switchover that has changed nothing ends when its source is lost,
and holds up no failover.

Exit code 2 also means that the run ended without the move: the source is the primary.`,
		Example: "  tripodctl switchover pay/ledger --to north-2\n  tripodctl switchover --from-center north-1 --to north-2\n  tripodctl run abort RUN",
		Args:    o.args, RunE: conn.WithAPI(o.run),
	}
	o.flags(c, "move")
	o.pauseLimitFlag(c)
	c.Flags().StringVar(&o.spec.To, "to", "", "the cluster that takes over, for a place also a center or region; empty lets the engine choose")
	return c
}

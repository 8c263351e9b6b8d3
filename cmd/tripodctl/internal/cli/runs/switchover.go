package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewSwitchoverCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_SWITCHOVER}}
	c := &cobra.Command{
		Use:   "switchover NAMESPACE/APPLICATION | --from-center CENTER | --from-region REGION [--to PLACE] [--plan PLAN] [--pause-limit 10s]",
		Short: "Move a healthy application, center or region without losing writes",
		Long: `Move a healthy application, center or region without losing writes.

Tripod blocks writes, shuts the primary down cleanly, confirms that the target has all data, and
promotes it. Clients see a pause of about one second. Any standby that is replicating can be the
target, including an asynchronous one. Without --to, Tripod chooses the best target.

The old primary accepts writes again if the pause exceeds --pause-limit, if either side fails, or if
someone aborts the run. After the target accepts writes, only another switchover moves the primary back.

` + oneMoveHelp + ` If the source fails before a switchover has changed anything,
the switchover ends and does not block a failover.

Exit code 2 also means that the run ended without moving the primary.`,
		Example: "  tripodctl switchover pay/ledger --to north-2\n  tripodctl switchover --from-center north-1 --to north-2\n  tripodctl run abort RUN",
		Args:    o.args, RunE: conn.WithAPI(o.run),
		Annotations: completion.FirstArg(completion.Application),
	}
	o.flags(c, "move")
	o.pauseLimitFlag(c)
	c.Flags().StringVar(&o.spec.To, "to", "", "the target cluster; with --from-center or --from-region, also a center or region (default: the best target)")
	completion.Flag(c.Flags(), "to", completion.Cluster)
	return c
}

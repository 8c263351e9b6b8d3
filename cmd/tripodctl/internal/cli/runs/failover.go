package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewFailoverCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_FAILOVER}}
	c := &cobra.Command{
		Use:   "failover NAMESPACE/APPLICATION | --from-center CENTER | --from-region REGION [--to PLACE] [--plan PLAN]",
		Short: "Fail over an application, or all applications in a center or region",
		Long: `Fail over an application, or all applications in a center or region.

Tripod first fences the primary and proves that it has stopped, even if it is healthy, so clients
see a short outage. For a healthy primary, prefer "tripodctl switchover", which can roll back.
Without --to, Tripod chooses the best target. The run waits for another user's approval if the
target may lack acknowledged writes, is in another region, or has just changed.

For a center or region, one parent run moves the applications, dependencies first, with one round
of approvals. Each application has its own run. With --plan, the plan selects the applications and
their waves. An application that fails blocks only those that depend on it.

` + oneMoveHelp + ` However, a failover replaces a run that has not changed
anything yet. It still requires the usual fencing and approvals.

If the target fails or refuses promotion after the old primary was fenced, the run waits for it.
Use --instead-of RUN to promote another replica, such as the old primary if it is back. Tripod then
also fences the first target. Writes that it may have acknowledged are reported as possible data
loss, which another user must accept. --instead-of also ends a run that has promoted its target
and is waiting for a later hook.`,
		Example: "  tripodctl failover pay/ledger --to north-2\n  tripodctl failover --from-center north-1 --plan city\n" +
			"  tripodctl failover pay/ledger --instead-of pay.ledger.7 --to south-1",
		Args: o.args, RunE: conn.WithAPI(o.run),
		Annotations: completion.FirstArg(completion.Application),
	}
	o.flags(c, "move")
	c.Flags().StringVar(&o.spec.To, "to", "", "the target cluster; with --from-center or --from-region, also a center or region (default: the best target)")
	completion.Flag(c.Flags(), "to", completion.Cluster)
	c.Flags().StringVar(&o.insteadOf, "instead-of", "", "the run to replace: a failover whose target cannot be promoted, "+
		"or a run that is waiting after its promotion; that run continues if the new one ends without changing anything")
	completion.Flag(c.Flags(), "instead-of", completion.Run)
	return c
}

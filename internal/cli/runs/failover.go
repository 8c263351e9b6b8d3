package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewFailoverCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_FAILOVER}}
	c := &cobra.Command{
		Use:   "failover NAMESPACE/APPLICATION | --from-center CENTER | --from-region REGION [--to PLACE] [--plan PLAN]",
		Short: "Move an application, or everything in a place, away from where it is active",
		Long: `Move an application, or everything in a place, away from where it is active, and
follow the run.

The primary is fenced first, and its stop is proven, whether it is healthy or
not: users notice a short pause. A healthy one is better moved with "tripodctl
switchover", which can go back. Without --to the engine takes the best target. A
target that may lack acknowledged writes, is in another region or has just
changed needs the approval of another person: the run then says so and waits.

A place moves in one run, dependencies first, with one round of approvals; each
application has a run of its own. With --plan it moves those that the plan selects,
in its waves. What fails holds what depends on it, and nothing else.

` + oneMoveHelp + ` But a failover takes the place of a run that has changed nothing,
whatever that run waits for; the failover needs its proofs and approvals as ever.

A failover whose target was lost or refuses after the old primary was fenced waits
for it. With --instead-of RUN another copy takes over, the old primary for instance
if it is back: the target is proven stopped, too, and what it may have acknowledged
is shown as the loss, which another person accepts. --instead-of also ends a run
that has moved the role and waits for a later hook.`,
		Example: "  tripodctl failover pay/ledger --to north-2\n  tripodctl failover --from-center north-1 --plan city\n" +
			"  tripodctl failover pay/ledger --instead-of pay.ledger.7 --to south-1",
		Args: o.args, RunE: conn.WithAPI(o.run),
	}
	o.flags(c, "move")
	c.Flags().StringVar(&o.spec.To, "to", "", "the cluster that takes over, for a place also a center or region; empty lets the engine choose")
	c.Flags().StringVar(&o.insteadOf, "instead-of", "", "a failover of the application whose target cannot take over, "+
		"or a run that waits after its promotion; that run goes on if the new one ends before it has changed anything")
	return c
}

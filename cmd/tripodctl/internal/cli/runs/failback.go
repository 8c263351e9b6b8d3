package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewFailbackCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_FAILBACK}}
	c := &cobra.Command{
		Use:   "failback NAMESPACE/APPLICATION | --plan PLAN | --from-center CENTER | --from-region REGION [--pause-limit 10s]",
		Short: "Switch an application back to its home cluster, and follow the run",
		Long: `Switch an application back to its home cluster, and follow the run.

A dataset's home is the first cluster in its spec.members. A failback is a switchover to that
cluster with extra checks. It is refused while the home replica has not caught up, while the home
failed less than spec.failover.holdSeconds ago, or while the home is held ("tripodctl hold").
To move the application anyway, use "tripodctl switchover --to CLUSTER".

With a plan, a center or a region, one run returns all selected applications that are not at home.
It moves dependencies first, wave by wave, with one round of approvals. An application that fails
the checks blocks only the applications that depend on it.

` + oneMoveHelp + `

Exit code 2 also means that the run ended without moving the primary.`,
		Example: "  tripodctl failback pay/ledger\n  tripodctl failback --from-center north-2 --plan city",
		Args:    o.args, RunE: conn.WithAPI(o.run),
		Annotations: completion.FirstArg(completion.Application),
	}
	o.flags(c, "bring home")
	o.pauseLimitFlag(c)
	return c
}

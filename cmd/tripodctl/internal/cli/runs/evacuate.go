package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func drains(run *hubv1.Run) bool {
	return run.GetAction() == hubv1.Run_MAINTENANCE || run.GetAction() == hubv1.Run_EVACUATE
}

// NewEvacuateCommand returns `tripodctl region evacuate`.
func NewEvacuateCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_EVACUATE}}
	c := &cobra.Command{
		Use:   "evacuate REGION",
		Short: "Move everything out of a healthy region, and wait until it is safe to shut down",
		Long: `Move everything out of a healthy region, and wait until it is safe to shut down.

The hub switches all primaries over without data loss, moves routes and workloads, and takes the
votes of the region's hub members. Primaries without another standby commit alone until the region
returns. The exit codes are those of tripodctl maintenance start.`,
		Example: "  tripodctl region evacuate north --reason 'yearly exercise'",
		Args:    cobra.ExactArgs(1),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			o.spec.FromRegion = args[0]
			return o.run(cmd, api, nil)
		}),
	}
	c.Flags().StringVar(&o.plan, "plan", "", "the RecoveryPlan for the applications that it selects, in both directions")
	completion.Flag(c.Flags(), "plan", completion.Plan)
	c.Flags().BoolVar(&o.detach, "detach", false, "do not wait")
	o.reasonFlags(c)
	o.follower.flags(c)
	return c
}

// NewReturnCommand returns `tripodctl region return`, which ends an evacuation as a maintenance is ended.
func NewReturnCommand(conn *hubconn.Connection) *cobra.Command {
	c := newMaintenanceEndCommand(conn)
	c.Use, c.Example, c.Annotations = "return REGION", "  tripodctl region return north", nil
	c.Short = "Bring a lost or evacuated region back into service"
	c.Long = c.Short + `.

The hub members of the region rejoin, its replicas resynchronize, and the applications switch back
in the waves of their plans. A database that has writes which the current primary lacks is saved
on its volume, and then re-cloned. Repeating the command follows the same run.

` + exitCodesHelp
	return c
}

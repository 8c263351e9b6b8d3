package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewDrillCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_DRILL}}
	c := &cobra.Command{
		Use:   "drill NAMESPACE/APPLICATION | --plan PLAN | --from-center CENTER | --from-region REGION [--in CLUSTER]",
		Short: "Promote and probe a copy of a standby's data, apart from production, and follow the run",
		Long: `Promote and probe a copy of a standby's data, apart from production, and follow the run.

In a namespace of its own, from which only the standby can be reached, a base copy
of it is made, promoted, written to and read; then all of it is removed.
Replication goes on all the time and no role moves. A loss, or a move of the
application, ends the drill at once. The cluster needs room on a node's disk for
one more copy. The result is in the run's journal and evidence, and in the
application's status.lastDrill.

With a plan or a place the applications are drilled in one run, wave by wave, each
in a run of its own: tripodctl run pause, resume, retry and abort steer it.

Of a plan's hooks a drill does only those with drills: Also or Only.

A drill is refused while a move of its application, or of its plan, is under way.
Exit code 2 means that the drill was refused or did not succeed; nothing of it is
left then either.`,
		Example: "  tripodctl drill pay/ledger --in north-2\n  tripodctl drill --plan city\n  tripodctl run abort RUN",
		Args:    o.args, RunE: conn.WithAPI(o.run),
	}
	o.flags(c, "drill")
	c.Flags().StringVar(&o.spec.To, "in", "", "the cluster whose standby is drilled; empty lets the engine choose")
	return c
}

package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewRestoreCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_RESTORE}}
	c := &cobra.Command{
		Use:   "restore NAMESPACE/APPLICATION --from BACKUP --to CLUSTER",
		Short: "Restore a verified backup, replacing an application or next to it",
		Long: `Restore a verified backup, replacing an application or next to it.

Nothing is changed until another user approves the run.

If the application's datasets are replicated, it keeps running. The backup's volumes and settings are
restored into a separate namespace, which the run names and which remains until you delete it.

If the application's Dataset has the driver velero, the application restarts from the backup, and
loses everything written after it. Before the restore, Tripod proves that the application has
stopped, or two users attest that its cluster is powered off.

CLUSTER may be the cluster in which the application runs. Volumes that a restore replaces are kept,
with the label tripod.dev/set-aside.

` + oneMoveHelp,
		Example: "  tripodctl backups files/archive\n  tripodctl restore files/archive --from archive-south-20261121-180000-5f3c9a1e --to north-2",
		Args:    cobra.ExactArgs(1), RunE: conn.WithAPI(o.run),
		Annotations: completion.FirstArg(completion.Application),
	}
	c.Flags().StringVar(&o.spec.Backup, "from", "", "a verified backup, as listed by tripodctl backups")
	c.Flags().StringVar(&o.spec.To, "to", "", "the cluster that restores it")
	completion.Flag(c.Flags(), "to", completion.Cluster)
	o.restoreFlags(c)
	return c
}

// NewReplaceCommand completes a command that requests the replacement of a Dataset's data. describe fills in the request for
// the command's argument, and returns the application as NAMESPACE/NAME.
func NewReplaceCommand(c *cobra.Command, conn *hubconn.Connection,
	describe func(*cobra.Command, string, *hubv1.StartRunRequest) (string, error)) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_RESTORE}}
	c.RunE = conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
		application, err := describe(cmd, args[0], o.spec)
		if err != nil {
			return err
		}
		return o.run(cmd, api, []string{application})
	})
	o.restoreFlags(c)
	return c
}

func (o *request) restoreFlags(c *cobra.Command) {
	c.Flags().StringVar(&o.plan, "plan", "", "the RecoveryPlan with the hooks and approvals")
	completion.Flag(c.Flags(), "plan", completion.Plan)
	c.Flags().BoolVar(&o.detach, "detach", false, "do not follow the run")
	c.Flags().BoolVar(&o.spec.ValidateOnly, "dry-run", false, "validate the request's names and your permissions, and start nothing")
	o.waitFlags(c)
}

package runs

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewRestoreCommand(conn *hubconn.Connection) *cobra.Command {
	o := &request{spec: &hubv1.StartRunRequest{Action: hubv1.Run_RESTORE}}
	c := &cobra.Command{
		Use:   "restore NAMESPACE/APPLICATION --from BACKUP --to CLUSTER",
		Short: "Restore a good backup, in place of an application or beside it",
		Long: `Restore a good backup, and follow the run. Nothing is changed before another person
has agreed.

An application whose datasets replicate goes on. The backup's volumes and settings are
restored beside it, into a namespace that the run names, and that stays until you delete it.

An application whose Dataset has the driver velero begins again with the backup, and
loses what was written after it. First the application is proven stopped where it runs, or two people
attest that its cluster is without power. Only then is the backup restored.

CLUSTER may be the one where the application runs. The volumes that a restore replaces
are kept, with the label tripod.dev/set-aside.

` + oneMoveHelp,
		Example: "  tripodctl backups files/archive\n  tripodctl restore files/archive --from archive-south-20261121-180000-5f3c9a1e --to north-2",
		Args:    cobra.ExactArgs(1), RunE: conn.WithAPI(o.run),
	}
	c.Flags().StringVar(&o.spec.Backup, "from", "", "a good backup, as tripodctl backups lists it")
	c.Flags().StringVar(&o.spec.To, "to", "", "the cluster that restores it")
	c.Flags().StringVar(&o.plan, "plan", "", "the RecoveryPlan with the hooks and approvals")
	c.Flags().BoolVar(&o.detach, "detach", false, "do not follow the run")
	c.Flags().BoolVar(&o.spec.ValidateOnly, "dry-run", false, "check the order's names and your rights, and start nothing")
	o.waitFlags(c)
	return c
}

// Package cli assembles tripodctl from its command groups, each of which is a package below this one.
package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/access"
	"tripod.dev/tripod/internal/cli/apps"
	"tripod.dev/tripod/internal/cli/audit"
	"tripod.dev/tripod/internal/cli/clusters"
	"tripod.dev/tripod/internal/cli/drivers"
	"tripod.dev/tripod/internal/cli/hubadmin"
	"tripod.dev/tripod/internal/cli/hubconn"
	"tripod.dev/tripod/internal/cli/login"
	"tripod.dev/tripod/internal/cli/placements"
	"tripod.dev/tripod/internal/cli/protection"
	"tripod.dev/tripod/internal/cli/runs"
	"tripod.dev/tripod/internal/cli/support"
	"tripod.dev/tripod/internal/cli/terminal"
	"tripod.dev/tripod/internal/cli/views"
)

// NewCommand returns the root command with all its subcommands.
func NewCommand(version string) *cobra.Command {
	var conn hubconn.Connection
	root := &cobra.Command{
		Use:     "tripodctl",
		Version: version,
		Short:   "Operate a Tripod hub: clusters, applications, recovery runs",
		Long: `Operate a Tripod hub.

The hub is found through a kubeconfig (--kubeconfig, or KUBECONFIG) and its
context "hub", or the current one. When TRIPOD_HUB or --hub lists the members
(HOST,HOST,HOST), one that does not answer is passed over.

Exit codes: 0 done, 1 failed, 2 the report was printed and something is not well, or
nothing was moved, 3 a run waits for a person, 4 what became of a run is not known.`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	conn.AddFlags(root.PersistentFlags())
	root.AddCommand(
		hubadmin.NewCommand(&conn),
		clusters.NewJoinTokenCommand(&conn),
		clusters.NewAgentManifestCommand(&conn, version),
		login.NewConsoleCommand(&conn),
		clusters.NewCommand(&conn),
		apps.NewCommand(&conn), views.NewListCommand(&conn),
		views.NewSearchCommand(&conn), views.NewDigestsCommand(&conn),
		placements.NewPlacementForCommand(&conn),
		placements.NewExplainCommand(&conn),
		placements.NewLeftBehindCommand(&conn),
		protection.NewProtectCommand(&conn),
		protection.NewRemoveCommand(&conn),
		apps.NewPlansCommand(&conn),
		apps.NewPreflightCommand(&conn),
		runs.NewSwitchoverCommand(&conn),
		runs.NewFailoverCommand(&conn),
		runs.NewFailbackCommand(&conn),
		apps.NewBackupsCommand(&conn), apps.NewBackupCommand(&conn), runs.NewRestoreCommand(&conn),
		clusters.NewHoldCommand(&conn), runs.NewMaintenanceCommand(&conn),
		runs.NewDrillCommand(&conn), apps.NewVerifyCommand(&conn),
		drivers.NewCommand(version),
		runs.NewRunsCommand(&conn),
		runs.NewRunCommand(&conn),
		runs.NewApproveCommand(&conn),
		runs.NewAttestCommand(&conn),
		audit.NewReportCommand(&conn), audit.NewComplianceCommand(&conn), support.NewCommand(&conn, version),
		audit.NewEvidenceCommand(&conn), audit.NewCommand(&conn), terminal.NewCommand(&conn),
		login.NewKubeconfigCommand(&conn), login.NewUserCertificateCommand(&conn), access.NewCommand(&conn),
	)
	addUsageToErrors(root)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w: `%s --help` lists the flags", err, c.CommandPath())
	})
	return root
}

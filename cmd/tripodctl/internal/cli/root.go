// Package cli assembles tripodctl from its command groups, each of which is a package below this one.
package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/access"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/apps"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/audit"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/cells"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/clusters"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/drivers"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/droproot"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubadmin"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/imports"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/isolations"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/login"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/placements"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/protection"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/regions"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/releases"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/restores"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/terminal"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/traffic"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/upgrade"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/views"
)

// NewCommand returns the root command with all its subcommands.
func NewCommand(version string) *cobra.Command {
	return newRoot(new(hubconn.Connection), version)
}

func newRoot(conn *hubconn.Connection, version string) *cobra.Command {
	root := &cobra.Command{
		Use:     "tripodctl",
		Version: version,
		Short:   "Manage a Tripod hub, its clusters, applications and recovery runs",
		Long: `Manage a Tripod hub, its clusters, applications and recovery runs.

tripodctl finds the hub in a kubeconfig (--kubeconfig or KUBECONFIG). It uses the context
"hub" if there is one, and otherwise the current context. If TRIPOD_HUB or --hub lists the
hub members (HOST,HOST,HOST), tripodctl skips any member that does not respond.

Exit codes:
  0  The command succeeded.
  1  The command failed.
  2  The report shows a problem, or nothing was moved.
  3  A run is waiting for an operator.
  4  The outcome of a run is unknown.`,
		Example: `  tripodctl apps
  tripodctl preflight pay/ledger
  tripodctl switchover pay/ledger --to north-2`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	conn.AddFlags(root.PersistentFlags())
	addCommands(root, conn, version)
	completion.Register(root, conn)
	addUsageToErrors(root)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w. Run `%s --help` to list the flags", err, c.CommandPath())
	})
	return root
}

// addCommands adds the subcommands in the groups that the help shows.
func addCommands(root *cobra.Command, conn *hubconn.Connection, version string) {
	group := func(id, title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, c := range commands {
			c.GroupID = id
		}
		root.AddCommand(commands...)
	}
	group("status", "Status Commands:",
		apps.NewCommand(conn), clusters.NewCommand(conn), clusters.NewCapacityCommand(conn), apps.NewPreflightCommand(conn), apps.NewPlansCommand(conn),
		apps.NewInspectionCommand(conn),
		apps.NewDependenciesCommand(conn),
		views.NewListCommand(conn), views.NewSearchCommand(conn), login.NewConsoleCommand(conn), login.NewManualCommand())
	group("recovery", "Failover and Maintenance Commands:",
		runs.NewSwitchoverCommand(conn), runs.NewFailoverCommand(conn), runs.NewFailbackCommand(conn), runs.NewDrillCommand(conn),
		runs.NewRunsCommand(conn), runs.NewRunCommand(conn), runs.NewApproveCommand(conn), runs.NewAttestCommand(conn),
		clusters.NewHoldCommand(conn), runs.NewMaintenanceCommand(conn), regions.NewCommand(conn), traffic.NewCommand(conn), cells.NewCommand(conn))
	group("data", "Data Protection Commands:",
		newProtectCommand(conn), droproot.NewCommand(conn), imports.NewCommand(conn), apps.NewVerifyCommand(conn),
		apps.NewBackupsCommand(conn), apps.NewBackupCommand(conn), protection.NewArchiveKeyCommand(conn), restores.Extend(runs.NewRestoreCommand(conn), conn))
	group("placement", "Placement Commands:",
		placements.NewPlacementForCommand(conn), placements.NewExplainCommand(conn), placements.NewLeftBehindCommand(conn),
		placements.NewImagesCommand(conn), releases.NewCommand(conn))
	group("admin", "Hub and Cluster Administration Commands:",
		hubadmin.NewCommand(conn), clusters.NewAgentManifestCommand(conn, version), clusters.NewJoinTokenCommand(conn),
		upgrade.NewCommand(conn), newRemoveCommand(conn))
	group("access", "Access Commands:",
		login.NewKubeconfigCommand(conn), login.NewUserCertificateCommand(conn), access.NewCommand(conn), terminal.NewCommand(conn))
	group("audit", "Audit Commands:",
		audit.NewReportCommand(conn), audit.NewComplianceCommand(conn), audit.NewEvidenceCommand(conn), audit.NewCommand(conn))
	group("troubleshooting", "Troubleshooting Commands:",
		isolations.NewIsolateCommand(conn), isolations.NewCommand(conn),
		newSupportCommand(conn, version), views.NewDigestsCommand(conn), drivers.NewCommand(version))
}

// Command tripodctl is the operator's door to a Tripod hub. It is also usable
// as `kubectl tripod` when it is on the PATH as kubectl-tripod.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// Exit codes mean something to scripts.
const (
	exitFailed   = 1 // the command could not do what was asked
	exitNotReady = 2 // the command worked and what it reports is not well
	exitAsks     = 3 // the run waits for a person
	exitUnknown  = 4 // the run may go on, or have ended
)

// errNotReady ends the program with exitNotReady after the report was printed.
var errNotReady = errors.New("not ready")

// errAsks and errUnknown end the program with exitAsks and exitUnknown.
var errAsks, errUnknown = errors.New("waits for a person"), errors.New("cannot say")

// version is set by the linker.
var version = "dev"

func main() { os.Exit(run()) }

// run is the program; it returns the exit code.
func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := newCommand().ExecuteContext(ctx)
	code := exitCode(err)
	if code != 0 && code != exitNotReady {
		fmt.Fprintln(os.Stderr, "tripodctl:", explain(err))
	}
	return code
}

func exitCode(err error) int {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errNotReady):
		return exitNotReady
	case errors.Is(err, errAsks):
		return exitAsks
	case errors.Is(err, errUnknown):
		return exitUnknown
	}
	return exitFailed
}

func newCommand() *cobra.Command {
	var door connection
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
	door.flags(root.PersistentFlags())
	root.AddCommand(
		newHubCommand(&door),
		newJoinTokenCommand(&door),
		newAgentManifestCommand(&door),
		newConsoleCommand(&door),
		newClustersCommand(&door),
		newAppsCommand(&door), newListCommand(&door),
		newSearchCommand(&door), newDigestsCommand(&door),
		newPlacementForCommand(&door),
		newExplainCommand(&door),
		newLeftBehindCommand(&door),
		newProtectCommand(&door),
		newRemoveCommand(&door),
		newPlansCommand(&door),
		newPreflightCommand(&door),
		newSwitchoverCommand(&door),
		newFailoverCommand(&door),
		newFailbackCommand(&door),
		newBackupsCommand(&door), newBackupCommand(&door), newRestoreCommand(&door),
		newHoldCommand(&door), newMaintenanceCommand(&door),
		newDrillCommand(&door), newVerifyCommand(&door),
		newDriverCommand(),
		newRunsCommand(&door),
		newRunCommand(&door),
		newApproveCommand(&door),
		newAttestCommand(&door),
		newReportCommand(&door), newComplianceCommand(&door), newSupportBundleCommand(&door),
		newEvidenceCommand(&door), newAuditCommand(&door), newTerminalCommand(&door),
		newKubeconfigCommand(&door), newUserCertificateCommand(&door), newAccessCommand(&door),
	)
	sayUsage(root)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w: `%s --help` lists the flags", err, c.CommandPath())
	})
	return root
}

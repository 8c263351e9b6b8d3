// Package droproot has the command that makes an existing Dataset's guards run without root (docs/non-root.md).
package droproot

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
)

const help = `Make tripod-guard run as the database's user instead of root.

The command edits the Dataset's StatefulSet in the hub, and Tripod restarts the replicas one at a
time. The first rollout adds an init container that changes the owner of root's files on the volume.
The second rollout removes that container. Each rollout includes one switchover.

Without --yes, the command only prints the steps. If the command is interrupted, run it again.`

// NewCommand returns the command drop-root.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var confirmed, keepChown bool
	var timeout time.Duration
	c := &cobra.Command{
		Use: "drop-root NAMESPACE/DATASET", Short: "Run a protected database's guards without root", Long: help,
		Example: "  tripodctl drop-root shop/postgres --yes", Args: cobra.ExactArgs(1), Annotations: completion.FirstArg(completion.Dataset),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			namespace, name, _ := strings.Cut(args[0], "/")
			if namespace == "" || name == "" {
				return fmt.Errorf("the argument %q does not have the form NAMESPACE/DATASET. Run `kubectl --context hub get dset -A` to list them", args[0])
			}
			var change changeover
			if change.config, err = conn.SingleMemberConfig(cmd.Context()); err != nil {
				return err
			}
			if change.hub, err = procedure.NewClient(change.config); err != nil {
				return err
			}
			steps, err := change.plan(cmd.Context(), client.ObjectKey{Namespace: namespace, Name: name}, keepChown)
			if err != nil {
				return err
			}
			if confirmed {
				return steps.Run(cmd.Context(), cmd.OutOrStdout(), timeout)
			}
			steps.Print(cmd.OutOrStdout())
			return nil
		},
	}
	c.Flags().BoolVar(&confirmed, "yes", false, "perform the steps; without this flag they are only printed")
	c.Flags().BoolVar(&keepChown, "keep-init-container", false, "keep the init container that changes the files' owner, for storage that ignores fsGroup")
	c.Flags().DurationVar(&timeout, "timeout", 15*time.Minute, "timeout for each step")
	return c
}

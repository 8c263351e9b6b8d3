package traffic

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/internal/traffic/routestatus"
	"tripod.dev/tripod/internal/traffic/trafficshift"
)

const defaultTimeout = time.Minute

var errTimeoutFlag = errors.New("--timeout must be positive, for instance 30s")

func newWaitCommand(conn *hubconn.Connection) *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "wait NAMESPACE/NAME",
		Short: "Wait until every cluster serves the current route of a GlobalService",
		Long: `Wait until every cluster serves the current route of a GlobalService.

The command does not wait for lost clusters or for the caches of DNS resolvers. After the
timeout it prints what is missing, and exits with code 1.`,
		Example:     "  tripodctl traffic wait pay/ledger-api --timeout 30s",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.GlobalService),
		RunE: func(cmd *cobra.Command, args []string) error {
			if timeout <= 0 {
				return errTimeoutFlag
			}
			api, g, err := get(cmd.Context(), conn, args[0])
			if err != nil {
				return err
			}
			if g, err = trafficshift.AwaitProof(cmd.Context(), api, client.ObjectKeyFromObject(g), timeout); err != nil {
				return fmt.Errorf("the route of GlobalService %s is not confirmed to be in effect: %w", args[0], printableError{err})
			}
			fmt.Fprintf(cmd.OutOrStdout(), "the route of GlobalService %s (version %d) is %s\n", args[0], g.Status.Epoch, describeProof(g))
			printProblems(cmd.ErrOrStderr(), routestatus.Summarize(g))
			return nil
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", defaultTimeout, "how long to wait")
	return c
}

package protection

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/removal"
)

func NewRemoveCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "remove",
		Short: "Remove a database's protection, a cluster, an agent or the whole hub",
		Long: `Remove a database's protection, a cluster, an agent or the whole hub.

Each subcommand prints its steps, and performs them only with --yes. It refuses to do anything that
would stop a database. If it is interrupted, run it again.`,
		Example: `  tripodctl remove protection shop/postgres
  tripodctl remove cluster south-1 --yes`,
	}
	atHub := func(prepare func(context.Context, *removal.Hub, []string) (*removal.Steps, error)) prepareFunc {
		return func(ctx context.Context, args []string) (*removal.Steps, error) {
			hub, err := removalHub(ctx, conn)
			if err != nil {
				return nil, err
			}
			return prepare(ctx, hub, args)
		}
	}
	c.AddCommand(
		removalCommand("protection NAMESPACE/DATASET", "Turn a protected database back into a plain one in its primary's cluster", 1,
			atHub(func(ctx context.Context, hub *removal.Hub, args []string) (*removal.Steps, error) {
				namespace, name, _ := strings.Cut(args[0], "/")
				if namespace == "" || name == "" {
					return nil, fmt.Errorf("the argument %q does not have the form NAMESPACE/DATASET. "+
						"Run `kubectl --context hub get dset -A` to list the datasets", args[0])
				}
				return hub.Protection(ctx, client.ObjectKey{Namespace: namespace, Name: name})
			})),
		removalCommand("cluster CLUSTER", "Remove a cluster from the fleet, and leave its workloads running", 1,
			atHub(func(ctx context.Context, hub *removal.Hub, args []string) (*removal.Steps, error) {
				return hub.Cluster(ctx, args[0])
			})),
		removalCommand("hub", "Remove every cluster from the fleet, so that the hub members can be erased", 0,
			atHub(func(ctx context.Context, hub *removal.Hub, _ []string) (*removal.Steps, error) { return hub.Fleet(ctx) })),
		newRemoveAgentCommand(conn),
	)
	return c
}

func newRemoveAgentCommand(conn *hubconn.Connection) *cobra.Command {
	var namespace string
	c := removalCommand("agent --context CONTEXT", "Uninstall Tripod from a cluster that has left the fleet, without contacting the hub", 0,
		func(ctx context.Context, _ []string) (*removal.Steps, error) {
			config, err := conn.ClusterConfig()
			if err != nil {
				return nil, err
			}
			return removal.Agent(ctx, config, namespace)
		})
	c.Flags().StringVarP(&namespace, "namespace", "n", "tripod-system", "the agent's namespace")
	return c
}

// prepareFunc reads the current state and changes nothing.
type prepareFunc func(ctx context.Context, args []string) (*removal.Steps, error)

func removalCommand(use, short string, arguments int, prepare prepareFunc) *cobra.Command {
	example := strings.NewReplacer("NAMESPACE/DATASET", "shop/postgres", "CLUSTER", "south-1", "CONTEXT", "south-1").Replace(use)
	var confirmed bool
	var limit time.Duration
	c := &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(arguments),
		Example: "  tripodctl remove " + example + "\n  tripodctl remove " + example + " --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			steps, err := prepare(cmd.Context(), args)
			if err != nil {
				return err
			}
			if !confirmed {
				steps.Print(cmd.OutOrStdout())
				return nil
			}
			return steps.Run(cmd.Context(), cmd.OutOrStdout(), limit)
		},
	}
	c.Flags().BoolVar(&confirmed, "yes", false, "perform the steps; without this flag they are only printed")
	c.Flags().DurationVar(&limit, "timeout", 5*time.Minute, "timeout for each step")
	return c
}

func removalHub(ctx context.Context, c *hubconn.Connection) (*removal.Hub, error) {
	config, err := c.SingleMemberConfig(ctx)
	if err != nil {
		return nil, err
	}
	return removal.NewHub(config)
}

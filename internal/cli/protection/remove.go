package protection

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/cli/hubconn"
	"tripod.dev/tripod/internal/cli/removal"
)

func NewRemoveCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "remove",
		Short: "Leave: take the protection from a database, a cluster from the fleet, or Tripod away",
		Long: `Each of these commands prints its steps, and carries them out with --yes. It
refuses what would stop a database. After an interruption, enter it again.`,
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
		removalCommand("protection NAMESPACE/DATASET", "Let a database go on as a plain PostgreSQL in its primary's cluster", 1,
			atHub(func(ctx context.Context, hub *removal.Hub, args []string) (*removal.Steps, error) {
				namespace, name, _ := strings.Cut(args[0], "/")
				if namespace == "" || name == "" {
					return nil, fmt.Errorf("%q is not NAMESPACE/DATASET: `kubectl --context hub get dset -A` lists the datasets", args[0])
				}
				return hub.Protection(ctx, client.ObjectKey{Namespace: namespace, Name: name})
			})),
		removalCommand("cluster CLUSTER", "Take a cluster out of the fleet; its workloads go on", 1,
			atHub(func(ctx context.Context, hub *removal.Hub, args []string) (*removal.Steps, error) {
				return hub.Cluster(ctx, args[0])
			})),
		removalCommand("hub", "Take every cluster out of the fleet, so that the hub's members can be erased", 0,
			atHub(func(ctx context.Context, hub *removal.Hub, _ []string) (*removal.Steps, error) { return hub.Fleet(ctx) })),
		newRemoveAgentCommand(conn),
	)
	return c
}

func newRemoveAgentCommand(conn *hubconn.Connection) *cobra.Command {
	var namespace string
	c := removalCommand("agent --context CONTEXT", "Take Tripod out of a cluster that has left the fleet; the hub is not asked", 0,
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
	var confirmed bool
	var limit time.Duration
	c := &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(arguments),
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
	c.Flags().BoolVar(&confirmed, "yes", false, "carry the steps out; without it they are only printed")
	c.Flags().DurationVar(&limit, "timeout", 5*time.Minute, "the most that one step may take")
	return c
}

func removalHub(ctx context.Context, c *hubconn.Connection) (*removal.Hub, error) {
	config, err := c.SingleMemberConfig(ctx)
	if err != nil {
		return nil, err
	}
	return removal.NewHub(config)
}

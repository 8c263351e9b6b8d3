package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/removal"
)

func newRemoveCommand(door *connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "remove",
		Short: "Leave: take the protection from a database, a cluster from the fleet, or Tripod away",
		Long: `Each of these commands prints its steps, and carries them out with --yes. It
refuses what would stop a database. After an interruption, enter it again.`,
	}
	atHub := func(prepare func(context.Context, *removal.Hub, []string) (*removal.Steps, error)) preparation {
		return func(ctx context.Context, args []string) (*removal.Steps, error) {
			hub, err := door.removalHub(ctx)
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
		newRemoveAgentCommand(door),
	)
	return c
}

func newRemoveAgentCommand(door *connection) *cobra.Command {
	var namespace string
	c := removalCommand("agent --context CONTEXT", "Take Tripod out of a cluster that has left the fleet; the hub is not asked", 0,
		func(ctx context.Context, _ []string) (*removal.Steps, error) {
			config, err := door.clusterItself()
			if err != nil {
				return nil, err
			}
			return removal.Agent(ctx, config, namespace)
		})
	c.Flags().StringVarP(&namespace, "namespace", "n", "tripod-system", "the agent's namespace")
	return c
}

// preparation reads what is there, and changes nothing.
type preparation func(ctx context.Context, args []string) (*removal.Steps, error)

func removalCommand(use, short string, arguments int, prepare preparation) *cobra.Command {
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

func (c *connection) removalHub(ctx context.Context) (*removal.Hub, error) {
	config, err := c.oneMember(ctx)
	if err != nil {
		return nil, err
	}
	return removal.NewHub(config)
}

// oneMember names a member that answers: the stream of an exec uses no dialer of ours.
func (c *connection) oneMember(ctx context.Context) (*rest.Config, error) {
	config, err := c.restConfig()
	if err != nil {
		return nil, err
	}
	member, err := firstMember(ctx, c.members(config))
	if err != nil {
		return nil, err
	}
	config.Host = "https://" + member
	return config, nil
}

// clusterItself is the context that --context names, taken as a cluster's own API server.
func (c *connection) clusterItself() (*rest.Config, error) {
	if c.context == "" {
		return nil, errors.New("name the cluster by --context, of the kubeconfig with which its agent was installed")
	}
	raw, name, err := c.load()
	if err != nil {
		return nil, err
	}
	if used := raw.Contexts[name]; len(extended(raw.Clusters[used.Cluster])) > 0 {
		return nil, fmt.Errorf("context %s leads to the hub: give the cluster's own --kubeconfig and --context", name)
	}
	return clientcmd.NewNonInteractiveClientConfig(*raw, name, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
}

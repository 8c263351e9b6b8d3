// Package isolations has the commands that isolate pods and nodes, list the isolations, and release them.
package isolations

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// NewIsolateCommand returns `tripodctl isolate`.
func NewIsolateCommand(conn *hubconn.Connection) *cobra.Command {
	var isolation v1alpha1.Isolation
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "isolate (pod NAMESPACE/NAME | node NAME) --cluster CLUSTER [--reason TEXT]",
		Short: "Take a pod or node out of service, and keep it for diagnosis",
		Long: `Take a pod or node out of service, and keep it for diagnosis.

An isolated pod leaves its Services and keeps running, while its ReplicaSet starts a
replacement. An isolated node is cordoned, its stateless pods are evicted, and its primaries
are switched over. The agent refuses to isolate the last serving pod or node.`,
		Example: "  tripodctl isolate pod pay/api-6d4cf56db6-x2k8p --cluster north-1 --reason 'slow responses'\n  tripodctl isolate node worker-7 --cluster north-1",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch namespace, name, qualified := strings.Cut(args[1], "/"); {
			case isolation.Spec.Cluster == "":
				return fmt.Errorf("name the cluster of %s with --cluster", args[1])
			case args[0] == "pod" && qualified:
				isolation.Namespace, isolation.Spec.Kind, isolation.Spec.Name = namespace, v1alpha1.IsolatePod, name
			case args[0] == "node" && !qualified:
				isolation.Namespace, isolation.Spec.Kind, isolation.Spec.Name = v1alpha1.NamespaceSystem, v1alpha1.IsolateNode, args[1]
			default:
				return fmt.Errorf("cannot isolate %q: write `pod NAMESPACE/NAME` or `node NAME`", strings.Join(args, " "))
			}
			api, err := conn.Client()
			if err != nil {
				return err
			}
			isolation.GenerateName = args[0] + "-"
			if err := api.Create(cmd.Context(), &isolation); err != nil {
				return fmt.Errorf("cannot request the isolation of %s: %w", args[1], err)
			}
			if err := await(cmd, api, &isolation, timeout, func() bool { return isolation.Status.IsolatedAt != nil }); err != nil {
				return err
			}
			if isolation.Status.IsolatedAt == nil {
				return fmt.Errorf("%s was not isolated (%s)", args[1], output.OneLine(isolation.Status.Reason))
			}
			return nil
		},
	}
	c.Flags().StringVar(&isolation.Spec.Cluster, "cluster", "", "the cluster of the pod or node")
	c.Flags().StringVar(&isolation.Spec.Cause, "reason", "a user requested the isolation", "the reason, which other users will see")
	c.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait for the agent")
	completion.Flag(c.Flags(), "cluster", completion.Cluster)
	return c
}

// await refreshes an Isolation until it has finished or done is true, and then prints its status.
func await(cmd *cobra.Command, api client.Client, isolation *v1alpha1.Isolation, timeout time.Duration, done func() bool) error {
	key := client.ObjectKeyFromObject(isolation)
	err := wait.PollUntilContextTimeout(cmd.Context(), 250*time.Millisecond, timeout, true, func(ctx context.Context) (bool, error) {
		err := api.Get(ctx, key, isolation)
		return isolation.Status.EndedAt != nil || done(), err
	})
	if err != nil {
		return fmt.Errorf("the outcome of Isolation %s is unknown, and the agent may still act: %w. Run `tripodctl isolations`", key, err)
	}
	fmt.Fprintln(cmd.OutOrStdout(), output.OneLine(fmt.Sprintf("Isolation %s is %s: %s", key, isolation.Status.Phase, isolation.Status.Message)))
	return nil
}

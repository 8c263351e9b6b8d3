package isolations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// NewCommand returns `tripodctl isolations`.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var namespace, format string
	c := &cobra.Command{
		Use:     "isolations",
		Short:   "List the isolations of pods and nodes, oldest first",
		Example: "  tripodctl isolations -n pay",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := conn.Isolations(cmd.Context(), namespace)
			if err != nil {
				return fmt.Errorf("cannot list isolations: %w", err)
			}
			slices.SortStableFunc(all, func(a, b v1alpha1.Isolation) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), all)
			}
			if len(all) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no isolations found")
				return nil
			}
			var rows [][]string
			for _, o := range all {
				rows = append(rows, []string{o.Namespace + "/" + o.Name, o.Spec.Cluster, string(o.Spec.Kind) + " " + o.Spec.Name,
					cmp.Or(string(o.Status.Phase), "Pending"), o.Status.Reason, output.Age(o.CreationTimestamp.Time), o.Spec.Cause, o.Status.Message})
			}
			return output.Table(cmd.OutOrStdout(), []string{"NAME", "CLUSTER", "TARGET", "PHASE", "REASON", "AGE", "CAUSE", "MESSAGE"}, output.PlainRows(rows))
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.ListFlags(c, &format, "table", "json")
	c.AddCommand(newReleaseCommand(conn))
	return c
}

func newReleaseCommand(conn *hubconn.Connection) *cobra.Command {
	var timeout time.Duration
	c := &cobra.Command{
		Use:     "release NAMESPACE/NAME",
		Short:   "End an isolation: delete the pod with its evidence, or uncordon the node",
		Example: "  tripodctl isolations release pay/pod-7hq2m",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			namespace, name, qualified := strings.Cut(args[0], "/")
			if !qualified {
				return fmt.Errorf("%q is not NAMESPACE/NAME. Run `tripodctl isolations` to list the names", args[0])
			}
			api, err := conn.Client()
			if err != nil {
				return err
			}
			isolation := &v1alpha1.Isolation{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
			if err := api.Patch(cmd.Context(), isolation, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"state":"Released"}}`))); err != nil {
				return fmt.Errorf("cannot release Isolation %s: %w", args[0], err)
			}
			return await(cmd, api, isolation, timeout, func() bool { return isolation.Status.Phase == v1alpha1.IsolationWithheld })
		},
	}
	c.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait for the agent")
	return c
}

// Package placements has the commands that write, explain and preview placements.
package placements

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/explanation"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func NewExplainCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace, file string
	c := &cobra.Command{
		Use:   "placement [NAMESPACE/]NAME",
		Short: "Show the status of a placement's objects in each cluster, or preview a change",
		Long: `Show the status of a placement's objects in each cluster, or preview a change.

The output shows why each cluster was or was not selected. For each object, it shows whether the
current version was sent, was applied and is healthy, or what is missing. For each autoscaler, it
shows the bounds and the pods in each cluster, and their total.

--diff shows what would be created, changed, deleted and left behind in each cluster if you applied
FILE. FILE contains the placement, templates, or both. Nothing is changed.`,
		Example: `  tripodctl explain placement shop -n shop
  tripodctl explain placement shop/shop --diff changed.yaml`,
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Placement),
		RunE: func(cmd *cobra.Command, args []string) error {
			key := client.ObjectKey{Namespace: namespace, Name: args[0]}
			if before, after, both := strings.Cut(args[0], "/"); both {
				key = client.ObjectKey{Namespace: before, Name: after}
			}
			if file != "" {
				return showDiff(cmd, conn, key, file, format)
			}
			e, err := getExplanation(cmd.Context(), conn, key)
			switch {
			case err != nil:
				return err
			case format == "json":
				return output.JSON(cmd.OutOrStdout(), e)
			}
			return printExplanation(cmd.OutOrStdout(), e)
		},
	}
	c.Flags().StringVarP(&namespace, "namespace", "n", metav1.NamespaceDefault, "namespace of the placement")
	c.Flags().StringVar(&file, "diff", "", "a `FILE` of changed manifests; - is standard input")
	output.Flag(c, &format, "table", "json")
	parent := &cobra.Command{
		Use:     "explain",
		Short:   "Explain the hub's decisions about an object",
		Example: "  tripodctl explain placement shop/shop",
	}
	parent.AddCommand(c)
	return parent
}

func getExplanation(ctx context.Context, c *hubconn.Connection, key client.ObjectKey) (*explanation.Placement, error) {
	var answer struct {
		explanation.Placement
		Kind string `json:"kind"`
	}
	route := path.Join("/apis", v1alpha1.GroupVersion.String(), "namespaces", key.Namespace, "placements", key.Name)
	if err := c.GetJSON(ctx, route, &answer, explanation.Parameter); err != nil {
		return nil, fmt.Errorf("cannot explain placement %s: %w", key, err)
	}
	if answer.Kind != "" {
		return nil, fmt.Errorf("the hub returned no explanation for placement %s. Try again shortly. If the error persists, upgrade the hub", key)
	}
	return &answer.Placement, nil
}

func printExplanation(w io.Writer, e *explanation.Placement) error {
	approval := map[bool]string{true: "yes", false: "no"}
	var decisions, objects [][]string
	for _, d := range e.Decisions {
		decisions = append(decisions, []string{d.Cluster, approval[d.Chosen], d.Because})
	}
	for _, o := range e.Objects {
		objects = append(objects, []string{o.Kind + "/" + o.Name, o.Cluster, approval[o.Sent], approval[o.Applied], approval[o.Healthy], output.OneLine(o.Missing)})
	}
	for _, c := range e.Conditions {
		if c.Type == v1alpha1.ConditionApplied || c.Type == v1alpha1.ConditionHealthy {
			c.Message = "" // the table has it
		}
		fmt.Fprintln(w, output.OneLine(fmt.Sprintf("%s: %s. %s", c.Type, c.Status, c.Message)))
	}
	fmt.Fprintln(w)
	if err := output.Table(w, []string{"CLUSTER", "CHOSEN", "BECAUSE"}, decisions); err != nil {
		return err
	}
	if err := printAutoscalers(w, e.Autoscalers); err != nil {
		return err
	}
	fmt.Fprintln(w)
	return output.Table(w, []string{"OBJECT", "CLUSTER", "SENT", "APPLIED", "HEALTHY", "MISSING"}, objects)
}

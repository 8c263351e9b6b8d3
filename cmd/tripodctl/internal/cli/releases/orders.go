package releases

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// orderArgument gives a command its argument and -n. The result parses the argument into an order that has only a name.
func orderArgument(c *cobra.Command) func(argument string) (*v1alpha1.ReleaseOrder, error) {
	namespace := c.Flags().StringP("namespace", "n", metav1.NamespaceDefault, "namespace of the release order")
	c.Use, c.Args, c.Annotations = c.Use+" [NAMESPACE/]ORDER", cobra.ExactArgs(1), completion.FirstArg(completion.ReleaseOrder)
	return func(argument string) (*v1alpha1.ReleaseOrder, error) {
		order := &v1alpha1.ReleaseOrder{}
		order.Namespace, order.Name, _ = strings.Cut(hubconn.Qualified(*namespace, argument), "/")
		if _, valid := releaseorder.ParseResourceName(releaseorder.ResourceName(order)); !valid {
			return nil, fmt.Errorf("%q is not the name of a release order. Use NAMESPACE/NAME, such as pay/friday", argument)
		}
		return order, nil
	}
}

// onOrder runs a command with the order that its argument names.
func onOrder(c *cobra.Command, conn *hubconn.Connection, run func(*cobra.Command, hubconn.API, *v1alpha1.ReleaseOrder) error) {
	parse := orderArgument(c)
	c.RunE = conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
		order, err := parse(args[0])
		if err != nil {
			return err
		}
		if order, err = readOrder(cmd.Context(), api, order); err != nil {
			return err
		}
		return run(cmd, api, order)
	})
}

func requestFor(order *v1alpha1.ReleaseOrder) *hubv1.GetReleaseOrderRequest {
	return &hubv1.GetReleaseOrderRequest{Name: releaseorder.ResourceName(order), Uid: string(order.UID), View: hubv1.View_FULL}
}

func readOrder(ctx context.Context, api hubconn.API, order *v1alpha1.ReleaseOrder) (*v1alpha1.ReleaseOrder, error) {
	current, err := api.GetReleaseOrder(ctx, requestFor(order))
	if err != nil {
		return nil, err
	}
	return hubconn.ObjectOf[v1alpha1.ReleaseOrder](current)
}

func nameOf(order *v1alpha1.ReleaseOrder) string { return order.Namespace + "/" + order.Name }

func newListCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:     "list",
		Short:   "List release orders, oldest first",
		Example: "  tripodctl release list\n  tripodctl release list -n pay --watch",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			orders, err := conn.ReleaseOrders(cmd.Context(), namespace)
			switch {
			case err != nil:
				return err
			case format == "json":
				return output.JSON(cmd.OutOrStdout(), orders)
			case len(orders) == 0:
				fmt.Fprintln(cmd.ErrOrStderr(), "no release orders found")
				return nil
			}
			var rows [][]string
			for _, o := range orders {
				phase := string(cmp.Or(o.Status.Phase, v1alpha1.ReleasePending))
				rows = append(rows, []string{nameOf(&o), phase, o.Status.Reason, o.Status.CurrentStep, o.Spec.Requester, output.Age(o.CreationTimestamp.Time)})
			}
			return output.Table(cmd.OutOrStdout(), []string{"ORDER", "PHASE", "REASON", "STEP", "REQUESTER", "AGE"}, output.PlainRows(rows))
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.WatchedListFlags(c, &format, func(ctx context.Context, _ []string) (watch.Interface, error) {
		return conn.Watch(ctx, &v1alpha1.ReleaseOrderList{}, client.InNamespace(namespace))
	}, "table", "json")
	return c
}

func newShowCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "show",
		Short:   "Show a release order's stages in each cluster, its measurements and its approvals",
		Example: "  tripodctl release show pay/friday\n  tripodctl release show pay/friday -o jsonpath='{.status.digest}'",
	}
	output.Flag(c, &format, "table", "json")
	onOrder(c, conn, func(cmd *cobra.Command, _ hubconn.API, order *v1alpha1.ReleaseOrder) error {
		return printOrder(cmd.OutOrStdout(), format, order)
	})
	return c
}

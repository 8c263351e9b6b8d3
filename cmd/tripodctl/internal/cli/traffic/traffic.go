// Package traffic has the commands that show, wait for and shift the routes of GlobalServices.
package traffic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/traffic/routestatus"
)

// NewCommand returns the command traffic with its subcommands.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:   "traffic [NAMESPACE/NAME]",
		Short: "Show where the traffic of each host name goes, and shift it between clusters",
		Long: `Show where the traffic of each host name (GlobalService) goes, and shift it between clusters.

With NAMESPACE/NAME, the command shows each entry, which is DNS or a cluster that clients
connect to: where its traffic goes, why, and why the other clusters receive none. The
percentages come from the route, not from counting requests.

A route is Proven when the hub has applied it and every cluster that is not lost serves it.
Problems are printed on standard error. Exit code 2 means that there is one.`,
		Example: `  tripodctl traffic
  tripodctl traffic pay/ledger-api --watch
  tripodctl traffic pay/ledger-api -o jsonpath='{.state}'`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: completion.FirstArg(completion.GlobalService),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return list(cmd, conn, namespace, format)
			}
			_, g, err := get(cmd.Context(), conn, hubconn.Qualified(namespace, args[0]))
			if err != nil {
				return err
			}
			s := routestatus.Summarize(g)
			if format == "json" {
				return cmp.Or(output.JSON(cmd.OutOrStdout(), s), checkHealthy(s))
			}
			defer printProblems(cmd.ErrOrStderr(), s)
			return cmp.Or(printDetails(cmd.OutOrStdout(), s), checkHealthy(s))
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.WatchedListFlags(c, &format, func(ctx context.Context, args []string) (watch.Interface, error) {
		watched := namespace
		if len(args) > 0 {
			watched, _, _ = strings.Cut(hubconn.Qualified(namespace, args[0]), "/")
		}
		return conn.Watch(ctx, &v1alpha1.GlobalServiceList{}, client.InNamespace(watched))
	}, "table", "wide", "json")
	c.AddCommand(newWaitCommand(conn), newShiftCommand(conn))
	return c
}

func list(cmd *cobra.Command, conn *hubconn.Connection, namespace, format string) error {
	services, err := conn.GlobalServices(cmd.Context(), namespace)
	if err != nil {
		return err
	}
	all := make([]routestatus.Summary, len(services))
	for i := range services {
		all[i] = routestatus.Summarize(&services[i])
	}
	if format == "json" {
		return cmp.Or(output.JSON(cmd.OutOrStdout(), all), checkHealthy(all...))
	}
	if len(all) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "no GlobalServices found; see deploy/ledger for an example")
		return nil
	}
	defer printProblems(cmd.ErrOrStderr(), all...)
	return cmp.Or(printList(cmd.OutOrStdout(), all, format == "wide"), checkHealthy(all...))
}

func checkHealthy(all ...routestatus.Summary) error {
	if slices.ContainsFunc(all, func(s routestatus.Summary) bool { return len(s.Problems) > 0 }) {
		return exit.ErrNotReady
	}
	return nil
}

// get returns the GlobalService NAMESPACE/NAME, and the client that read it.
func get(ctx context.Context, conn *hubconn.Connection, argument string) (client.Client, *v1alpha1.GlobalService, error) {
	namespace, name, _ := strings.Cut(argument, "/")
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return nil, nil, fmt.Errorf("the argument %q does not have the form NAMESPACE/NAME, for instance pay/ledger-api. "+
			"Run `tripodctl traffic` to list the names", argument)
	}
	api, err := conn.Client()
	if err != nil {
		return nil, nil, err
	}
	g := &v1alpha1.GlobalService{}
	if err = api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, g); apierrors.IsNotFound(err) {
		err = fmt.Errorf("GlobalService %s does not exist. Run `tripodctl traffic` to list the names", argument)
	}
	return api, g, err
}

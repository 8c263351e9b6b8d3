package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cli/hubconn"
)

// completionTimeout keeps the shell responsive while the hub is unreachable.
const completionTimeout = 3 * time.Second

// nameLister returns the names that the shell may offer.
type nameLister func(context.Context, *hubconn.Connection) ([]string, error)

// addCompletions completes object names in c and its subcommands. The placeholder in a command's usage line selects the kind of its
// first argument.
func addCompletions(c *cobra.Command, conn *hubconn.Connection) {
	for _, sub := range c.Commands() {
		addCompletions(sub, conn)
	}
	clusters, plans := objectNames(&v1alpha1.ClusterList{}), objectNames(&v1alpha1.RecoveryPlanList{})
	arguments := map[string]nameLister{
		"NAMESPACE/APP": applicationNames, "NAMESPACE/APPLICATION": applicationNames, "RUN": runNames,
		"CLUSTER": clusters, "CENTER|CLUSTER": clusters,
		"NAMESPACE/DATASET": objectNames(&v1alpha1.DatasetList{}), "NAMESPACE/]NAME": objectNames(&v1alpha1.PlacementList{}),
		"SESSION": objectNames(&v1alpha1.TerminalSessionList{}),
	}
	if words := strings.Fields(c.Use); len(words) > 1 {
		if list := arguments[strings.Trim(words[1], "[]")]; list != nil {
			c.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
				if len(args) > 0 {
					return nil, cobra.ShellCompDirectiveDefault
				}
				return complete(conn, list)(cmd, args, prefix)
			}
		}
	}
	for name, list := range map[string]nameLister{
		"cluster": clusters, "to": clusters, "in": clusters, "plan": plans, "application": applicationNames, "instead-of": runNames,
	} {
		// In compliance, --to is a date.
		if f := c.LocalFlags().Lookup(name); f != nil && f.Value.Type() != "bool" && c.Name() != "compliance" {
			_ = c.RegisterFlagCompletionFunc(name, complete(conn, list)) // fails only for a flag that already has a completion
		}
	}
}

func complete(conn *hubconn.Connection, list nameLister) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		names, err := list(ctx, conn)
		if err != nil {
			cobra.CompDebugln(err.Error(), false)
		}
		return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), cobra.ShellCompDirectiveNoFileComp
	}
}

// applicationNames and runNames also work for a user who may read only some namespaces.
func applicationNames(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
	all, err := conn.Applications(ctx, "")
	var names []string
	for i := range all {
		names = append(names, all[i].Namespace+"/"+all[i].Name)
	}
	return names, err
}

func runNames(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
	all, err := conn.Runs(ctx, "")
	var names []string
	for i := range all {
		names = append(names, all[i].Name)
	}
	return names, err
}

func objectNames(list client.ObjectList) nameLister {
	return func(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
		api, err := conn.Client()
		if err != nil {
			return nil, err
		}
		if err := api.List(ctx, list); err != nil {
			return nil, err
		}
		var names []string
		err = meta.EachListItem(list, func(item runtime.Object) error {
			if o, ok := item.(client.Object); ok {
				names = append(names, strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/"))
			}
			return nil
		})
		return names, err
	}
}

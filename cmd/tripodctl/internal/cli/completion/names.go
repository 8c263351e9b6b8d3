package completion

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// completionTimeout keeps the shell responsive while the hub is unreachable.
const completionTimeout = 3 * time.Second

// nameLister returns the names that the shell may offer.
type nameLister func(context.Context, *hubconn.Connection) ([]string, error)

func listerOf(kind Kind, args []string) nameLister {
	return map[Kind]nameLister{
		Application:   applicationNames,
		Cell:          cellNames(args),
		Cluster:       objectNames(&v1alpha1.ClusterList{}),
		Dataset:       objectNames(&v1alpha1.DatasetList{}),
		GlobalService: serviceNames,
		KeySpace:      keySpaceNames,
		Placement:     objectNames(&v1alpha1.PlacementList{}),
		Plan:          objectNames(&v1alpha1.RecoveryPlanList{}),
		ReleaseOrder:  releaseOrderNames,
		Run:           runNames,
		Session:       objectNames(&v1alpha1.TerminalSessionList{}),
	}[kind]
}

func complete(conn *hubconn.Connection, kind Kind) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		names, err := listerOf(kind, args)(ctx, conn)
		if err != nil {
			cobra.CompDebugln(err.Error(), false)
		}
		return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) }), cobra.ShellCompDirectiveNoFileComp
	}
}

// applicationNames, serviceNames, keySpaceNames, releaseOrderNames and runNames also work for a user who may read only some namespaces.
func applicationNames(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
	all, err := conn.Applications(ctx, "")
	var names []string
	for i := range all {
		names = append(names, all[i].Namespace+"/"+all[i].Name)
	}
	return names, err
}

func serviceNames(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
	all, err := conn.GlobalServices(ctx, "")
	var names []string
	for i := range all {
		names = append(names, all[i].Namespace+"/"+all[i].Name)
	}
	return names, err
}

func keySpaceNames(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
	all, err := conn.KeySpaces(ctx, "")
	var names []string
	for i := range all {
		names = append(names, all[i].Namespace+"/"+all[i].Name)
	}
	return names, err
}

func releaseOrderNames(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
	all, err := conn.ReleaseOrders(ctx, "")
	var names []string
	for i := range all {
		names = append(names, all[i].Namespace+"/"+all[i].Name)
	}
	return names, err
}

func cellNames(args []string) nameLister {
	return func(ctx context.Context, conn *hubconn.Connection) ([]string, error) {
		all, err := conn.KeySpaces(ctx, "")
		var names []string
		for _, k := range all {
			if len(args) == 0 || args[0] == k.Namespace+"/"+k.Name {
				for _, cell := range k.Spec.Cells {
					names = append(names, cell.Name)
				}
			}
		}
		return names, err
	}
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

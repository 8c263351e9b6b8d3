// Package cells has the commands that show the cells of KeySpaces, and move slots between them.
package cells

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
)

// NewCommand returns the command cells with its subcommands.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:   "cells [NAMESPACE/KEYSPACE]",
		Short: "Show how users are divided among cells and centers, and move them between cells",
		Long: `Show how users are divided among cells and centers, and move them between cells.

A KeySpace maps each key, such as an account number, to a slot, and each slot to a cell. A cell
is an application with its own PostgreSQL primary.

With NAMESPACE/KEYSPACE, the command shows problems first, and then the share of each cell and
center, the move in progress, and the moved rows that the hub has yet to delete. Shares count
slots, not rows or requests. -o wide adds the checks that have passed.

Exit code 2 means that a KeySpace is not ready, that a check has failed, that the schema has
findings, or that a failover may have lost writes and nobody has run
"tripodctl cells reconciled" since.`,
		Example: `  tripodctl cells
  tripodctl cells bank/accounts --watch
  tripodctl cells bank/accounts -o jsonpath='{.status.cells[*].slots}'`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: completion.FirstArg(completion.KeySpace),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return list(cmd, conn, namespace, format)
			}
			_, k, err := get(cmd.Context(), conn, hubconn.Qualified(namespace, args[0]))
			if err != nil {
				return err
			}
			if format == "json" {
				return cmp.Or(output.JSON(cmd.OutOrStdout(), k), checkHealthy(*k))
			}
			return cmp.Or(printDetails(cmd.OutOrStdout(), k, format == "wide"), checkHealthy(*k))
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.WatchedListFlags(c, &format, func(ctx context.Context, args []string) (watch.Interface, error) {
		watched := namespace
		if len(args) > 0 {
			watched, _, _ = strings.Cut(hubconn.Qualified(namespace, args[0]), "/")
		}
		return conn.Watch(ctx, &v1alpha1.KeySpaceList{}, client.InNamespace(watched))
	}, "table", "wide", "json")
	c.AddCommand(newLocateCommand(conn), newMoveCommand(conn), newAddCommand(conn), newDrainCommand(conn), newRebalanceCommand(conn), newPinCommand(conn),
		newReconciledCommand(conn), newAssessCommand(), newCleanUpCommand(conn), newRemoveCommand(conn))
	return c
}

func list(cmd *cobra.Command, conn *hubconn.Connection, namespace, format string) error {
	all, err := conn.KeySpaces(cmd.Context(), namespace)
	switch {
	case err != nil:
		return err
	case format == "json":
		return cmp.Or(output.JSON(cmd.OutOrStdout(), all), checkHealthy(all...))
	case len(all) == 0:
		fmt.Fprintln(cmd.ErrOrStderr(), "no KeySpaces found; see deploy/cells for an example")
		return nil
	}
	for i := range all {
		if found := problems(&all[i]); len(found) > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s; see `tripodctl cells %[1]s`\n", client.ObjectKeyFromObject(&all[i]), output.OneLine(found[0]))
		}
	}
	return cmp.Or(printList(cmd.OutOrStdout(), all, format == "wide"), checkHealthy(all...))
}

func checkHealthy(all ...v1alpha1.KeySpace) error {
	if slices.ContainsFunc(all, func(k v1alpha1.KeySpace) bool { return len(problems(&k)) > 0 }) {
		return exit.ErrNotReady
	}
	return nil
}

// get returns the KeySpace NAMESPACE/NAME, and the client that read it.
func get(ctx context.Context, conn *hubconn.Connection, argument string) (client.Client, *v1alpha1.KeySpace, error) {
	namespace, name, _ := strings.Cut(argument, "/")
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return nil, nil, fmt.Errorf("the argument %q does not have the form NAMESPACE/KEYSPACE, for instance bank/accounts. "+
			"Run `tripodctl cells` to list the names", argument)
	}
	api, err := conn.Client()
	if err != nil {
		return nil, nil, err
	}
	k := &v1alpha1.KeySpace{}
	if err = api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, k); apierrors.IsNotFound(err) {
		err = fmt.Errorf("KeySpace %s does not exist. Run `tripodctl cells` to list the names", argument)
	}
	return api, k, err
}

// statusOf returns the zero value for a cell on which the hub has not reported.
func statusOf(k *v1alpha1.KeySpace, cell string) v1alpha1.CellStatus {
	if i := slices.IndexFunc(k.Status.Cells, func(c v1alpha1.CellStatus) bool { return c.Name == cell }); i >= 0 {
		return k.Status.Cells[i]
	}
	return v1alpha1.CellStatus{}
}

package cells

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/exit"
)

func annotate(ctx context.Context, api client.Client, k *v1alpha1.KeySpace, name, value string) error {
	return procedure.Edit(ctx, api, k, func() error {
		metav1.SetMetaDataAnnotation(&k.ObjectMeta, name, value)
		return nil
	})
}

// reread waits until a condition holds. Decoding into the same object would keep the fields that are now absent.
func reread(ctx context.Context, api client.Client, k *v1alpha1.KeySpace, goal string, met func() bool) error {
	return procedure.Await(ctx, goal, func() (bool, error) {
		var current v1alpha1.KeySpace
		if err := api.Get(ctx, client.ObjectKeyFromObject(k), &current); err != nil {
			return false, err
		}
		*k = current
		return met(), nil
	})
}

func newCleanUpCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "cleanup NAMESPACE/KEYSPACE",
		Short: "Delete the old copies of moved rows now, for example before a migration",
		Long: `Delete the old copies of moved rows now, for example before a migration.

The command ends the retention of the moves that have completed, and waits for the deletion. It
requires the permissions to edit the KeySpace. A cell deletes only rows whose checksum proves that
they were moved. Exit code 2 means that it has kept other rows.`,
		Example:     "  tripodctl cells cleanup bank/accounts",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.KeySpace),
	}
	timeout := c.Flags().Duration("timeout", time.Hour, "how long to wait; the deletion continues afterwards")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), *timeout)
		defer cancel()
		api, k, err := get(ctx, conn, args[0])
		if err != nil {
			return err
		}
		epoch := k.Status.Epoch
		if err := annotate(ctx, api, k, v1alpha1.AnnotationCleanUp, strconv.FormatInt(epoch, 10)); err != nil {
			return err
		}
		if err := printCleanups(cmd.ErrOrStderr(), k); err != nil {
			return err
		}
		kept := func(c v1alpha1.SlotCleanup) bool {
			return strings.Contains(c.Message, string(cellcommand.RuleMisplacedRows))
		}
		if err := reread(ctx, api, k, "the moved rows are deleted", func() bool {
			k.Status.Cleanups = slices.DeleteFunc(k.Status.Cleanups, func(c v1alpha1.SlotCleanup) bool { return c.Epoch > epoch })
			return len(k.Status.Cleanups) == 0 || slices.ContainsFunc(k.Status.Cleanups, kept)
		}); err != nil {
			return fmt.Errorf("%w. See `tripodctl cells %s`", err, args[0])
		}
		if len(k.Status.Cleanups) > 0 {
			return errors.Join(printCleanups(cmd.OutOrStdout(), k), exit.ErrNotReady)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "no cell of KeySpace %s has old copies of moved rows\n", args[0])
		return nil
	}
	return c
}

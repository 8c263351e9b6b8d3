package cells

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const clearTimeout = 30 * time.Second

func newReconciledCommand(conn *hubconn.Connection) *cobra.Command {
	return &cobra.Command{
		Use:   "reconciled NAMESPACE/KEYSPACE",
		Short: "Confirm that the cells' data is reconciled after a failover that may have lost writes",
		Long: `Confirm that the cells' data is reconciled after a failover that may have lost writes.

The command clears the possible losses that "tripodctl cells NAMESPACE/KEYSPACE" shows, and prints
them. It neither checks nor changes any data, so run your application's reconciliation first.
It requires the permissions to edit the KeySpace. The hub reports a later failover again.`,
		Example:     "  tripodctl cells reconciled bank/accounts",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.KeySpace),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), clearTimeout)
			defer cancel()
			api, k, err := get(ctx, conn, args[0])
			if err != nil {
				return err
			}
			return clearLosses(ctx, cmd.OutOrStdout(), api, k)
		},
	}
}

// clearLosses names each loss in k, so that the hub keeps one that it records in the meantime.
func clearLosses(ctx context.Context, w io.Writer, api client.Client, k *v1alpha1.KeySpace) error {
	name := client.ObjectKeyFromObject(k)
	var ids []string
	for _, l := range k.Status.Losses {
		ids = append(ids, l.ID())
	}
	if len(ids) == 0 {
		fmt.Fprintf(w, "KeySpace %s has no possible loss to clear\n", name)
		return nil
	}
	current := k.DeepCopy()
	metav1.SetMetaDataAnnotation(&current.ObjectMeta, v1alpha1.AnnotationReconciled, strings.Join(ids, ","))
	if err := api.Patch(ctx, current, client.MergeFrom(k)); err != nil {
		return err
	}
	if err := procedure.Await(ctx, "the hub has cleared the possible losses", func() (bool, error) {
		current = &v1alpha1.KeySpace{}
		err := api.Get(ctx, name, current)
		return !slices.ContainsFunc(current.Status.Losses, func(l v1alpha1.CellLoss) bool { return slices.Contains(ids, l.ID()) }), err
	}); err != nil {
		return err
	}
	if len(current.Status.Losses) > 0 {
		return fmt.Errorf("another failover may have lost writes while this command was running. Run `tripodctl cells %s`, and reconcile again", name)
	}
	fmt.Fprintf(w, "the hub has cleared these possible losses of KeySpace %s:\n", name)
	return printLosses(w, k.Status.Losses)
}

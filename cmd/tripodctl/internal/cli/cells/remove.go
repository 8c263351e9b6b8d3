package cells

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

func newRemoveCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "remove NAMESPACE/KEYSPACE",
		Short: "Remove a KeySpace whose keys were never divided, together with its triggers",
		Long: `Remove a KeySpace whose keys were never divided, together with its triggers.

The databases keep their rows and the functions of the schema tripod, which then admit every key.
Managed sequences keep their increment. Use the command to undo a KeySpace, or to create it again
with another keyType or number of slots. Without --yes, it only prints its steps.`,
		Example:     "  tripodctl cells remove bank/accounts --yes",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.KeySpace),
	}
	yes := c.Flags().Bool("yes", false, "perform the steps")
	timeout := c.Flags().Duration("timeout", 5*time.Minute, "how long to wait for each step")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		api, k, err := get(cmd.Context(), conn, args[0])
		if err != nil {
			return err
		}
		if why := keyspaces.WhyNotRemovable(k); why != "" {
			return fmt.Errorf("KeySpace %s cannot be removed, because %s. See \"Remove the check\" in docs/cell-applications.md", args[0], why)
		}
		var steps procedure.Steps
		steps.Add(func(ctx context.Context) error { return removeCheck(ctx, api, k) }, "Remove the ownership check from the database of every cell.")
		steps.Add(func(ctx context.Context) error { return procedure.DeleteAndAwait(ctx, api, k) }, "Delete KeySpace %s.", args[0])
		if !*yes {
			steps.Print(cmd.OutOrStdout())
			return nil
		}
		return steps.Run(cmd.Context(), cmd.OutOrStdout(), *timeout)
	}
	return c
}

func removeCheck(ctx context.Context, api client.Client, k *v1alpha1.KeySpace) error {
	if err := annotate(ctx, api, k, v1alpha1.AnnotationRemove, string(k.UID)); err != nil {
		return err
	}
	var ready metav1.Condition
	err := reread(ctx, api, k, "the check is removed", func() bool {
		if c := meta.FindStatusCondition(k.Status.Conditions, v1alpha1.ConditionReady); c != nil {
			ready = *c
		}
		return ready.Reason == v1alpha1.ReasonCheckRemoved || ready.Reason == v1alpha1.ReasonRemovalDenied
	})
	if err != nil {
		return fmt.Errorf("%w (%s)", err, ready.Message)
	}
	if ready.Reason == v1alpha1.ReasonRemovalDenied {
		return errors.Join(errors.New(ready.Message), annotate(ctx, api, k, v1alpha1.AnnotationRemove, ""))
	}
	return nil
}

package access

import (
	"fmt"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func newAccessEnforceCommand(conn *hubconn.Connection) *cobra.Command {
	var undo bool
	c := &cobra.Command{
		Use:   "enforce",
		Short: "Enforce the access rules on an upgraded hub that only warns about violations",
		Long: `Enforce the access rules on an upgraded hub that only warns about violations.

First upgrade every hub member and agent, and check "tripodctl access review". After this
command, the hub rejects changes that violate the rules, Tripod's roles have the permissions
listed in docs/permissions.md, and the hub's service accounts appear in clusters under separate
names. Running workloads are not affected. A new hub enforces the rules from its first start.`,
		Example: `  tripodctl access enforce
  tripodctl access enforce --undo`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			value, done := "Warn", "the hub now only warns about requests that violate its access rules (see docs/permissions.md), "+
				"and Tripod's built-in roles have their broader permissions again"
			if !undo {
				review, err := readReview(cmd.Context(), conn)
				if err != nil {
					return err
				}
				value = v1alpha1.AccessEnforced
				done = fmt.Sprintf("the hub now rejects changes that violate its access rules (see docs/permissions.md). "+
					"Existing violations: %d (listed by `tripodctl access review`). To undo, run: tripodctl access enforce --undo",
					len(review.Findings))
			}
			api, err := conn.Client()
			if err != nil {
				return err
			}
			patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationAccess, value))
			if err := api.Patch(cmd.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem}}, patch); err != nil {
				return fmt.Errorf("cannot set the annotation %s on namespace %s: %w", v1alpha1.AnnotationAccess, metav1.NamespaceSystem, err)
			}
			fmt.Fprintln(cmd.OutOrStdout(), done)
			return nil
		},
	}
	c.Flags().BoolVar(&undo, "undo", false, "stop enforcing the rules, and only warn")
	return c
}

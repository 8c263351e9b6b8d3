package access

import (
	"fmt"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cli/hubconn"
)

func newAccessEnforceCommand(conn *hubconn.Connection) *cobra.Command {
	var undo bool
	c := &cobra.Command{
		Use:   "enforce",
		Short: "Have an upgraded hub refuse what the rules of access have only warned of",
		Long: `Have an upgraded hub refuse what the rules of access have only warned of.

Upgrade every hub member and agent, and read "tripodctl access review" first. From
then on changes are judged by the rules, Tripod's roles are those of docs/access.md,
and service accounts of the hub arrive in clusters under names of their own. What
runs goes on. A new hub enforces the rules from its first start.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			value, done := "Warn", "the rules of access only warn, and Tripod's roles have their wider rights"
			if !undo {
				review, err := readReview(cmd.Context(), conn)
				if err != nil {
					return err
				}
				value = v1alpha1.AccessEnforced
				done = fmt.Sprintf("the rules of access are enforced; findings of the review: %d; to go back: tripodctl access enforce --undo", len(review.Findings))
			}
			api, err := conn.Client()
			if err != nil {
				return err
			}
			patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationAccess, value))
			if err := api.Patch(cmd.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem}}, patch); err != nil {
				return fmt.Errorf("set %s on namespace %s: %w", v1alpha1.AnnotationAccess, metav1.NamespaceSystem, err)
			}
			fmt.Fprintln(cmd.OutOrStdout(), done)
			return nil
		},
	}
	c.Flags().BoolVar(&undo, "undo", false, "have the rules only warn again")
	return c
}

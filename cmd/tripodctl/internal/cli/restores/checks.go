package restores

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/evidencestore"
	"tripod.dev/tripod/internal/exit"
)

// verifiedCheck is a check in JSON output.
type verifiedCheck struct {
	Policy string `json:"policy"`
	v1alpha1.RestoreCheck
	// Verified is true if the hub's published key has signed the result.
	Verified bool `json:"verified"`
}

func newChecksCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use: "checks NAMESPACE", Short: "List the scheduled restore checks of a namespace, and verify their signatures", Args: cobra.ExactArgs(1),
		Long: `List the scheduled restore checks of a namespace, and verify their signatures.

The exit code is 2 if a signature is invalid, or if a policy's condition RestoreVerified is False.`,
		Example: "  tripodctl restore checks pay",
		RunE: func(cmd *cobra.Command, args []string) error {
			hub, err := conn.Client()
			if err != nil {
				return err
			}
			return listChecks(cmd, hub, args[0], format)
		},
	}
	output.Flag(c, &format, "table", "json")
	return c
}

func listChecks(cmd *cobra.Command, hub client.Reader, namespace, format string) error {
	var policies v1alpha1.BackupPolicyList
	if err := hub.List(cmd.Context(), &policies, client.InNamespace(namespace)); err != nil {
		return fmt.Errorf("cannot list the BackupPolicies of namespace %s: %w", namespace, err)
	}
	key, err := evidencestore.PublishedKey(cmd.Context(), hub)
	if err != nil {
		return err
	}
	var problem error
	checks, rows := []verifiedCheck{}, [][]string{}
	for i := range policies.Items {
		policy := &policies.Items[i]
		if c := meta.FindStatusCondition(policy.Status.Conditions, v1alpha1.ConditionRestoreVerified); c != nil && c.Status == metav1.ConditionFalse {
			problem = exit.ErrNotReady
			fmt.Fprintf(cmd.ErrOrStderr(), "Warning: BackupPolicy %s: %s\n", policy.Name, output.OneLine(c.Message))
		}
		for _, check := range policy.Status.RestoreChecks {
			verified, signature, duration := restore.VerifyCheck(key, policy, check) == nil, "", ""
			if verified {
				signature = "Valid"
			} else if check.Phase != v1alpha1.RestoreCheckRunning {
				signature, problem = "Invalid", exit.ErrNotReady
			}
			if check.RestoreSeconds > 0 {
				duration = (time.Duration(check.RestoreSeconds) * time.Second).String()
			}
			checks = append(checks, verifiedCheck{policy.Name, check, verified})
			rows = append(rows, []string{check.Dataset, check.Store, check.Cluster, check.Target.UTC().Format(time.RFC3339), string(check.Phase), duration,
				signature, output.Age(check.StartedAt.Time), check.Message})
		}
	}
	if format == "json" {
		return cmp.Or(output.JSON(cmd.OutOrStdout(), checks), problem)
	}
	header := []string{"DATASET", "STORE", "CLUSTER", "TARGET", "PHASE", "RESTORE TIME", "SIGNATURE", "AGE", "MESSAGE"}
	return cmp.Or(output.Table(cmd.OutOrStdout(), header, output.PlainRows(rows)), problem)
}

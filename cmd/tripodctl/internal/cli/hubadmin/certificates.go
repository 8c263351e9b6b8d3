package hubadmin

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func newCertificatesCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "certificates",
		Short: "List the certificates issued by the hub's CA, ordered by expiry",
		Long: `List the certificates issued by the hub's CA, ordered by expiry.

The list has the hub members' certificates, and those that agents and guards have presented to a
member since it started. It does not include copies of an administrator's kubeconfig.

Every certificate except the CA's is renewed automatically when a third of its lifetime remains,
without a restart or dropped connections. PROBLEM marks an overdue renewal. CA is the start of
the issuing CA's fingerprint.

Exit code 2 means that a renewal is overdue, or that a member does not respond.`,
		Example: "  tripodctl hub certificates",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.Certificates(ctx, &hubv1.CertificatesRequest{})
				if err != nil {
					return fmt.Errorf("cannot list the hub's certificates: %w", hubconn.PlainError(err))
				}
				if format == "json" {
					return output.JSON(cmd.OutOrStdout(), answer)
				}
				return printCertificates(cmd, answer, time.Now())
			})
		},
	}
	output.Flag(c, &format, "table", "json")
	c.AddCommand(newRotateCACommand(conn))
	return c
}

func printCertificates(cmd *cobra.Command, answer *hubv1.CertificatesResponse, now time.Time) error {
	healthy := len(answer.GetSilent()) == 0
	var rows [][]string
	for _, c := range answer.GetCertificates() {
		ends := time.Unix(c.GetNotAfter(), 0)
		where := c.GetWhere()
		if c.GetShown() == 0 {
			where = c.GetMember() + ": " + where
		}
		rows = append(rows, []string{c.GetName(), c.GetKind(), ends.UTC().Format("2006-01-02 15:04"), formatRemaining(ends.Sub(now)),
			where, c.GetRenewal(), shortCA(c.GetIssuer()), c.GetProblem()})
		healthy = healthy && c.GetProblem() == ""
	}
	if err := output.Table(cmd.OutOrStdout(), []string{"NAME", "KIND", "ENDS (UTC)", "LEFT", "WHERE", "RENEWED", "CA", "PROBLEM"}, rows); err != nil {
		return err
	}
	if silent := answer.GetSilent(); len(silent) > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "\nThe list may be incomplete, because some hub members did not respond (%s).\n",
			strings.Join(silent, ", "))
	}
	if !healthy {
		return exit.ErrNotReady
	}
	return nil
}

// shortCA abbreviates a CA's fingerprint.
func shortCA(fingerprint string) string {
	_, hex, _ := strings.Cut(fingerprint, ":")
	return hex[:min(len(hex), 8)]
}

// formatRemaining formats a certificate's remaining lifetime in days, or in minutes near the end.
func formatRemaining(d time.Duration) string {
	switch {
	case d <= 0:
		return "0"
	case d < 48*time.Hour:
		return strings.TrimSuffix(d.Truncate(time.Minute).String(), "0s")
	default:
		return fmt.Sprintf("%dd", int(d/(24*time.Hour)))
	}
}

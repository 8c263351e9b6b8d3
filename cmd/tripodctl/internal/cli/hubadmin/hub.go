// Package hubadmin has the `hub` commands: members, certificates, encryption, backup and restore.
package hubadmin

import (
	"context"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:     "hub",
		Short:   "Inspect and administer the hub",
		Example: "  tripodctl hub status",
	}
	c.AddCommand(
		newStatusCommand(conn), newTransferCommand(conn),
		newMembersCommand(conn), newAddCommand(conn), newReplaceCommand(conn), newPromoteCommand(conn), newRemoveCommand(conn),
		newCompactCommand(conn), newDefragmentCommand(conn), newEncryptionCommand(conn),
		newBackupCommand(conn), newRestoreCommand(conn), newOperatorCommand(conn), newSignCommand(),
		newCertificatesCommand(conn),
	)
	return c
}

func newStatusCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "status",
		Short: "Show each hub member's reachability, role, applied index, revision and size",
		Example: `  tripodctl hub status
  tripodctl hub status --watch`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				status, err := hubconn.GetStatus(ctx, admin)
				if err != nil {
					return err
				}
				if format == "json" {
					return output.JSON(cmd.OutOrStdout(), status)
				}
				return printHubStatus(cmd, status)
			})
		},
	}
	output.ListFlags(c, &format, "table", "json")
	return c
}

func printHubStatus(cmd *cobra.Command, status *hubv1.StatusResponse) error {
	leader := status.GetLeader()
	if leader == "" {
		leader = "none"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "leader %s, Raft term %d, hub generation %d, %s, answered by %s\n\n",
		leader, status.GetTerm(), status.GetIncarnation(), describeLevel(status), status.GetMember())
	if status.GetSealed() {
		fmt.Fprint(cmd.OutOrStdout(), "the hub was restored from a backup and is read-only until the restore is approved. "+
			"Review the restore with `tripodctl hub restore diff`\n\n")
	}
	if status.GetLeader() == "" {
		fmt.Fprint(cmd.OutOrStdout(), "to see what is down, run `tripodctl region status`. The next steps are in docs/hub-runbook.md\n\n")
	}
	healthy := status.GetLeader() != "" && !status.GetSealed()
	var rows [][]string
	for _, m := range status.GetMembers() {
		role := "follower"
		switch {
		case !m.GetReachable():
			role, healthy = "unreachable", false
		case m.GetLeader():
			role = "leader"
		case !m.GetVoter():
			role = "non-voter"
		}
		healthy = healthy && len(m.GetProblems()) == 0
		rows = append(rows, []string{
			m.GetName(), m.GetRegion(), m.GetCenter(), m.GetAddress(), role,
			fmt.Sprint(m.GetAppliedIndex()), fmt.Sprint(m.GetRevision()),
			humanize.IBytes(uint64(max(0, m.GetDbSizeBytes()))), m.GetVersion(), describeProblem(m),
		})
	}
	if err := output.Table(cmd.OutOrStdout(), []string{"MEMBER", "REGION", "CENTER", "ADDRESS", "ROLE", "APPLIED", "REVISION", "SIZE", "VERSION", "PROBLEM"},
		rows); err != nil {
		return err
	}
	if !healthy {
		return exit.ErrNotReady
	}
	if keys := len(status.GetOperators()); keys < statement.Required && len(status.GetMembers()) > 1 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the hub has %d of the %d operator keys that its recovery needs. See tripodctl hub operator-key --help.\n",
			keys, statement.Required)
	}
	return nil
}

// describeLevel describes the active command level, and why it is not higher.
func describeLevel(status *hubv1.StatusResponse) string {
	text := "feature level " + formatNumber(status.GetLevel())
	if waits := status.GetLevelWaits(); waits != "" {
		text += fmt.Sprintf(" (level %d is not enabled yet, because %s)", status.GetLevel()+1, waits)
	}
	return text
}

// formatNumber formats a value that older members do not report.
func formatNumber(n uint32) string {
	if n == 0 {
		return "?"
	}
	return fmt.Sprint(n)
}

// describeProblem describes why a member does not answer, or what is wrong with one that does.
func describeProblem(m *hubv1.MemberStatus) string {
	if m.GetError() != "" {
		return shortDialError(m.GetError())
	}
	if problems := strings.Join(m.GetProblems(), "; "); problems != "" || m.GetWaiting() == "" {
		return problems
	}
	return "not a voter yet: " + m.GetWaiting()
}

// shortDialError returns the informative part of a dial error.
func shortDialError(err string) string {
	if i := strings.LastIndex(err, "dial tcp "); i >= 0 {
		err = strings.TrimSuffix(err[i+len("dial tcp "):], `"`)
	}
	return err
}

func newTransferCommand(conn *hubconn.Connection) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer [MEMBER]",
		Short: "Transfer the leadership to another hub member",
		Long: `Transfer the leadership to another hub member.

Use this command before you shut down the leader's machine. Without MEMBER, the most up-to-date
member becomes the leader.`,
		Example: "  tripodctl hub transfer hub-b",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := &hubv1.TransferLeadershipRequest{}
			if len(args) == 1 {
				request.To = args[0]
			}
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.TransferLeadership(ctx, request)
				if err != nil {
					return hubconn.PlainError(err)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "hub member %s is now the leader\n", answer.GetLeader())
				return nil
			})
		},
	}
}

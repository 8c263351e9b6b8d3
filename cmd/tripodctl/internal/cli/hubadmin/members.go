package hubadmin

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// withAdmin runs one call of the hub's gRPC API.
func withAdmin(cmd *cobra.Command, conn *hubconn.Connection, do func(context.Context, hubv1.AdminClient) error) error {
	return withAdminFor(cmd, conn, hubconn.RPCTimeout, do)
}

// withAdminFor runs one call with its own timeout.
func withAdminFor(cmd *cobra.Command, conn *hubconn.Connection, limit time.Duration, do func(context.Context, hubv1.AdminClient) error) error {
	admin, done, err := conn.Admin()
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithTimeout(cmd.Context(), limit)
	defer cancel()
	return do(ctx, admin)
}

// printChange prints the result of a membership change.
func printChange(cmd *cobra.Command, what string, answer *hubv1.ChangeMemberResponse, err error) error {
	if err != nil {
		return fmt.Errorf("cannot %s: %w", what, hubconn.PlainError(err))
	}
	fmt.Fprintln(cmd.OutOrStdout(), answer.GetMessage())
	return nil
}

func newMembersCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "members",
		Short: "List the hub members, and why any of them cannot vote yet",
		Long: `List the hub members, and why any of them cannot vote yet.

VERSION is the version of the member's binary. LEVEL is the level of the store's command set that
is active on the member, and UNDERSTANDS is the highest level that its binary supports. The leader
raises the level automatically when every member supports the next one. After that, the hub
rejects older binaries. See docs/upgrade.md.`,
		Example: "  tripodctl hub members",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				status, err := hubconn.GetStatus(ctx, admin)
				if err != nil {
					return err
				}
				if format == "json" {
					return output.JSON(cmd.OutOrStdout(), status.GetMembers())
				}
				var rows [][]string
				for _, m := range status.GetMembers() {
					vote := "yes"
					if !m.GetVoter() {
						vote = "no"
					}
					answers := "yes"
					if !m.GetReachable() {
						answers = "no"
					}
					rows = append(rows, []string{m.GetName(), m.GetRegion(), m.GetCenter(), m.GetAddress(), vote, answers,
						m.GetVersion(), level(m), maxLevel(m), m.GetWaiting()})
				}
				if err := output.Table(cmd.OutOrStdout(), []string{"MEMBER", "REGION", "CENTER", "ADDRESS", "VOTES", "ANSWERS", "VERSION", "LEVEL", "UNDERSTANDS", "WAITS"},
					rows); err != nil {
					return err
				}
				fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", describeLevel(status))
				return nil
			})
		},
	}
	output.ListFlags(c, &format, "table", "json")
	return c
}

// The level and the highest supported level are unknown for a member that does not answer.
func level(m *hubv1.MemberStatus) string {
	if !m.GetReachable() {
		return ""
	}
	return formatNumber(m.GetLevel())
}

func maxLevel(m *hubv1.MemberStatus) string {
	if !m.GetReachable() {
		return ""
	}
	return formatNumber(m.GetUnderstands())
}

func newAddCommand(conn *hubconn.Connection) *cobra.Command {
	request := &hubv1.AddMemberRequest{}
	c := &cobra.Command{
		Use:   "add MEMBER --region REGION --center CENTER --address ADDRESS",
		Short: "Add a hub member, which votes after it has caught up",
		Long: `Add a hub member, which votes after it has caught up.

The new member receives all data but does not vote until it has caught up, and until its vote
would not reduce the hub's fault tolerance. If it would make the number of voters even, it waits
for one more member.

After this command, start tripod-hub on the new machine. Give it the hub token and a configuration
file that lists the current members and the new one, without "bootstrap".`,
		Example: "  tripodctl hub add hub-d --region south --center south-2 --address 192.0.2.4",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Name = args[0]
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.AddMember(ctx, request)
				return printChange(cmd, "add the hub member", answer, err)
			})
		},
	}
	locationFlags(c, request)
	return c
}

func newReplaceCommand(conn *hubconn.Connection) *cobra.Command {
	request := &hubv1.AddMemberRequest{}
	c := &cobra.Command{
		Use:   "replace OLD NEW --address ADDRESS",
		Short: "Replace a running or failed hub member with a new one",
		Long: `Replace a running or failed hub member with a new one.

The new member joins without a vote. When it has caught up, it becomes a voter and the old member
is removed in one atomic step. Region and center default to those of the old member.`,
		Example: "  tripodctl hub replace hub-c hub-d --address 192.0.2.4",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Replaces, request.Name = args[0], args[1]
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.AddMember(ctx, request)
				return printChange(cmd, "replace the hub member", answer, err)
			})
		},
	}
	locationFlags(c, request)
	return c
}

func locationFlags(c *cobra.Command, request *hubv1.AddMemberRequest) {
	c.Flags().StringVar(&request.Region, "region", "", "region of the new member")
	c.Flags().StringVar(&request.Center, "center", "", "center of the new member")
	c.Flags().StringVar(&request.Address, "address", "", "host name or IP of the new member, without a port (required)")
	_ = c.MarkFlagRequired("address") // the flag exists
}

func newPromoteCommand(conn *hubconn.Connection) *cobra.Command {
	return &cobra.Command{
		Use:     "promote MEMBER",
		Short:   "Promote a non-voting hub member to a voter, once it has caught up",
		Example: "  tripodctl hub promote hub-d",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.PromoteMember(ctx, &hubv1.PromoteMemberRequest{Name: args[0]})
				return printChange(cmd, "promote the hub member to a voter", answer, err)
			})
		},
	}
}

func newRemoveCommand(conn *hubconn.Connection) *cobra.Command {
	request := &hubv1.RemoveMemberRequest{}
	c := &cobra.Command{
		Use:   "remove MEMBER",
		Short: "Remove a member from the hub",
		Long: `Remove a member from the hub.

The command is refused if the remaining members would have no reachable majority, or if a member in
another center is down. Without --force, it is also refused if the hub would no longer survive
the loss of a center.

The removed member's certificates remain valid. Stop it, and empty its data directory.`,
		Example: "  tripodctl hub remove hub-d",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Name = args[0]
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.RemoveMember(ctx, request)
				return printChange(cmd, "remove the hub member", answer, err)
			})
		},
	}
	c.Flags().BoolVar(&request.Force, "force", false, "remove the member even if the remaining members cannot survive the loss of a center")
	return c
}

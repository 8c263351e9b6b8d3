package hubadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// defragmentTimeout limits the defragmentation of one member's database, which may have gigabytes.
const defragmentTimeout = 10 * time.Minute

func newCompactCommand(conn *hubconn.Connection) *cobra.Command {
	request := &hubv1.CompactRequest{}
	c := &cobra.Command{
		Use:   "compact",
		Short: "Delete old revisions from the hub's store now",
		Long: `Delete old revisions from the hub's store now.

The API servers compact the store every five minutes, and keep the last five minutes of revisions.
Use this command when the store is over its quota and you have deleted objects.

Compaction frees space for reuse, but does not shrink the database file. For that, use
"tripodctl hub defragment".`,
		Example: "  tripodctl hub compact",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.Compact(ctx, request)
				if err != nil {
					return fmt.Errorf("compaction of the hub's store failed: %w", hubconn.PlainError(err))
				}
				fmt.Fprintf(cmd.OutOrStdout(), "compacted the hub's store: old revisions up to %d were deleted\n", answer.GetRevision())
				return nil
			})
		},
	}
	c.Flags().Int64Var(&request.Keep, "keep", 0, "number of revisions to keep before the newest one")
	return c
}

func newDefragmentCommand(conn *hubconn.Connection) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "defragment MEMBER | --all",
		Short: "Shrink a hub member's database file by removing unused space",
		Long: `Shrink a hub member's database file by removing unused space.

Defragmentation lasts about one second per GiB in use. That member's clients wait meanwhile, and
the other members keep serving. The command is refused while another member is down. If the member
is the leader, it transfers the leadership first.

The hub defragments its members automatically, one at a time, when more than 45 % and 100 MiB of
a file are unused.`,
		Example: `  tripodctl hub defragment hub-b
  tripodctl hub defragment --all`,
		Args: func(_ *cobra.Command, args []string) error {
			if all == (len(args) == 1) || len(args) > 1 {
				return errors.New("specify one hub member to defragment, or use --all")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			admin, done, err := conn.Admin()
			if err != nil {
				return err
			}
			defer done()
			if all {
				if args, err = followersFirst(cmd.Context(), admin); err != nil {
					return err
				}
			}
			for _, name := range args {
				if err := defragment(cmd, admin, name); err != nil {
					return err
				}
			}
			return nil
		},
	}
	c.Flags().BoolVar(&all, "all", false, "defragment all members one at a time, the leader last")
	return c
}

func followersFirst(ctx context.Context, admin hubv1.AdminClient) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, hubconn.RPCTimeout)
	defer cancel()
	status, err := hubconn.GetStatus(ctx, admin)
	if err != nil {
		return nil, err
	}
	return leaderLast(status), nil
}

func leaderLast(status *hubv1.StatusResponse) []string {
	var names []string
	for _, m := range status.GetMembers() {
		names = append(names, m.GetName())
	}
	if i := slices.Index(names, status.GetLeader()); i >= 0 {
		names = append(slices.Delete(names, i, i+1), status.GetLeader())
	}
	return names
}

func defragment(cmd *cobra.Command, admin hubv1.AdminClient, name string) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), defragmentTimeout)
	defer cancel()
	started := time.Now()
	if _, err := admin.Defragment(ctx, &hubv1.DefragmentRequest{Name: name}); err != nil {
		return fmt.Errorf("defragmentation of hub member %s failed: %w", name, hubconn.PlainError(err))
	}
	status, err := hubconn.GetStatus(ctx, admin)
	if err != nil {
		return err
	}
	for _, m := range status.GetMembers() {
		if m.GetName() == name {
			fmt.Fprintf(cmd.OutOrStdout(), "the database of hub member %s now takes %s, of which %s is in use; defragmentation took %s\n",
				name, humanize.IBytes(uint64(max(0, m.GetDbSizeBytes()))),
				humanize.IBytes(uint64(max(0, m.GetDbUsedBytes()))), time.Since(started).Round(10*time.Millisecond))
		}
	}
	return nil
}

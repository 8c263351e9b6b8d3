package regions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

const pollInterval = 500 * time.Millisecond

func newConfirmCommand(conn *hubconn.Connection) *cobra.Command {
	var s signer
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "confirm-lost REGION --key FILE",
		Short: "Sign as the second operator, and wait until the applications are recovered",
		Long: `Sign as the second operator, and wait until the applications are recovered.

The signature recovers the hub, and fails over every application. If a plan requires more
approvers, each of them runs this command too. It is safe to interrupt and repeat.

Exit codes:
  0  The fleet runs without the region.
  1  The command failed.
  3  The recovery is waiting for another operator.
  4  --timeout expired, and the recovery continues.`,
		Example: "  tripodctl region confirm-lost north --key bob.key",
		Args:    cobra.ExactArgs(1),
		RunE: s.open(conn, func(cmd *cobra.Command, region string) error {
			if err := s.confirm(cmd, region); err != nil {
				return err
			}
			return s.follow(cmd, region, timeout)
		}),
	}
	s.flags(c)
	c.Flags().DurationVar(&timeout, "timeout", 15*time.Minute, "how long to wait for the recovery")
	return c
}

func (s *signer) confirm(cmd *cobra.Command, region string) error {
	shown, err := s.status(cmd.Context(), region, grpc.WaitForReady(true)) // the member may be restarting
	if err != nil {
		return err
	}
	declared := shown.GetDeclaration()
	if declared == nil {
		return fmt.Errorf("hub member %s has no statement for region %s, or it has expired. Another operator must first run tripodctl region declare-lost %[2]s",
			shown.GetMember(), region)
	}
	if slices.Contains(declared.GetSigners(), shown.GetCaller()) && declared.GetError() == "" {
		return nil
	}
	loss, err := statement.DecodeRegion(declared.GetStatement())
	if err != nil {
		return err
	}
	err = s.sign(cmd, loss, shown.GetCaller())
	fmt.Fprintln(cmd.OutOrStdout())
	if status.Code(err) == codes.Unavailable { // the member may have restarted before it answered, and its status will tell
		return nil
	}
	return err
}

// follow prints the progress of the recovery until it is complete, or needs somebody else.
func (s *session) follow(cmd *cobra.Command, region string, timeout time.Duration) error {
	// A run can seem to wait for a moment, until the hub has counted the signatures.
	const settleTime = 5 * time.Second
	var printed string
	var changed time.Time
	err := wait.PollUntilContextTimeout(cmd.Context(), pollInterval, timeout, true, func(ctx context.Context) (bool, error) {
		shown, err := s.status(ctx, region)
		if code := status.Code(err); code == codes.Unauthenticated || code == codes.NotFound {
			return false, err
		}
		text := "Waiting for the hub member, which restarts once during the recovery.\n"
		if err == nil {
			text = progress(shown)
		}
		if text != printed {
			printed, changed = text, time.Now()
			fmt.Fprintf(cmd.OutOrStdout(), "%s  %s", changed.Format("15:04:05.000"), text)
		}
		switch d, run := shown.GetDeclaration(), shown.GetRun(); {
		case shown == nil:
		case d == nil, d.GetError() != "":
			return false, errors.New("the recovery has stopped. See tripodctl region status")
		case run == nil && len(d.GetSigners()) < statement.Required, run.GetWaitsForPerson() && time.Since(changed) > settleTime:
			return false, fmt.Errorf("the recovery %w. An operator who has not signed yet can approve with tripodctl region confirm-lost %s", exit.ErrNeedsUser, region)
		default:
			return run.GetPhase() == string(v1alpha1.RunDrained) || run.GetPhase() == string(v1alpha1.RunRestoring), nil
		}
		return false, nil
	})
	if wait.Interrupted(err) {
		return fmt.Errorf("%w the outcome yet. The recovery continues. Repeat the command to follow it", exit.ErrUnknown)
	}
	return err
}

package runs

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// action is an action that a user applies to a running run.
type action struct {
	step, short, long string
	call              func(hubconn.API, context.Context, *hubv1.SteerRunRequest, ...grpc.CallOption) (*hubv1.Word, error)
}

func actions() []action {
	return []action{{
		step: v1alpha1.StepPause, call: hubconn.API.PauseRun, short: "Pause a run that is in progress",
		long: `Pause a run that is in progress.

The run starts no new step until "tripodctl run resume". The effect depends on the run:
  - If a failover has already stopped the old primary, the database stays unavailable until you
    resume the run.
  - If a switchover is already blocking writes, the switchover does not pause. It completes or
    rolls back within its time limit for blocked writes.
  - In a recovery plan, the applications that are already moving finish their move.

If the primary fails before a paused run has changed anything, the run ends so that a failover
can start.`,
	}, {
		step: v1alpha1.StepResume, call: hubconn.API.ResumeRun, short: "Resume a paused run",
		long: `Resume a paused run.

The user who requested the run, or a single approver, can resume these runs:
  - a run that a user has paused
  - a run of a whole plan
  - a manually requested run that a hook paused before the run changed anything

Any other pause requires approvals from other users. "tripodctl run RUN" lists them.`,
	}}
}

func newActionCommand(conn *hubconn.Connection, s action) *cobra.Command {
	var comment string
	c := &cobra.Command{
		Use: s.step + " RUN", Short: s.short, Long: s.long, Args: cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Run),
		Example:     "  tripodctl run " + s.step + " pay.ledger.7",
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			_, err := s.send(cmd.Context(), api, cmd.OutOrStdout(), &hubv1.SteerRunRequest{Name: hubconn.RunName(args[0]), Comment: comment})
			return err
		}),
	}
	c.Flags().StringVar(&comment, "comment", "", "a comment to record in the run's evidence")
	return c
}

// newRetryCommand retries what a plan run could not move, or requests an aborted run again.
func newRetryCommand(conn *hubconn.Connection) *cobra.Command {
	retry := action{step: v1alpha1.StepRetry, call: hubconn.API.RetryRun}
	again := &request{spec: &hubv1.StartRunRequest{}}
	var comment string
	c := &cobra.Command{
		Use:   "retry RUN",
		Short: "Retry the failed parts of a run, and wait for the result",
		Long: `Retry the failed parts of a run, and wait for the result.

For a plan's run, the command retries the failed applications, and then those that they blocked.
A paused run of one application continues, as with "resume". An aborted run is requested again as
a new run. If that run moved slots, only the moves that remain are requested.`,
		Example:     "  tripodctl run retry pay.ledger.7",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Run),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			run, err := api.Run(cmd.Context(), args[0])
			switch {
			case err != nil:
				return err
			case run.GetState() == hubv1.Run_ABORTED:
				again.spec.Repeat = run.GetName()
				return again.run(cmd, api, nil)
			case run.GetPhase() == string(v1alpha1.RunPaused) && (run.GetApplication() != "" || run.GetReason() == v1alpha1.ReasonHookFailed):
				retry = action{step: v1alpha1.StepResume, call: hubconn.API.ResumeRun}
			}
			defer again.begin(cmd)()
			comment = strings.Join(strings.Fields(again.spec.GetChangeNumber()+" "+again.spec.GetReason()+" "+comment), " ")
			approval, err := retry.send(cmd.Context(), api, again.progress(cmd), &hubv1.SteerRunRequest{Name: run.GetName(), Uid: run.GetUid(), Comment: comment})
			if err != nil {
				return err
			}
			if retry.step == v1alpha1.StepRetry {
				again.afterRetry = approval.GetApproval()
			}
			return again.follow(cmd, api, approval.GetRun(), hubv1.Run_COMPLETED)
		}),
	}
	c.Flags().StringVar(&comment, "comment", "", "a comment to record in the run's evidence")
	again.waitFlags(c)
	return c
}

func newAbortCommand(conn *hubconn.Connection) *cobra.Command {
	var comment string
	var waits follower
	c := &cobra.Command{
		Use:   "abort RUN",
		Short: "Abort a run, and wait until it has ended",
		Long: `Abort a run, and wait until it has ended.

The effect depends on the run:

  - A run that has changed nothing ends immediately, even if a hook has paused it.
  - A switchover or failback returns to the old primary, unless the target already accepts
    writes. After that, only another switchover moves the primary back.
  - A failover is not rolled back, because its source may be lost. The abort stays in effect
    until the lost cluster reconnects. Tripod then handles the next failure normally.
  - A plan's run starts nothing new, aborts its applications' runs where possible, and waits
    for the others. Applications that have already moved stay where they are.
  - A move of slots returns them to their source cell, unless the target cell already owns them.
    The run's completed moves stay in effect.

The requester of a run may abort it. Other users need permission to approve runs.

Exit code 2 means that the run completed despite the abort. Exit codes 3 and 4 mean that it had
not ended when --timeout expired.`,
		Example:     "  tripodctl run abort pay.ledger.7 --comment 'wrong target'",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Run),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			defer waits.begin(cmd)()
			abort := action{step: v1alpha1.StepAbort, call: hubconn.API.AbortRun}
			approval, err := abort.send(cmd.Context(), api, waits.progress(cmd), &hubv1.SteerRunRequest{Name: hubconn.RunName(args[0]), Comment: comment})
			if err != nil {
				return err
			}
			return waits.follow(cmd, api, approval.GetRun(), hubv1.Run_ABORTED)
		}),
	}
	c.Flags().StringVar(&comment, "comment", "", "a comment to record in the run's evidence")
	waits.flags(c)
	return c
}

// send sends the request to the hub, and returns the Approval that records it.
func (s action) send(ctx context.Context, api hubconn.API, w io.Writer, request *hubv1.SteerRunRequest) (*hubv1.Word, error) {
	approval, err := s.call(api, ctx, request)
	return approval, printRecorded(api, w, s.step, approval, err)
}

// printRecorded prints whether the hub has recorded an approval or action.
func printRecorded(api hubconn.API, w io.Writer, what string, approval *hubv1.Word, err error) error {
	if api.MayHaveCommitted(err) {
		return fmt.Errorf("%w whether the hub has recorded the action: %w. Check with `tripodctl run NAME`", exit.ErrUnknown, err)
	}
	if err == nil {
		fmt.Fprintf(w, "%s of run %s was requested by %s (recorded as Approval %s). To see the run's state: tripodctl run %[2]s\n",
			what, hubconn.ObjectName(approval.GetRun().GetName()), approval.GetPerson(), approval.GetApproval())
	}
	return err
}

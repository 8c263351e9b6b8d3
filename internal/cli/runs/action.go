package runs

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cli/exit"
	"tripod.dev/tripod/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// action is an action that a user applies to a running run.
type action struct {
	step, short, long string
	call              func(hubconn.API, context.Context, *hubv1.SteerRunRequest, ...grpc.CallOption) (*hubv1.Word, error)
}

func actions() []action {
	return []action{{
		step: v1alpha1.StepPause, call: hubconn.API.PauseRun, short: "Pause a run that is under way",
		long: `Pause a run that is under way.

Nothing new is begun until "tripodctl run resume". The run of a plan lets the
applications that are under way arrive. A switchover that keeps writes closed is
not paused: it arrives or returns within its limit. A failover that has fenced the
old primary is paused all the same, and nobody serves meanwhile. A paused run that
has changed nothing ends when its source is lost, and holds up no failover.`,
	}, {
		step: v1alpha1.StepResume, call: hubconn.API.ResumeRun, short: "Let a paused run go on",
		long: `Let a paused run go on.

The requester or one approver resumes what a person has paused, the run of a plan,
and an order that a hook has stopped before any change. Any other pause takes the
approvals of other people. "tripodctl run NAME" names them.`,
	}}
}

func newActionCommand(conn *hubconn.Connection, s action) *cobra.Command {
	var comment string
	c := &cobra.Command{
		Use: s.step + " NAME", Short: s.short, Long: s.long, Args: cobra.ExactArgs(1),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			_, err := s.send(cmd.Context(), api, cmd.OutOrStdout(), &hubv1.SteerRunRequest{Name: hubconn.RunName(args[0]), Comment: comment})
			return err
		}),
	}
	c.Flags().StringVar(&comment, "comment", "", "why, for the evidence")
	return c
}

// newRetryCommand retries what a plan run could not move, or requests an aborted run again.
func newRetryCommand(conn *hubconn.Connection) *cobra.Command {
	retry := action{step: v1alpha1.StepRetry, call: hubconn.API.RetryRun}
	again := &request{spec: &hubv1.StartRunRequest{}}
	var comment string
	c := &cobra.Command{
		Use: "retry NAME", Short: "Try again what a run could not do, and wait for the result", Args: cobra.ExactArgs(1),
		Long: `Try again what a run could not do.

The run of a plan tries the applications again that have failed, then those that
they hold. A paused run of one application goes on, as with resume. One that was
aborted is ordered again, as a new run.`,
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
	c.Flags().StringVar(&comment, "comment", "", "why, for the evidence")
	again.waitFlags(c)
	return c
}

func newAbortCommand(conn *hubconn.Connection) *cobra.Command {
	var comment string
	var waits follower
	c := &cobra.Command{
		Use:   "abort NAME",
		Short: "Abort a run that is under way, and wait until everything is as before",
		Long: `Abort a run that is under way, and wait until everything is as before.

A run that has changed nothing yet just ends, also when a hook has paused it. The
abort of a failover stands until the lost cluster is heard again: the next loss is
answered anew.

A switchover or failback returns to its source,
which writes again, until its target is open; from then on only another
switchover leads back. A failover is not undone: its source may be lost. The run
of a plan begins nothing new, aborts the runs of its applications where that is
possible, and waits for the others; what was moved stays where it is.
A run's requester may abort it; others need the right to approve runs.

Exit code 2 means that the run was completed all the same, 3 and 4 that it has not
ended at --timeout.`,
		Args: cobra.ExactArgs(1),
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
	c.Flags().StringVar(&comment, "comment", "", "why, for the evidence")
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
		return fmt.Errorf("%w whether the hub has taken the word: %w; `tripodctl run NAME` shows it", exit.ErrUnknown, err)
	}
	if err == nil {
		fmt.Fprintf(w, "%s of run %s recorded as %s by %s; see: tripodctl run %[2]s\n", what, hubconn.ObjectName(approval.GetRun().GetName()),
			approval.GetApproval(), approval.GetPerson())
	}
	return err
}

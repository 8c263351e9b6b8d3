package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// steering is one of the words that a person says to a run under way.
type steering struct {
	step, short, long string
	call              func(hubAPI, context.Context, *hubv1.SteerRunRequest, ...grpc.CallOption) (*hubv1.Word, error)
}

func steerings() []steering {
	return []steering{{
		step: v1alpha1.StepPause, call: hubAPI.PauseRun, short: "Pause a run that is under way",
		long: `Pause a run that is under way.

Nothing new is begun until "tripodctl run resume". The run of a plan lets the
applications that are under way arrive. A switchover that keeps writes closed is
not paused: it arrives or returns within its limit. A failover that has fenced the
old primary is paused all the same, and nobody serves meanwhile. A paused run that
has changed nothing ends when its source is lost, and holds up no failover.`,
	}, {
		step: v1alpha1.StepResume, call: hubAPI.ResumeRun, short: "Let a paused run go on",
		long: `Let a paused run go on.

The requester or one approver resumes what a person has paused, the run of a plan,
and an order that a hook has stopped before any change. Any other pause takes the
approvals of other people. "tripodctl run NAME" names them.`,
	}}
}

func newSteerCommand(door *connection, s steering) *cobra.Command {
	var comment string
	c := &cobra.Command{
		Use: s.step + " NAME", Short: s.short, Long: s.long, Args: cobra.ExactArgs(1),
		RunE: door.withAPI(func(cmd *cobra.Command, api hubAPI, args []string) error {
			_, err := s.say(cmd.Context(), api, cmd.OutOrStdout(), &hubv1.SteerRunRequest{Name: runName(args[0]), Comment: comment})
			return err
		}),
	}
	c.Flags().StringVar(&comment, "comment", "", "why, for the evidence")
	return c
}

// newRetryCommand tries again what a plan's run could not move, or orders a run
// that was aborted once more.
func newRetryCommand(door *connection) *cobra.Command {
	retry := steering{step: v1alpha1.StepRetry, call: hubAPI.RetryRun}
	again := &order{asked: &hubv1.StartRunRequest{}}
	var comment string
	c := &cobra.Command{
		Use: "retry NAME", Short: "Try again what a run could not do, and wait for the result", Args: cobra.ExactArgs(1),
		Long: `Try again what a run could not do.

The run of a plan tries the applications again that have failed, then those that
they hold. A paused run of one application goes on, as with resume. One that was
aborted is ordered again, as a new run.`,
		RunE: door.withAPI(func(cmd *cobra.Command, api hubAPI, args []string) error {
			run, err := api.run(cmd.Context(), args[0])
			switch {
			case err != nil:
				return err
			case run.GetState() == hubv1.Run_ABORTED:
				again.asked.Repeat = run.GetName()
				return again.run(cmd, api, nil)
			case run.GetPhase() == string(v1alpha1.RunPaused) && (run.GetApplication() != "" || run.GetReason() == v1alpha1.ReasonHookFailed):
				retry = steering{step: v1alpha1.StepResume, call: hubAPI.ResumeRun}
			}
			defer again.begin(cmd)()
			comment = strings.Join(strings.Fields(again.asked.GetChangeNumber()+" "+again.asked.GetReason()+" "+comment), " ")
			word, err := retry.say(cmd.Context(), api, again.progress(cmd), &hubv1.SteerRunRequest{Name: run.GetName(), Uid: run.GetUid(), Comment: comment})
			if err != nil {
				return err
			}
			if retry.step == v1alpha1.StepRetry {
				again.afterOrder = word.GetApproval()
			}
			return again.follow(cmd, api, word.GetRun(), hubv1.Run_COMPLETED)
		}),
	}
	c.Flags().StringVar(&comment, "comment", "", "why, for the evidence")
	again.waitFlags(c)
	return c
}

func newAbortCommand(door *connection) *cobra.Command {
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
		RunE: door.withAPI(func(cmd *cobra.Command, api hubAPI, args []string) error {
			defer waits.begin(cmd)()
			abort := steering{step: v1alpha1.StepAbort, call: hubAPI.AbortRun}
			word, err := abort.say(cmd.Context(), api, waits.progress(cmd), &hubv1.SteerRunRequest{Name: runName(args[0]), Comment: comment})
			if err != nil {
				return err
			}
			return waits.follow(cmd, api, word.GetRun(), hubv1.Run_ABORTED)
		}),
	}
	c.Flags().StringVar(&comment, "comment", "", "why, for the evidence")
	waits.flags(c)
	return c
}

// say sends the request to the hub, and returns the Approval that records it.
func (s steering) say(ctx context.Context, api hubAPI, w io.Writer, asked *hubv1.SteerRunRequest) (*hubv1.Word, error) {
	word, err := s.call(api, ctx, asked)
	return word, api.recorded(w, s.step, word, err)
}

// recorded tells what has become of a word.
func (api hubAPI) recorded(w io.Writer, what string, word *hubv1.Word, err error) error {
	if api.uncertain(err) {
		return fmt.Errorf("%w whether the hub has taken the word: %w; `tripodctl run NAME` shows it", errUnknown, err)
	}
	if err == nil {
		fmt.Fprintf(w, "%s of run %s recorded as %s by %s; see: tripodctl run %[2]s\n", what, shortName(word.GetRun().GetName()), word.GetApproval(), word.GetPerson())
	}
	return err
}

package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// exitCodesHelp is in the help of each command that follows a run.
const exitCodesHelp = `Exit codes:
  0  The run completed.
  1  The command failed.
  2  The run ended without completing, or some applications of a plan failed.
  3  The run is waiting for an operator: a hook has paused it, or an approval is pending
     at --timeout or with --until-asked.
  4  --timeout expired or the hub is unreachable. The run may still be in progress.
  5  The run completed, but an application that it moved does not serve.

Interrupting this command never stops the run.`

// follower holds the flags of a command that waits for a run.
type follower struct {
	timeout         time.Duration
	untilUserNeeded bool
	output          string
	// until, if set, ends the wait before the run has ended.
	until func(*hubv1.Run) bool
	// afterRetry, if set, names the Approval of a retry. Until the run shows it, a failure belongs to the
	// previous attempt.
	afterRetry string
}

func (f *follower) flags(c *cobra.Command) {
	c.Flags().DurationVar(&f.timeout, "timeout", 0, "stop waiting after this time, such as 10m; the run continues (default: no limit)")
	c.Flags().BoolVar(&f.untilUserNeeded, "until-asked", false, "exit with code 3 as soon as the run is waiting for an operator")
	output.Flag(c, &f.output, "text", "json")
	checkOutput := c.PreRunE
	c.PreRunE = func(cmd *cobra.Command, args []string) error {
		if f.timeout < 0 {
			return fmt.Errorf("--timeout %s is invalid: give a duration above 0, or omit the flag", f.timeout)
		}
		return checkOutput(cmd, args)
	}
}

// begin starts the command's timeout.
func (f *follower) begin(cmd *cobra.Command) (end func()) {
	if f.timeout == 0 {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
	cmd.SetContext(ctx)
	return cancel
}

// progress returns the writer for progress lines, which must not mix with JSON.
func (f *follower) progress(cmd *cobra.Command) io.Writer {
	if f.output == "json" {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

func (f *follower) print(cmd *cobra.Command, run *hubv1.Run) error {
	switch object, err := hubconn.ObjectOf[v1alpha1.RecoveryRun](run); {
	case f.output == "json":
		return output.Message(cmd.OutOrStdout(), run)
	case err != nil:
		return err
	case run.GetObject() == nil:
		return printSlotPlan(cmd.OutOrStdout(), run.GetSlotMoves())
	default:
		return PrintRun(cmd.OutOrStdout(), object)
	}
}

// follow prints a line for each new phase, and the run when the wait ends. The error is nil only if the
// run is in the wanted state.
func (f *follower) follow(cmd *cobra.Command, api hubconn.API, run *hubv1.Run, wanted hubv1.Run_State) error {
	run, err := f.wait(cmd, api, run, wanted)
	return cmp.Or(f.print(cmd, run), err)
}

func (f *follower) wait(cmd *cobra.Command, api hubconn.API, run *hubv1.Run, wanted hubv1.Run_State) (*hubv1.Run, error) {
	var seen string
	ctx, name := cmd.Context(), hubconn.ObjectName(run.GetName())
	run, err := watch(ctx, api, run, func(now *hubv1.Run) bool {
		if line := progressLine(now); line != seen && line != "" {
			fmt.Fprintf(f.progress(cmd), "%s  %s\n", time.Now().Format("15:04:05.000"), withoutRepeats(line, seen))
			seen = line
		}
		if f.until != nil && f.until(now) {
			return true
		}
		return wanted == hubv1.Run_COMPLETED && now.GetState() == hubv1.Run_WAITING_FOR_PERSON && f.retryApplied(now) &&
			(f.untilUserNeeded || stoppedByFailure(ctx, api, now))
	})
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && err != nil { // the last observed state may be stale
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), hubconn.ProbeTimeout)
		defer cancel()
		run, err = watch(last, api, run, func(*hubv1.Run) bool { return true })
	}
	switch state := run.GetState(); {
	case err != nil:
		return run, fmt.Errorf("%w the outcome of run %s: %w. Follow the run with `tripodctl run %[2]s -w`", exit.ErrUnknown, name, err)
	case state == wanted && run.GetServing() == string(v1alpha1.ResultNotServing) && state == hubv1.Run_COMPLETED:
		return run, notServing(run)
	case state == wanted:
		return run, nil
	case state == hubv1.Run_RUNNING:
		return run, fmt.Errorf("%w the outcome yet, because run %s is still in progress after %v. Follow the run with `tripodctl run %[2]s -w`",
			exit.ErrUnknown, name, f.timeout)
	case state == hubv1.Run_WAITING_FOR_PERSON && run.GetReason() != v1alpha1.ReasonSomeFailed:
		return run, fmt.Errorf("run %s %w. To see which manual action is needed and follow the run, use `tripodctl run %[1]s -w`", name, exit.ErrNeedsUser)
	}
	return run, exit.ErrNotReady
}

func notServing(run *hubv1.Run) error {
	next := "See `tripodctl apps`"
	if back := run.GetReturnRun(); back != "" {
		next = fmt.Sprintf("The hub moves it back. Follow that with `tripodctl run %s -w`", hubconn.ObjectName(back))
	}
	return fmt.Errorf("run %s has completed, but %w. %s", hubconn.ObjectName(run.GetName()), exit.ErrNotServing, next)
}

func (f *follower) retryApplied(run *hubv1.Run) bool {
	if f.afterRetry == "" {
		return true
	}
	object, err := hubconn.ObjectOf[v1alpha1.RecoveryRun](run)
	return err != nil || slices.ContainsFunc(object.Status.Orders, func(o v1alpha1.RunOrder) bool { return o.Approval == f.afterRetry })
}

// stoppedByFailure reports whether the run does nothing but wait for a user after a failure.
func stoppedByFailure(ctx context.Context, api hubconn.API, run *hubv1.Run) bool {
	calls := slices.ContainsFunc(run.GetSteps(), func(s *hubv1.Run_Step) bool { return slices.Contains(run.GetWaitingRuns(), s.GetRun()) })
	busy := slices.ContainsFunc(run.GetParts(), func(p *hubv1.Run_Part) bool {
		return p.GetState() == string(v1alpha1.ApplicationRunning) || p.GetState() == "Waiting"
	})
	return (calls || !busy || run.GetPhase() == string(v1alpha1.RunPaused)) && failedWithin(ctx, api, run)
}

// failedWithin reports whether a failure has paused the run, or a run that it waits for.
func failedWithin(ctx context.Context, api hubconn.API, run *hubv1.Run) bool {
	return run.GetReason() == v1alpha1.ReasonHookFailed || run.GetReason() == v1alpha1.ReasonSomeFailed ||
		slices.ContainsFunc(run.GetWaitingRuns(), func(name string) bool {
			part, err := api.Run(ctx, name)
			return err == nil && failedWithin(ctx, api, part)
		})
}

func progressLine(run *hubv1.Run) string {
	line := withMessage(withReason(run.GetPhase(), run.GetReason()), run.GetMessage()) + copyProgress(run)
	for _, b := range run.GetMaintenance().GetBlockers() {
		if b.GetCommand() != "" {
			line += fmt.Sprintf("\n              %s   # %s %s", output.OneLine(b.GetCommand()), b.GetObject(), output.OneLine(b.GetMessage()))
		}
	}
	if run.GetState() == hubv1.Run_WAITING_FOR_PERSON {
		for _, path := range run.GetWays() {
			line += fmt.Sprintf("\n              %s   # %s", path.GetCommand(), output.OneLine(path.GetWho()))
		}
	}
	return line
}

// withoutRepeats removes the commands from a progress report that the previous report has listed.
func withoutRepeats(report, previous string) string {
	listed := strings.Split(previous, "\n")[1:]
	return strings.Join(slices.DeleteFunc(strings.Split(report, "\n"), func(line string) bool { return slices.Contains(listed, line) }), "\n")
}

// watch returns the run when it has ended or reached returns true. With an error it returns the last
// observed state.
func watch(ctx context.Context, api hubconn.API, run *hubv1.Run, reached func(*hubv1.Run) bool) (*hubv1.Run, error) {
	for event, err := range hubclient.Watch(ctx, api.WatchRun, &hubv1.WatchRunRequest{Name: run.GetName(), Uid: run.GetUid(), View: hubv1.View_FULL}) {
		if err != nil {
			return run, hubconn.APIError{Err: err}
		}
		if run = event.GetRun(); reached(run) {
			break
		}
	}
	return run, nil
}

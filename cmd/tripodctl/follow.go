package main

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
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// exitCodesHelp is in the help of each command that follows a run.
const exitCodesHelp = `Exit codes: 0 the run is completed; 2 it has ended without that, or applications of
a plan have failed; 3 it waits for a person: a hook has stopped it, or a question is
open at --timeout or with --until-asked; 4 the time is over or the hub is gone, and
the run may go on; 1 an error. The end of this command never ends the run.`

// follower has the flags of a command that waits for a run.
type follower struct {
	timeout    time.Duration
	untilAsked bool
	output     string
	// until, if set, ends the wait before the run has ended.
	until func(*hubv1.Run) bool
	// afterOrder, if set, names the Approval of a retry. Until the run shows it, its failure is the previous attempt's.
	afterOrder string
}

func (f *follower) flags(c *cobra.Command) {
	c.Flags().DurationVar(&f.timeout, "timeout", 0, "wait no longer than this, for instance 10m; the run goes on (default no limit)")
	c.Flags().BoolVar(&f.untilAsked, "until-asked", false, "exit with 3 as soon as the run waits for a person")
	outputFlag(c, &f.output, "text", "json")
	checkOutput := c.PreRunE
	c.PreRunE = func(cmd *cobra.Command, args []string) error {
		if f.timeout < 0 {
			return fmt.Errorf("--timeout %s: give a time above 0, or leave it out", f.timeout)
		}
		return checkOutput(cmd, args)
	}
}

// begin starts the command's time.
func (f *follower) begin(cmd *cobra.Command) (end func()) {
	if f.timeout == 0 {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
	cmd.SetContext(ctx)
	return cancel
}

// progress is where lines for people go: beside JSON, not into it.
func (f *follower) progress(cmd *cobra.Command) io.Writer {
	if f.output == "json" {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

func (f *follower) print(cmd *cobra.Command, run *hubv1.Run) error {
	switch object, err := objectOf[v1alpha1.RecoveryRun](run); {
	case f.output == "json":
		return printMessage(cmd.OutOrStdout(), run)
	case err != nil || run.GetObject() == nil:
		return err
	default:
		return printRun(cmd.OutOrStdout(), object)
	}
}

// follow prints a line for each new phase, and the run when the wait is over. The error is nil
// only for a run in the wanted state.
func (f *follower) follow(cmd *cobra.Command, api hubAPI, run *hubv1.Run, wanted hubv1.Run_State) error {
	run, err := f.wait(cmd, api, run, wanted)
	return cmp.Or(f.print(cmd, run), err)
}

func (f *follower) wait(cmd *cobra.Command, api hubAPI, run *hubv1.Run, wanted hubv1.Run_State) (*hubv1.Run, error) {
	var seen string
	ctx, name := cmd.Context(), shortName(run.GetName())
	run, err := api.watch(ctx, run, func(now *hubv1.Run) bool {
		if line := progressLine(now); line != seen && line != "" {
			fmt.Fprintf(f.progress(cmd), "%s  %s\n", time.Now().Format("15:04:05.000"), line)
			seen = line
		}
		if f.until != nil && f.until(now) {
			return true
		}
		return wanted == hubv1.Run_COMPLETED && now.GetState() == hubv1.Run_WAITING_FOR_PERSON && f.orderApplied(now) && (f.untilAsked || api.stopped(ctx, now))
	})
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && err != nil { // what was seen last may be old
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeWithin)
		defer cancel()
		run, err = api.watch(last, run, func(*hubv1.Run) bool { return true })
	}
	switch state := run.GetState(); {
	case err != nil:
		return run, fmt.Errorf("%w what has become of run %s: %w; `tripodctl run %[2]s -w` follows it", errUnknown, name, err)
	case state == wanted:
		return run, nil
	case state == hubv1.Run_RUNNING:
		return run, fmt.Errorf("%w yet: run %s goes on after %v; `tripodctl run %[2]s -w` follows it", errUnknown, name, f.timeout)
	case state == hubv1.Run_WAITING_FOR_PERSON && run.GetReason() != v1alpha1.ReasonSomeFailed:
		return run, fmt.Errorf("run %s %w; after that `tripodctl run %[1]s -w` follows it", name, errAsks)
	}
	return run, errNotReady
}

func (f *follower) orderApplied(run *hubv1.Run) bool {
	if f.afterOrder == "" {
		return true
	}
	object, err := objectOf[v1alpha1.RecoveryRun](run)
	return err != nil || slices.ContainsFunc(object.Status.Orders, func(o v1alpha1.RunOrder) bool { return o.Approval == f.afterOrder })
}

// stopped is true for a run that waits for a person because something has failed, and does nothing else.
func (api hubAPI) stopped(ctx context.Context, run *hubv1.Run) bool {
	calls := slices.ContainsFunc(run.GetSteps(), func(s *hubv1.Run_Step) bool { return slices.Contains(run.GetWaitingRuns(), s.GetRun()) })
	busy := slices.ContainsFunc(run.GetParts(), func(p *hubv1.Run_Part) bool {
		return p.GetState() == string(v1alpha1.ApplicationRunning) || p.GetState() == "Waiting"
	})
	return (calls || !busy || run.GetPhase() == string(v1alpha1.RunPaused)) && api.failedWithin(ctx, run)
}

// failedWithin is true when a failure has paused the run, or a run that it waits for.
func (api hubAPI) failedWithin(ctx context.Context, run *hubv1.Run) bool {
	return run.GetReason() == v1alpha1.ReasonHookFailed || run.GetReason() == v1alpha1.ReasonSomeFailed ||
		slices.ContainsFunc(run.GetWaitingRuns(), func(name string) bool {
			part, err := api.run(ctx, name)
			return err == nil && api.failedWithin(ctx, part)
		})
}

func progressLine(run *hubv1.Run) string {
	line := strings.TrimSpace(oneLine(fmt.Sprintf("%s %s %s", run.GetPhase(), run.GetReason(), run.GetMessage())))
	for _, b := range run.GetMaintenance().GetBlockers() {
		if b.GetCommand() != "" {
			line += fmt.Sprintf("\n              %s   # %s %s", oneLine(b.GetCommand()), b.GetObject(), oneLine(b.GetMessage()))
		}
	}
	if run.GetState() == hubv1.Run_WAITING_FOR_PERSON {
		for _, way := range run.GetWays() {
			line += fmt.Sprintf("\n              %s   # %s", way.GetCommand(), oneLine(way.GetWho()))
		}
	}
	return line
}

// watch returns a run when it has ended or reached is true of it; with an error, as it was seen last.
func (api hubAPI) watch(ctx context.Context, run *hubv1.Run, reached func(*hubv1.Run) bool) (*hubv1.Run, error) {
	for event, err := range hubclient.Watch(ctx, api.WatchRun, &hubv1.WatchRunRequest{Name: run.GetName(), Uid: run.GetUid(), View: hubv1.View_FULL}) {
		if err != nil {
			return run, apiError{err}
		}
		if run = event.GetRun(); reached(run) {
			break
		}
	}
	return run, nil
}

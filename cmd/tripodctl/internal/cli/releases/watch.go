package releases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

const exitCodesHelp = `Exit codes:
  0  The order succeeded.
  1  The command failed.
  2  The order failed or was aborted.
  3  The order is waiting for an operator: a migration has failed, or an approval or a
     resume is pending at --timeout or with --until-asked.
  4  --timeout expired or the hub is unreachable. The order may still be in progress.

Interrupting this command never stops the order.`

// follower holds the flags of a command that waits for an order.
type follower struct {
	timeout         time.Duration
	untilUserNeeded bool
	format          string
}

func newWatchCommand(conn *hubconn.Connection) *cobra.Command {
	var f follower
	c := &cobra.Command{
		Use:     "watch",
		Short:   "Print a release order's progress until it finishes",
		Long:    "Print a release order's progress until it finishes.\n\n" + exitCodesHelp,
		Example: "  tripodctl release watch pay/friday\n  tripodctl release watch pay/friday --until-asked",
	}
	f.addFlags(c)
	onOrder(c, conn, f.follow)
	return c
}

func (f *follower) addFlags(c *cobra.Command) {
	c.Flags().DurationVar(&f.timeout, "timeout", 0, "stop waiting after this time, such as 10m; the order continues (default: no limit)")
	c.Flags().BoolVar(&f.untilUserNeeded, "until-asked", false, "exit with code 3 as soon as the order is waiting for an operator")
	output.Flag(c, &f.format, "table", "json")
	checkOutput := c.PreRunE
	c.PreRunE = func(cmd *cobra.Command, args []string) error {
		if f.timeout < 0 {
			return fmt.Errorf("--timeout %s is invalid: give a duration above 0, or omit the flag", f.timeout)
		}
		return checkOutput(cmd, args)
	}
}

// progress returns the writer for progress lines, which must not mix with JSON.
func (f *follower) progress(cmd *cobra.Command) io.Writer {
	if f.format == "json" {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

// follow prints an order's progress, and then its last known state. It returns nil only if the order has succeeded.
func (f *follower) follow(cmd *cobra.Command, api hubconn.API, order *v1alpha1.ReleaseOrder) error {
	ctx := cmd.Context()
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	order, err := f.watch(ctx, f.progress(cmd), api, order)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) { // The last observed state may be stale.
		ctx, cancel := context.WithTimeout(cmd.Context(), hubconn.ProbeTimeout)
		defer cancel()
		var current *v1alpha1.ReleaseOrder
		current, err = readOrder(ctx, api, order)
		order = cmp.Or(current, order)
	}
	fmt.Fprintln(f.progress(cmd))
	return cmp.Or(printOrder(cmd.OutOrStdout(), f.format, order), outcome(order, err))
}

// watch returns the last state that it has observed, also with an error.
func (f *follower) watch(ctx context.Context, w io.Writer, api hubconn.API, order *v1alpha1.ReleaseOrder) (*v1alpha1.ReleaseOrder, error) {
	var printed []string
	for event, err := range hubclient.Watch(ctx, api.WatchReleaseOrder, requestFor(order)) {
		if err != nil {
			return order, hubconn.APIError{Err: err}
		}
		current, err := hubconn.ObjectOf[v1alpha1.ReleaseOrder](event)
		if err != nil {
			return order, err
		}
		lines := progressLines(current)
		for _, line := range lines {
			if !slices.Contains(printed, line) {
				fmt.Fprintf(w, "%s  %s\n", time.Now().Format("15:04:05.000"), output.OneLine(line))
			}
		}
		order, printed = current, lines
		if needsUser(order) && (f.untilUserNeeded || order.Status.Reason == v1alpha1.ReasonMigrationFailed) {
			break
		}
	}
	return order, nil
}

// progressLines describes an order in lines that stay the same until something happens.
func progressLines(order *v1alpha1.ReleaseOrder) (lines []string) {
	s := &order.Status
	for _, check := range s.Checks {
		if m := check.Last; m != nil {
			lines = append(lines, fmt.Sprintf("check %s of %s in %s: %s", check.Name, check.Step, check.Cluster, m.Result))
		}
	}
	for _, step := range s.Steps {
		if step.Phase != v1alpha1.ReleasePending {
			lines = append(lines, fmt.Sprintf("step %s: %s", step.Name, step.Phase))
		}
	}
	return append(append(lines, stateText(string(s.Phase), s.Reason, s.Message)), nextCommands(order)...)
}

// needsUser reports whether the order is in a pause that cannot end automatically.
func needsUser(order *v1alpha1.ReleaseOrder) bool {
	reasons := []string{v1alpha1.ReasonApprovalRequired, v1alpha1.ReasonPausedByUser, v1alpha1.ReasonPausedAfterStage, v1alpha1.ReasonMigrationFailed}
	s := &order.Status
	return s.Phase == v1alpha1.ReleasePaused && s.ObservedGeneration >= order.Generation && slices.Contains(reasons, s.Reason)
}

// outcome returns the error that selects the exit code.
func outcome(order *v1alpha1.ReleaseOrder, watchErr error) error {
	switch name := nameOf(order); {
	case order.Status.Phase == v1alpha1.ReleaseSucceeded:
		return nil
	case order.Status.Finished():
		return exit.ErrNotReady
	case watchErr != nil:
		return fmt.Errorf("%w the outcome of release order %s (%w). Follow it with `tripodctl release watch %[2]s`", exit.ErrUnknown, name, watchErr)
	case needsUser(order):
		return fmt.Errorf("release order %s %w. `tripodctl release show %[1]s` shows the next step", name, exit.ErrNeedsUser)
	default:
		return fmt.Errorf("%w the outcome yet, because release order %s has not finished. Follow it with `tripodctl release watch %[2]s`", exit.ErrUnknown, name)
	}
}

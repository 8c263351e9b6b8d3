package apps

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cli/completion"
	"tripod.dev/tripod/internal/cli/exit"
	"tripod.dev/tripod/internal/cli/hubconn"
	"tripod.dev/tripod/internal/cli/output"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewPreflightCommand(conn *hubconn.Connection) *cobra.Command {
	var plan, format string
	c := &cobra.Command{
		Use:   "preflight NAMESPACE/APP | --plan PLAN",
		Short: "Check whether a failover of an application or a plan would succeed now",
		Long: `Check whether a failover of an application or a plan would succeed now.

Failed checks are listed first, then warnings, then passed checks. Nothing is changed.
Exit code 2 means that the preflight did not pass.`,
		Example: `  tripodctl preflight pay/ledger
  tripodctl preflight --plan city`,
		Args: func(_ *cobra.Command, args []string) error {
			if (plan == "") == (len(args) != 1) {
				return fmt.Errorf("name one application as NAMESPACE/NAME, or a plan with --plan")
			}
			return nil
		},
		Annotations: completion.FirstArg(completion.Application),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			name, err := hubconn.ApplicationName(args)
			if err != nil {
				return err
			}
			answer, err := api.Preflight(cmd.Context(), &hubv1.PreflightRequest{Name: cmp.Or(name, "plans/"+plan)})
			switch {
			case err != nil:
				return err
			case format == "json":
				err = output.Message(cmd.OutOrStdout(), answer)
			case plan != "":
				err = cmp.Or(printChecks(cmd.OutOrStdout(), cmd.ErrOrStderr(), answer), printForecast(cmd.OutOrStdout(), answer))
			default:
				err = printChecks(cmd.OutOrStdout(), cmd.ErrOrStderr(), answer)
				if ready := answer.GetReady(); ready != nil && ready.GetStatus() != string(metav1.ConditionTrue) {
					fmt.Fprintf(cmd.ErrOrStderr(), "application %s is not Ready: %s\n", args[0], ready.GetMessage())
				}
			}
			if !answer.GetPassed() {
				return cmp.Or(err, exit.ErrNotReady)
			}
			return err
		}),
	}
	c.Flags().StringVar(&plan, "plan", "", "check this RecoveryPlan instead of an application, and show how long its steps took in earlier runs")
	completion.Flag(c.Flags(), "plan", completion.Plan)
	output.Flag(c, &format, "table", "json")
	return c
}

// printChecks prints failed checks first, then warnings. The summary goes to notes, because scripts read the table.
func printChecks(w, notes io.Writer, answer *hubv1.PreflightResponse) error {
	var failed, warnings, others []*hubv1.PreflightResponse_Check
	for _, c := range answer.GetChecks() {
		switch v1alpha1.PreflightResult(c.GetResult()) {
		case v1alpha1.PreflightFailed:
			failed = append(failed, c)
		case v1alpha1.PreflightWarning:
			warnings = append(warnings, c)
		default:
			others = append(others, c)
		}
	}
	if len(failed) > 0 {
		fmt.Fprintf(notes, "%d of %d preflight checks failed. The failed checks are listed first.\n", len(failed), len(answer.GetChecks()))
	}
	var rows [][]string
	for _, c := range slices.Concat(failed, warnings, others) {
		rows = append(rows, []string{c.GetCheck(), c.GetTarget(), c.GetResult(), c.GetMessage()})
	}
	return output.Table(w, []string{"CHECK", "TARGET", "RESULT", "MESSAGE"}, rows)
}

// printForecast prints how long the parts of a plan take, and what would stop its run first.
func printForecast(w io.Writer, answer *hubv1.PreflightResponse) error {
	var rows [][]string
	for _, e := range answer.GetEstimates() {
		row := []string{e.GetPart(), "", "0", "not known yet", ""}
		if e.GetRunCount() > 0 {
			row = []string{e.GetPart(), strings.ToLower(e.GetAction().String()), fmt.Sprint(e.GetRunCount()),
				e.GetMedian().AsDuration().Round(time.Millisecond).String(), e.GetLongest().AsDuration().Round(time.Millisecond).String()}
		}
		rows = append(rows, row)
	}
	fmt.Fprintln(w)
	err := output.Table(w, []string{"PART", "ACTION", "RUNS", "TAKES", "LONGEST"}, rows)
	if ready := answer.GetReady(); ready != nil {
		fmt.Fprintf(w, "\nready     %s %s: %s\n", ready.GetStatus(), ready.GetReason(), ready.GetMessage())
	} else {
		fmt.Fprintln(w, "\nnot assessed yet: the hub has not checked this version of the plan, so try again shortly")
	}
	return err
}

func NewPlansCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "plans",
		Short:   "List recovery plans, and whether each would succeed now",
		Example: "  tripodctl plans",
		Args:    cobra.NoArgs,
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, _ []string) error {
			all, err := hubconn.AllPages[v1alpha1.RecoveryPlan](func(token string) ([]*hubv1.Plan, string, error) {
				page, err := api.ListPlans(cmd.Context(), &hubv1.ListPlansRequest{PageToken: token, View: hubv1.View_FULL})
				return page.GetPlans(), page.GetNextPageToken(), err
			})
			if err != nil {
				return fmt.Errorf("list plans: %w", err)
			}
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), all)
			}
			if len(all) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no recovery plans found; see deploy/plans for an example")
				return nil
			}
			return printPlans(cmd.OutOrStdout(), all)
		}),
	}
	output.WatchedListFlags(c, &format, func(ctx context.Context, _ []string) (watch.Interface, error) {
		return conn.Watch(ctx, &v1alpha1.RecoveryPlanList{})
	}, "table", "json")
	return c
}

func printPlans(w io.Writer, plans []v1alpha1.RecoveryPlan) error {
	var rows [][]string
	healthy := true
	for _, p := range plans {
		ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady)
		why := ""
		if ready != nil {
			why = ready.Reason + ": " + ready.Message
		}
		rows = append(rows, []string{p.Name, string(p.Spec.Use), fmt.Sprint(len(p.Spec.Waves)), output.Condition(p.Status.Conditions, v1alpha1.ConditionReady), why})
		healthy = healthy && meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionReady)
	}
	if err := output.Table(w, []string{"NAME", "USE", "WAVES", "READY", "WHY"}, rows); err != nil {
		return err
	}
	if !healthy {
		return exit.ErrNotReady
	}
	return nil
}

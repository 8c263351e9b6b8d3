package apps

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewPreflightCommand(conn *hubconn.Connection) *cobra.Command {
	var plan, keySpace, format string
	c := &cobra.Command{
		Use:   "preflight NAMESPACE/APP | --plan PLAN | --key-space NAMESPACE/KEYSPACE",
		Short: "Check whether a failover of an application or a plan would succeed now",
		Long: `Check whether a failover of an application or a plan would succeed now.

Failed checks are listed first, then warnings, then passed checks. Nothing is changed.
Exit code 2 means that the preflight did not pass. For an application that is a cell, a second
table has the checks of its KeySpace, which affect the exit code only with --key-space.`,
		Example: `  tripodctl preflight pay/ledger
  tripodctl preflight --plan city
  tripodctl preflight --key-space bank/accounts`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args)+len(strings.Fields(plan+" "+keySpace)) != 1 {
				return fmt.Errorf("specify exactly one thing to check: an application as NAMESPACE/NAME, a plan with --plan, or a KeySpace with --key-space")
			}
			return nil
		},
		Annotations: completion.FirstArg(completion.Application),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			kind := "application"
			if keySpace != "" {
				kind, args = "KeySpace", []string{keySpace}
			}
			name, err := hubconn.ApplicationName(args)
			if err != nil {
				return err
			}
			if namespace, space, found := strings.Cut(keySpace, "/"); found {
				name = service.KeySpaceName(namespace, space)
			}
			answer, err := api.Preflight(cmd.Context(), &hubv1.PreflightRequest{Name: cmp.Or(name, "plans/"+plan)})
			switch {
			case err != nil:
				return err
			case format == "json":
				err = output.Message(cmd.OutOrStdout(), answer)
			case plan != "":
				err = cmp.Or(printChecks(cmd.OutOrStdout(), cmd.ErrOrStderr(), answer.GetChecks()), printForecast(cmd.OutOrStdout(), answer))
			default:
				err = printReadiness(cmd.OutOrStdout(), cmd.ErrOrStderr(), kind+" "+args[0], answer)
			}
			if !answer.GetPassed() {
				return cmp.Or(err, exit.ErrNotReady)
			}
			return err
		}),
	}
	c.Flags().StringVar(&plan, "plan", "", "check this RecoveryPlan instead of an application, and show how long its steps took in earlier runs")
	completion.Flag(c.Flags(), "plan", completion.Plan)
	c.Flags().StringVar(&keySpace, "key-space", "", "check whether the cells of this KeySpace would survive the loss of each center")
	completion.Flag(c.Flags(), "key-space", completion.KeySpace)
	output.Flag(c, &format, "table", "json")
	return c
}

// printReadiness prints the checks of an application or a KeySpace.
func printReadiness(w, notes io.Writer, subject string, answer *hubv1.PreflightResponse) error {
	err := printChecks(w, notes, answer.GetChecks())
	if ready := answer.GetReady(); ready != nil && ready.GetStatus() != string(metav1.ConditionTrue) {
		fmt.Fprintf(notes, "%s is not Ready: %s\n", subject, ready.GetMessage())
	}
	if err != nil || len(answer.GetKeySpaceChecks()) == 0 {
		return err
	}
	fmt.Fprintf(w, "\nThe application is one cell of KeySpace %s. The following checks apply to the whole KeySpace:\n",
		path.Base(answer.GetKeySpace()))
	return printChecks(w, notes, answer.GetKeySpaceChecks())
}

// printChecks prints failed checks first, then warnings. The summary goes to notes, because scripts read the table.
func printChecks(w, notes io.Writer, checks []*hubv1.PreflightResponse_Check) error {
	var failed, warnings, others []*hubv1.PreflightResponse_Check
	for _, c := range checks {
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
		fmt.Fprintf(notes, "%d of %d preflight checks failed. The failed checks are listed first.\n", len(failed), len(checks))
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
		fmt.Fprintf(w, "\nready     %s (%s): %s\n", ready.GetStatus(), ready.GetReason(), ready.GetMessage())
	} else {
		fmt.Fprintln(w, "\nThe hub has not run the preflight checks for this version of the plan yet. Try again shortly.")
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
				return fmt.Errorf("cannot list plans: %w", err)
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

package audit

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/automation/report"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func NewEvidenceCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:     "evidence",
		Short:   "Verify the signed records (evidence) of recovery runs",
		Example: "  tripodctl evidence verify",
	}
	c.AddCommand(newEvidenceVerifyCommand(conn))
	return c
}

func newEvidenceVerifyCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "verify [RUN ...]",
		Short: "Verify the evidence of the named runs, or of all finished runs",
		Long: `Verify the evidence of the named runs, or of all finished runs.

tripodctl recomputes each run's hash chain locally, and compares the result with the run and
with the hub's signature. It also recomputes RTO and RPO from the records. Exit code 2 means
that verification failed, and the output names the first modified record.`,
		Example: `  tripodctl evidence verify
  tripodctl evidence verify pay.ledger.7`,
		Annotations: completion.FirstArg(completion.Run),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := conn.Client()
			if err != nil {
				return err
			}
			runs, err := runsToVerify(cmd.Context(), conn, api, args)
			if err != nil {
				return err
			}
			all, err := verifyRuns(cmd.Context(), api, runs)
			if err != nil {
				return err
			}
			if format == "json" {
				err = output.JSON(cmd.OutOrStdout(), all)
			} else {
				err = printVerified(cmd, all)
			}
			if err == nil && slices.ContainsFunc(all, func(r runReport) bool { return !r.Evidence.Verified }) {
				err = exit.ErrNotReady
			}
			return err
		},
	}
	output.Flag(c, &format, "table", "json")
	return c
}

func runsToVerify(ctx context.Context, conn *hubconn.Connection, api client.Client, names []string) ([]*v1alpha1.RecoveryRun, error) {
	var runs []*v1alpha1.RecoveryRun
	for _, name := range names {
		run, err := hubconn.GetRun(ctx, api, name)
		if err != nil {
			return nil, err
		}
		runs = append(runs, run)
	}
	if len(names) > 0 {
		return runs, nil
	}
	all, err := conn.Runs(ctx, "")
	for i := range all {
		if failover.Finished(all[i].Status.Phase) {
			runs = append(runs, &all[i])
		}
	}
	return runs, err
}

func verifyRuns(ctx context.Context, api client.Client, runs []*v1alpha1.RecoveryRun) ([]runReport, error) {
	all := make([]runReport, 0, len(runs))
	for _, run := range runs {
		r := runReport{Run: run.Name, Spec: run.Spec, Status: run.Status}
		var err error
		if r.Evidence, err = report.ReadEvidence(ctx, api, run); client.IgnoreNotFound(err) != nil {
			return nil, err
		}
		if err != nil {
			r.Evidence.Problem = err.Error() // missing evidence fails the verification
		}
		all = append(all, r)
	}
	return all, nil
}

func printVerified(cmd *cobra.Command, all []runReport) error {
	if len(all) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "there is no evidence to list, because no recovery run has ended yet")
		return nil
	}
	var rows [][]string
	for _, r := range all {
		verified, rto, rpo := "no", "", ""
		if r.Evidence.Verified {
			verified = "yes"
		}
		if m := r.Evidence.Measured; m != nil {
			rto, rpo = fmt.Sprintf("%.3f s", m.RTO), m.RPO
		}
		rows = append(rows, []string{r.Run, fmt.Sprint(r.Evidence.Records), verified, rto, rpo, r.Evidence.Problem})
	}
	return output.Table(cmd.OutOrStdout(), []string{"RUN", "RECORDS", "VERIFIED", "RTO", "RPO", "PROBLEM"}, rows)
}

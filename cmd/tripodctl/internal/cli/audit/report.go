package audit

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/automation/report"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

// runReport is the auditor's report of one run.
type runReport struct {
	Run      string                     `json:"run"`
	Spec     v1alpha1.RecoveryRunSpec   `json:"spec"`
	Status   v1alpha1.RecoveryRunStatus `json:"status"`
	Evidence report.Evidence            `json:"evidence"`
}

func NewReportCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "report RUN",
		Short: "Print the report of a recovery run, and verify its evidence",
		Long: `Print the report of a recovery run, and verify its evidence.

tripodctl checks the hash chain and the hub's signature locally, and recomputes the timings from
the records. Exit code 2 means that verification failed, and the report names the first
modified record.`,
		Example:     "  tripodctl report pay.ledger.7",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Run),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, run, err := conn.Run(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			r := runReport{Run: run.Name, Spec: run.Spec, Status: run.Status}
			if r.Evidence, err = report.ReadEvidence(cmd.Context(), api, run); err != nil {
				return err
			}
			if format == "json" {
				err = output.JSON(cmd.OutOrStdout(), r)
			} else {
				err = printReport(cmd.OutOrStdout(), run, r.Evidence)
			}
			if err == nil && !r.Evidence.Verified {
				err = exit.ErrNotReady
			}
			return err
		},
	}
	output.Flag(c, &format, "text", "json")
	return c
}

func printReport(w io.Writer, run *v1alpha1.RecoveryRun, e report.Evidence) error {
	if err := runs.PrintRun(w, run); err != nil {
		return err
	}
	fmt.Fprintf(w, "\nevidence  %d records, hash of the last record %s\n", e.Records, e.Head)
	switch {
	case e.Problem != "":
		fmt.Fprintf(w, "          NOT VERIFIED: %s\n", e.Problem)
	case run.Spec.Slots != nil:
		fmt.Fprintln(w, "          verified; this run moved rows between shards and changed no primary, so it has no RTO or RPO")
	case e.Measured != nil:
		fmt.Fprintf(w, "          verified; the records show: failure detection %.3fs, fencing %.3fs, promotion %.3fs, traffic switch %.3fs, RTO %.3fs, RPO %s\n",
			e.Measured.Detect, e.Measured.Fence, e.Measured.Promote, e.Measured.Route, e.Measured.RTO, e.Measured.RPO)
		fmt.Fprintf(w, "          %s\n", runs.DescribeServing(e.Measured.Serving, fmt.Sprintf("%.3f", e.Measured.ApplicationRTO)))
	default:
		fmt.Fprintln(w, "          verified; this run did not move a primary itself, so it has no RTO or RPO")
	}
	var rows [][]string
	for _, r := range e.Chain {
		rows = append(rows, []string{fmt.Sprint(r.Sequence), r.At.Format("15:04:05.000"), r.By, r.Kind, r.Subject, output.OneLine(r.Text)})
	}
	fmt.Fprintln(w)
	return output.Table(w, []string{"#", "AT", "BY", "KIND", "SUBJECT", "WHAT"}, rows)
}

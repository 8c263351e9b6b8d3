package regions

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func newStatusCommand(conn *hubconn.Connection) *cobra.Command {
	var s session
	var format string
	c := &cobra.Command{
		Use:   "status [REGION]",
		Short: "Show what is down, what each application could lose, and the next step",
		Long: `Show what is down, what each application could lose, and the next step.

One hub member answers from its own data, so the command works without a quorum.`,
		Example: "  tripodctl region status --key alice.key",
		Args:    cobra.MaximumNArgs(1),
		RunE: s.open(conn, func(cmd *cobra.Command, region string) error {
			shown, err := s.status(cmd.Context(), region)
			if err != nil {
				return err
			}
			if format == "json" {
				return output.Message(cmd.OutOrStdout(), shown)
			}
			return printStatus(cmd.OutOrStdout(), shown)
		}),
	}
	s.keyFlag(c)
	output.Flag(c, &format, "text", "json")
	return c
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func formatOptional(t *timestamppb.Timestamp, absent string) string {
	if t == nil {
		return absent
	}
	return formatTime(t.AsTime())
}

func printStatus(w io.Writer, s *hubv1.RegionStatus) error {
	if s.GetStale() {
		fmt.Fprintf(w, "STALE: the hub has no quorum. This is the data of member %s from %s.\n\n",
			s.GetMember(), formatOptional(s.GetCurrentTime(), "before its last start"))
	}
	var rows [][]string
	for _, c := range s.GetComponents() {
		state := map[bool]string{true: "up", false: "DOWN"}[c.GetReachable()]
		rows = append(rows, []string{c.GetKind(), c.GetName(), c.GetRegion(), state, formatOptional(c.GetLastContactTime(), "-")})
	}
	err := output.Table(w, []string{"KIND", "NAME", "REGION", "STATE", "LAST HEARTBEAT"}, rows)
	if len(s.GetDatasets()) > 0 {
		fmt.Fprintf(w, "\nIf region %s had stopped by %s:\n", s.GetRegion(), formatTime(s.GetStopTime().AsTime()))
		var losses []v1alpha1.DatasetLoss
		for _, d := range s.GetDatasets() {
			losses = append(losses, v1alpha1.DatasetLoss{Namespace: d.GetNamespace(), Name: d.GetName(), Application: d.GetApplication(),
				Primary: d.GetPrimary(), Target: d.GetTarget(), Seconds: d.LossSeconds, Problem: d.GetProblem()})
		}
		err = errors.Join(err, printLosses(w, losses))
	}
	fmt.Fprintln(w)
	if d := s.GetDeclaration(); d != nil {
		fmt.Fprintf(w, "Statement %s is signed by %s.\n", d.GetId(), output.OneLine(strings.Join(d.GetSigners(), ", ")))
	}
	fmt.Fprint(w, progress(s))
	return err
}

func printLosses(w io.Writer, datasets []v1alpha1.DatasetLoss) error {
	var rows [][]string
	for _, d := range datasets {
		loss := "nothing"
		switch {
		case d.Target == "":
			loss = "NOT RECOVERED: " + d.Problem
		case d.Seconds == nil:
			loss = "UNKNOWN"
		case *d.Seconds > 0:
			loss = fmt.Sprintf("the last %d s", *d.Seconds)
		}
		rows = append(rows, []string{cmp.Or(d.Application, "-"), d.Namespace + "/" + d.Name, d.Primary, cmp.Or(d.Target, "-"), loss})
	}
	return output.Table(w, []string{"APPLICATION", "DATASET", "PRIMARY", "CONTINUES IN", "MAY LOSE"}, output.PlainRows(rows))
}

// progress says how far the procedure has come, and what it waits for.
func progress(s *hubv1.RegionStatus) string {
	var w strings.Builder
	switch d, run := s.GetDeclaration(), s.GetRun(); {
	case run != nil:
		fmt.Fprintf(&w, "Run %s: %s\n", run.GetName(), cmp.Or(output.OneLine(run.GetMessage()), "it is about to start"))
	case d.GetError() != "":
		fmt.Fprintf(&w, "The hub's recovery has failed, and nothing was changed: %s\n", output.OneLine(d.GetError()))
	case len(d.GetSigners()) >= statement.Required:
		fmt.Fprintf(&w, "Hub member %s is carrying out the statement.\n", s.GetMember())
	case d != nil:
		fmt.Fprintf(&w, "A second operator must confirm it before %s.\n", formatTime(d.GetExpireTime().AsTime()))
	case s.GetRegion() == "":
		fmt.Fprintln(&w, "No region is down or evacuated.")
	case len(s.GetBlockers()) > 0:
		fmt.Fprintf(&w, "Region %s cannot be declared lost:\n", s.GetRegion())
	}
	if s.GetRun() == nil || s.GetRun().GetWaitsForPerson() || len(s.GetBlockers()) > 1 { // a run's message names its first blocker
		for _, f := range s.GetBlockers() {
			printFinding(&w, "blocker", f)
		}
	}
	if s.GetRun().GetPhase() == string(v1alpha1.RunDrained) {
		for _, f := range s.GetRun().GetWarnings() {
			printFinding(&w, "warning", f)
		}
	} else if s.GetNextCommand() != "" {
		fmt.Fprintf(&w, "Next: %s\n", s.GetNextCommand())
	}
	return w.String()
}

func printFinding(w io.Writer, label string, f *hubv1.RegionFinding) {
	fmt.Fprintf(w, "  %s: %s\n", label, output.OneLine(f.GetObject()+" "+f.GetMessage()))
	if f.GetCommand() != "" {
		fmt.Fprintf(w, "    %s\n", output.OneLine(f.GetCommand()))
	}
}

package audit

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewComplianceCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace, from, to string
	request := &hubv1.ListComplianceRequest{PageSize: 1000}
	c := &cobra.Command{
		Use:   "compliance",
		Short: "Compare each application's RTO and RPO with its drills, failovers and backups",
		Long: `Compare each application's RTO and RPO with its drills, failovers and backups.

Times are dates in UTC, or RFC 3339 times. A date in --to includes that whole day. Durations are
in seconds. The console's page Audit > Compliance has the same table for printing.

Exit code 2 means that a run or an outage has missed an objective, that an application did not
serve after a move, or that a scheduled drill is overdue.`,
		Example: "  tripodctl compliance --from 2026-01-01 --to 2026-12-31 -o csv > compliance.csv",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if request.StartTime, err = parseBound("--from", from, 0); err != nil {
				return err
			}
			if request.EndTime, err = parseBound("--to", to, 1); err != nil {
				return err
			}
			rows, err := hubconn.InOwnNamespaces(cmd.Context(), conn, namespace, func(api hubconn.API, namespace string) (rows []*hubv1.Compliance, _ error) {
				for request.Namespace, request.PageToken = namespace, ""; ; {
					page, err := api.ListCompliance(cmd.Context(), request)
					if rows, request.PageToken = append(rows, page.GetApplications()...), page.GetNextPageToken(); request.PageToken == "" {
						return rows, err
					}
				}
			})
			if err != nil {
				return err
			}
			if err := printCompliance(cmd.OutOrStdout(), format, rows); err != nil {
				return err
			}
			if slices.ContainsFunc(rows, func(r *hubv1.Compliance) bool {
				return r.GetMissedCount()+r.GetMissedOutageCount() > 0 || r.GetDrillOverdue()
			}) {
				return exit.ErrNotReady
			}
			return nil
		},
	}
	c.Flags().StringVar(&from, "from", "", "the start of the time range (default: no limit)")
	c.Flags().StringVar(&to, "to", "", "the end of the time range (default: now)")
	c.Flags().StringVarP(&request.LabelSelector, "selector", "l", "", "only applications with these labels")
	hubconn.NamespaceFlag(c, &namespace)
	output.Flag(c, &format, "table", "csv", "json")
	return c
}

// parseBound parses a time, or a date to which it adds the given days. It returns nil for an empty string.
func parseBound(flag, text string, days int) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		return timestamppb.New(day.AddDate(0, 0, days)), nil
	}
	at, err := time.Parse(time.RFC3339, strings.ToUpper(text))
	if err != nil {
		return nil, fmt.Errorf("%s %q is not a valid time. Give a date such as 2026-12-31, or a time such as 2026-12-31T18:00:00+08:00", flag, text)
	}
	return timestamppb.New(at), nil
}

// complianceColumn has a heading only if the table shows it. CSV contains every column.
type complianceColumn struct{ name, heading, value string }

func complianceColumns(r *hubv1.Compliance) []complianceColumn {
	seconds := func(d *durationpb.Duration) string {
		if d == nil {
			return ""
		}
		return strconv.FormatFloat(float64(d.AsDuration().Milliseconds())/1000, 'f', -1, 64)
	}
	instant := func(t *timestamppb.Timestamp) string {
		if t == nil {
			return ""
		}
		return t.AsTime().Format(time.RFC3339)
	}
	move, drill, rpo, drilled := r.GetLastMove(), r.GetLastDrill(), seconds(r.GetLastMove().GetRpo()), ""
	if move != nil && rpo == "" {
		rpo = "unknown"
	}
	if drill != nil {
		drilled = map[bool]string{true: "Succeeded", false: "Failed"}[drill.GetSucceeded()]
	}
	var intervals []string
	for _, i := range r.GetRestorableIntervals() {
		intervals = append(intervals, fmt.Sprintf("%s@%s=%s/%s", i.GetDataset(), i.GetStore(), instant(i.GetStartTime()), instant(i.GetEndTime())))
	}
	application := strings.Replace(strings.TrimPrefix(r.GetApplication(), "namespaces/"), "/applications/", "/", 1)
	return []complianceColumn{
		{"application", "APPLICATION", application}, {"result", "RESULT", r.GetResult()},
		{"rto_objective_seconds", "RTO-OBJECTIVE", seconds(r.GetRtoObjective())}, {"rpo_objective_seconds", "RPO-OBJECTIVE", seconds(r.GetRpoObjective())},
		{"moves", "MOVES", fmt.Sprint(r.GetMoveCount())}, {"missed_moves", "MISSED", fmt.Sprint(r.GetMissedCount())},
		{"longest_rto_seconds", "", seconds(r.GetLongestRto())}, {"last_rto_seconds", "LAST-RTO", seconds(move.GetRto())}, {"last_rpo_seconds", "LAST-RPO", rpo},
		{"last_move_time", "", instant(move.GetEndTime())}, {"last_move_run", "", hubconn.ObjectName(move.GetRun())},
		{"last_move_change_number", "", move.GetChangeNumber()},
		{"last_drill_time", "LAST-DRILL", instant(drill.GetEndTime())}, {"last_drill_result", "DRILL-RESULT", drilled},
		{"estimated_rto_seconds", "ESTIMATED-RTO", seconds(drill.GetEstimatedRto())}, {"drill_schedule", "", r.GetDrillSchedule()},
		{"drill_overdue", "OVERDUE", fmt.Sprint(r.GetDrillOverdue())}, {"backup_age_seconds", "BACKUP-AGE", seconds(r.GetBackupAge())}, {"health", "", r.GetHealth()},
		{"application_result", "APPLICATION-RESULT", r.GetApplicationResult()}, {"last_move_serving", "", move.GetServing()},
		{"last_application_rto_seconds", "LAST-APPLICATION-RTO", seconds(move.GetApplicationRto())},
		{"outages", "", fmt.Sprint(r.GetOutageCount())}, {"missed_outages", "", fmt.Sprint(r.GetMissedOutageCount())},
		{"longest_outage_seconds", "LONGEST-OUTAGE", seconds(r.GetLongestOutage())}, {"restorable_intervals", "RESTORABLE", strings.Join(intervals, ",")},
	}
}

func printCompliance(w io.Writer, format string, rows []*hubv1.Compliance) error {
	if format == "json" {
		return output.Message(w, &hubv1.ListComplianceResponse{Applications: rows})
	}
	lines := make([][]string, len(rows)+1)
	for i, row := range append([]*hubv1.Compliance{nil}, rows...) {
		for _, c := range complianceColumns(row) {
			switch {
			case format == "csv" && i == 0:
				lines[i] = append(lines[i], c.name)
			case format == "csv":
				lines[i] = append(lines[i], spreadsheetText(c.value))
			case c.heading != "" && i == 0:
				lines[i] = append(lines[i], c.heading)
			case c.heading != "":
				lines[i] = append(lines[i], c.value)
			}
		}
	}
	if format != "csv" {
		return output.Table(w, lines[0], lines[1:])
	}
	if _, err := io.WriteString(w, "\uFEFF"); err != nil { // Excel needs the byte order mark to read UTF-8.
		return err
	}
	out := csv.NewWriter(w)
	out.UseCRLF = true
	return out.WriteAll(lines)
}

// spreadsheetText stops a spreadsheet from evaluating a cell as a formula. It also guards the part after a
// semicolon, where some locales begin a new cell.
func spreadsheetText(cell string) string {
	parts := strings.Split(output.OneLine(cell), ";")
	for i, part := range parts {
		if strings.IndexAny(strings.TrimLeft(part, ` "`), "=+-@＝＋－＠") == 0 {
			parts[i] = "'" + part
		}
	}
	return strings.Join(parts, ";")
}

package imports

import (
	"cmp"
	"context"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/imports/workflow"
)

func newStatusCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "status NAMESPACE/DATASET",
		Short:   "Show the progress of a Dataset's imports; exit with code 2 if one has a problem",
		Example: "  tripodctl import status pay/ledger-db",
	}
	output.Flag(c, &format, "table", "json")
	return forImporter(conn, c, func(ctx context.Context, importer importer) error {
		names, err := importer.Databases(ctx)
		if err != nil {
			return err
		}
		statuses := make([]workflow.Status, len(names))
		for i, name := range names {
			if statuses[i], err = importer.Status(ctx, name); err != nil {
				return err
			}
		}
		return printStatuses(c, statuses, format)
	})
}

func printStatuses(c *cobra.Command, statuses []workflow.Status, format string) (err error) {
	if format == "json" {
		err = output.JSON(c.OutOrStdout(), statuses)
	} else {
		var rows [][]string
		for _, s := range statuses {
			rows = append(rows, statusRow(s))
		}
		err = output.Table(c.OutOrStdout(), []string{"DATABASE", "SOURCE", "PHASE", "TABLES", "LAG", "RETAINED-WAL", "ERRORS", "PAUSE"}, rows)
	}
	for _, s := range statuses {
		for _, problem := range s.Problems {
			fmt.Fprintf(c.ErrOrStderr(), "%s: %s\n", s.Database, output.OneLine(problem))
			err = cmp.Or(err, exit.ErrNotReady)
		}
	}
	return err
}

func statusRow(s workflow.Status) []string {
	var tables, lag, retained, failures, pause string
	if s.Tables > 0 {
		tables, failures = fmt.Sprintf("%d/%d", s.CopiedTables, s.Tables), fmt.Sprint(s.Errors)
	}
	if s.RetainedBytes > 0 {
		lag, retained = humanize.IBytes(uint64(s.LagBytes)), humanize.IBytes(uint64(s.RetainedBytes))
	}
	if s.LagSeconds != nil {
		lag = fmt.Sprintf("%ds", *s.LagSeconds)
	}
	if s.PauseSeconds > 0 {
		pause = fmt.Sprintf("%.3fs", s.PauseSeconds)
	}
	return []string{s.Database, s.Source, string(s.Phase), tables, lag, retained, failures, pause}
}

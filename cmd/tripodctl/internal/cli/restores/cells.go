package restores

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/archive/restorejob"
)

// cellsSummary is the JSON output of a restore of all cells. Restores has the order of the point's cells.
type cellsSummary struct {
	Point    archive.Point `json:"point"`
	Restores []summary     `json:"restores"`
}

// restoreCells restores every cell to the last restore point up to a time, which is zero for the newest point. The given cell's
// archive names the other cells, so neither the KeySpace nor the hub has to exist.
func (r *request) restoreCells(f follower, cell client.ObjectKey, target archive.Target, dryRun bool) error {
	if target.BeforeTransaction != "" || dryRun {
		return errors.New("--all-cells cannot be combined with --before-transaction or --dry-run. Give the time of the transaction with --at")
	}
	point, err := r.findPoint(f.cmd, cell, target.Time)
	if err != nil {
		return err
	}
	fmt.Fprintf(f.cmd.ErrOrStderr(), "The restore point of KeySpace %s is from %s.\n", output.OneLine(point.KeySpace), restorejob.FormatTime(point.Time))
	// Nothing is created unless every cell can be restored.
	sources := make([]*source, len(point.Cells))
	for i, c := range point.Cells {
		if sources[i], err = r.planCell(f.cmd, c); err != nil {
			return fmt.Errorf("cannot restore cell %s to the point of %s: %w. For an earlier point, give an earlier time with --at",
				c.Name, restorejob.FormatTime(point.Time), err)
		}
	}
	records := make([]restore.Record, len(sources))
	for i, s := range sources {
		if records[i], err = start(f.cmd, s, false); err != nil {
			return fmt.Errorf("cannot restore cell %s: %w. To continue, repeat the command with --at %s", point.Cells[i].Name, err, restorejob.FormatTime(point.Time))
		}
	}
	result := cellsSummary{Point: point}
	f.collect = func(s summary) { result.Restores = append(result.Restores, s) }
	for i, s := range sources {
		if err := f.follow(s.cluster, records[i]); err != nil {
			return err
		}
	}
	return printCells(f, result)
}

func (r *request) findPoint(cmd *cobra.Command, cell client.ObjectKey, until time.Time) (archive.Point, error) {
	s, err := r.open(cmd, cell, until)
	if err != nil {
		return archive.Point{}, err
	}
	reports, err := s.query(cmd, "point", "--until="+restorejob.FormatTime(cmp.Or(until, time.Now())))
	for _, report := range reports {
		if report.Point != nil {
			return *report.Point, nil
		}
	}
	return archive.Point{}, cmp.Or(err, errNoResult)
}

func (r request) planCell(cmd *cobra.Command, cell archive.PointCell) (*source, error) {
	if r.latest = false; r.storeFile != "" {
		r.uid = cell.Archive.UID
	}
	s, err := r.open(cmd, client.ObjectKey{Namespace: cell.Archive.Namespace, Name: cell.Archive.Dataset}, cell.Time)
	if err != nil {
		return nil, err
	}
	if s.plan.Job.Archive != cell.Archive {
		return nil, errors.New("its Dataset was re-created since then, so only --store-file and --key-file reach the old archive")
	}
	return s, r.complete(cmd, s, archive.Target{Time: cell.Time})
}

func printCells(f follower, result cellsSummary) error {
	out := f.cmd.OutOrStdout()
	if f.format == "json" {
		return output.JSON(out, result)
	}
	var rows [][]string
	for i, cell := range result.Point.Cells {
		rows = append(rows, []string{cell.Name, result.Restores[i].Name, result.Restores[i].Cluster, cmp.Or(result.Point.Slots.OwnedBy(cell.Name).String(), "-")})
	}
	fmt.Fprintln(out, "\nUse each cell's rows only for the slots that it owned at the restore point. It may still have rows that had moved to another cell.")
	return output.Table(out, []string{"CELL", "RESTORE", "CLUSTER", "SLOTS"}, output.PlainRows(rows))
}

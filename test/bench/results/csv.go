// Package results stores the published benchmark results, and generates the page that shows them.
// Its paths are relative to the root of the checkout.
package results

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/test/bench/report"
)

// DataFile has one line for each figure and peer.
const DataFile = "docs/data/benchmarks.csv"

var columns = []string{"figure", "ours", "unit", "better", "rounds", "goal", "met", "peer", "theirs", "counts", "commit", "date", "machine"}

// Record writes the rows of one run into the data file, and generates the page. The rows replace all earlier
// rows of their figures, including those with other peers, because results of different runs are not comparable.
func Record(rows []report.Row) error {
	all, err := read()
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(old report.Row) bool {
		return slices.ContainsFunc(rows, func(row report.Row) bool { return row.Bench == old.Bench })
	})
	for _, row := range rows {
		all = append(slices.DeleteFunc(all, func(earlier report.Row) bool { return compare(earlier, row) == 0 }), row)
	}
	slices.SortFunc(all, compare)
	records := [][]string{columns}
	for _, row := range all {
		records = append(records, encode(row))
	}
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(records); err != nil {
		return err
	}
	if err := os.WriteFile(DataFile, text.Bytes(), 0o644); err != nil {
		return err
	}
	return WritePage()
}

func compare(a, b report.Row) int {
	return cmp.Or(cmp.Compare(a.Bench, b.Bench), cmp.Compare(a.Peer, b.Peer))
}

// read returns the recorded rows. Rounds is zero if it is not known.
func read() (rows []report.Row, _ error) {
	text, err := os.ReadFile(DataFile)
	if err != nil {
		return nil, err
	}
	records, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("parse %s: %w", DataFile, err)
	}
	if len(records) == 0 || !slices.Equal(records[0], columns) {
		return nil, fmt.Errorf("%s must begin with the line %s", DataFile, strings.Join(columns, ","))
	}
	for i, record := range records[1:] {
		row, err := decode(record)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", DataFile, i+2, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func encode(row report.Row) []string {
	var rounds, goal, met, theirs string
	if row.Rounds > 0 {
		rounds = strconv.Itoa(row.Rounds)
	}
	if row.Goal != nil && row.Met != nil {
		goal, met = decimal(*row.Goal), strconv.FormatBool(*row.Met)
	}
	if row.Peer != "" {
		theirs = decimal(row.Theirs)
	}
	var counts []string
	for _, name := range slices.Sorted(maps.Keys(row.Counts)) {
		counts = append(counts, fmt.Sprintf("%s=%d", name, row.Counts[name]))
	}
	return []string{row.Bench, decimal(row.Ours), row.Unit, string(row.Better), rounds, goal, met, row.Peer, theirs,
		strings.Join(counts, " "), row.Commit, row.Date, row.Machine}
}

func decode(record []string) (row report.Row, err error) {
	cell := func(column string) string { return record[slices.Index(columns, column)] }
	number := func(text string) float64 {
		value, parseErr := strconv.ParseFloat(text, 64)
		err = errors.Join(err, parseErr)
		return value
	}
	row = report.Row{
		Bench: cell("figure"), Ours: number(cell("ours")), Unit: cell("unit"), Better: report.Better(cell("better")),
		Rounds: int(number(cmp.Or(cell("rounds"), "0"))), Peer: cell("peer"), Counts: map[string]int{},
		Stamp: report.Stamp{Commit: cell("commit"), Date: cell("date"), Machine: cell("machine")},
	}
	if row.Peer != "" {
		row.Theirs = number(cell("theirs"))
	}
	if cell("goal") != "" {
		met, parseErr := strconv.ParseBool(cell("met"))
		row.Goal, row.Met = new(number(cell("goal"))), &met
		err = errors.Join(err, parseErr)
	}
	for count := range strings.FieldsSeq(cell("counts")) {
		name, value, _ := strings.Cut(count, "=")
		row.Counts[name] = int(number(value))
	}
	if row.Commit == "" || row.Date == "" || row.Machine == "" {
		err = errors.Join(err, fmt.Errorf("the row %s lacks its commit, date or machine", row.Bench))
	}
	return row, err
}

func decimal(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

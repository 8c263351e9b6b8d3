package main

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/internal/durable"
)

// status is the result of a check. Only passed counts as a pass.
type status string

const (
	passed status = "passed"
	// flaky means that the check has both failed and passed on one commit.
	flaky   status = "flaky"
	failed  status = "failed"
	skipped status = "skipped"
)

// result is the latest result of a check, or of a Go test that some check skips.
type result struct {
	status   status
	commit   string
	ended    time.Time
	duration time.Duration
	// detail holds a scenario's figures, the failed tests, or the reason for a skip.
	detail string
}

// after returns the result to record when r follows an earlier one. On one commit, a pass does not
// erase a failure, and a skip does not erase a run.
func (r result) after(earlier result) result {
	if r.commit != earlier.commit || isModified(r.commit) {
		return r
	}
	switch {
	case r.status == skipped && earlier.status != skipped:
		return earlier
	case r.status == passed && (earlier.status == failed || earlier.status == flaky):
		r.status, r.detail = flaky, earlier.detail
	case r.status == failed && (earlier.status == passed || earlier.status == flaky):
		r.status = flaky
	}
	return r
}

// results maps names to their latest results.
type results map[string]result

var columns = []string{"test", "result", "commit", "date", "seconds", "detail"}

// loadResults treats a missing file as an empty one.
func loadResults(path string) (results, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return results{}, nil
	}
	if err != nil {
		return nil, err
	}
	rows, err := csv.NewReader(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff")))).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if len(rows) == 0 || !slices.Equal(rows[0], columns) {
		return nil, fmt.Errorf("read %s: the first line must be %q, in UTF-8", path, strings.Join(columns, ","))
	}
	all := results{}
	for i, row := range rows[1:] {
		if all[row[0]], err = parseResult(row); err != nil {
			return nil, fmt.Errorf("read %s, row %d: %w", path, i+2, err)
		}
	}
	return all, nil
}

func parseResult(row []string) (result, error) {
	r := result{status: status(row[1]), commit: row[2], detail: row[5]}
	if known := []status{passed, flaky, failed, skipped}; !slices.Contains(known, r.status) {
		return r, fmt.Errorf("the result %q is none of %v", r.status, known)
	}
	ended, dateErr := time.Parse(time.RFC3339, row[3])
	seconds, secondsErr := strconv.Atoi(row[4])
	r.ended, r.duration = ended, time.Duration(seconds)*time.Second
	return r, errors.Join(dateErr, secondsErr)
}

// save replaces the file atomically, so that an interrupted run keeps every earlier result.
func (all results) save(path string) error {
	rows := [][]string{columns}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		r := all[name]
		seconds := strconv.Itoa(int(r.duration.Round(time.Second).Seconds()))
		rows = append(rows, []string{name, string(r.status), r.commit, r.ended.UTC().Format(time.RFC3339), seconds, r.detail})
	}
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(rows); err != nil {
		return err
	}
	return durable.WriteFile(path, text.Bytes(), 0o644)
}

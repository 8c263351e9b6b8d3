package scenario

import (
	"encoding/csv"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The marks around the catalogue in docs/scenarios.md.
const (
	tableBegin = "<!-- generated catalogue: begin -->"
	tableEnd   = "<!-- generated catalogue: end -->"
)

// withCatalogue returns the page with the current catalogue between its marks.
func withCatalogue(page string) (string, error) {
	before, rest, ok := strings.Cut(page, tableBegin)
	_, after, found := strings.Cut(rest, tableEnd)
	if !ok || !found {
		return "", errNoMarks
	}
	return before + tableBegin + "\n" + table() + tableEnd + after, nil
}

func table() string {
	var covered, missing strings.Builder
	covered.WriteString("| # | Scenario | Expected result | Tests in `make test` |\n|---|---|---|---|\n")
	for _, s := range Catalogue() {
		if s.Missing != "" {
			fmt.Fprintf(&missing, "| %s | %s | %s |\n", s.ID, s.Disaster, s.Missing)
			continue
		}
		inSlice := 0
		for _, p := range s.Proofs {
			if p.Slice {
				inSlice++
			}
		}
		fmt.Fprintf(&covered, "| %s | %s | %s | %d of %d |\n", s.ID, s.Disaster, s.Passes, inSlice, len(s.Proofs))
	}
	if missing.Len() == 0 {
		return covered.String()
	}
	return covered.String() + "\nThe lab does not cover these scenarios:\n\n| # | Scenario | Reason |\n|---|---|---|\n" + missing.String()
}

// document merges outcomes into the text of docs/data/scenarios.csv. Tests that did not run keep their last result.
func document(old string, outcomes []Outcome) (string, error) {
	reader := csv.NewReader(strings.NewReader(old))
	reader.FieldsPerRecord = 2
	rows, err := reader.ReadAll()
	if err != nil {
		return "", err
	}
	results := map[string]string{}
	for _, row := range rows[min(1, len(rows)):] {
		results[row[0]] = row[1]
	}
	for test, rounds := range byTest(outcomes) {
		results[test] = summary(rounds)
	}
	rows = [][]string{{"test", "result"}}
	for _, test := range slices.Sorted(maps.Keys(results)) {
		rows = append(rows, []string{test, results[test]})
	}
	var text strings.Builder
	err = csv.NewWriter(&text).WriteAll(rows)
	return text.String(), err
}

func byTest(outcomes []Outcome) map[string][]Outcome {
	tests := map[string][]Outcome{}
	for _, o := range outcomes {
		tests[o.Test] = append(tests[o.Test], o)
	}
	return tests
}

// summary describes one test's rounds. Counts are totals, and times are the maximum.
func summary(rounds []Outcome) string {
	passed, longest := 0, 0.0
	var rto, beyond []float64
	var counts [5]*int
	for _, o := range rounds {
		if o.Passed {
			passed++
		}
		longest = max(longest, o.Duration)
		if o.RTO != nil {
			rto = append(rto, *o.RTO)
		}
		if o.BeyondDrivers != nil {
			beyond = append(beyond, *o.BeyondDrivers)
		}
		for i, c := range []*int{o.Lost, o.FoundLost, o.ReadLost, o.Duplicated, o.TwoEpochs} {
			counts[i] = plus(counts[i], c)
		}
	}
	words := []string{fmt.Sprintf("%d of %d passed", passed, len(rounds))}
	if len(rto) > 0 {
		words = append(words, fmt.Sprintf("RTO %.1f s", slices.Max(rto)))
	}
	if len(beyond) > 0 {
		words = append(words, fmt.Sprintf("%.1f s beyond the drivers", slices.Max(beyond)))
	}
	for i, name := range []string{"lost", "found and lost", "read and lost", "duplicated", "by two epochs"} {
		// A zero is reported only for the first kind of loss.
		if counts[i] != nil && (*counts[i] > 0 || !strings.HasSuffix(name, " and lost")) {
			words = append(words, fmt.Sprintf("%d %s", *counts[i], name))
		}
	}
	return strings.Join(append(words, fmt.Sprintf("%.0f s long", longest)), ", ")
}

func plus(sum, more *int) *int {
	if more == nil {
		return sum
	}
	total := *more
	if sum != nil {
		total += *sum
	}
	return &total
}

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The marks around the catalogue in docs/scenarios.md.
const (
	tableBegin = "<!-- generated catalogue: begin -->"
	tableEnd   = "<!-- generated catalogue: end -->"
)

var errNoMarks = errors.New("it lacks the marks " + tableBegin + " and " + tableEnd)

// withCatalogue returns the page with the current catalogue between its marks.
func withCatalogue(page string) (string, error) {
	before, rest, ok := strings.Cut(page, tableBegin)
	_, after, found := strings.Cut(rest, tableEnd)
	if !ok || !found {
		return "", errNoMarks
	}
	return before + tableBegin + "\n" + table(Catalogue()) + tableEnd + after, nil
}

func tableRows(s Scenario) string {
	id := cmp.Or(s.ID, "–")
	if slices.ContainsFunc(s.Proofs, func(p Proof) bool { return p.Slice }) {
		id += " †"
	}
	var rows strings.Builder
	for _, v := range append([]variant{{s.Disaster, s.Passes}}, s.variants...) {
		fmt.Fprintf(&rows, "| %s | %s | %s |\n", id, v.disaster, v.passes)
	}
	return rows.String()
}

func table(scenarios []Scenario) string {
	var text, missing strings.Builder
	rows := make([]string, len(topics))
	for _, s := range sortedByTopic(scenarios) {
		if len(s.Proofs) == 0 {
			fmt.Fprintf(&missing, "| %s | %s | %s |\n", s.ID, s.Disaster, s.Missing)
			continue
		}
		rows[topicOf(s)] += tableRows(s)
	}
	for i, topic := range topics {
		if rows[i] != "" {
			fmt.Fprintf(&text, "\n### %s\n\n`make qualify FEATURE=%s` runs these.\n\n| # | Situation | Expected result |\n|---|---|---|\n%s",
				topic.title, topic.feature, rows[i])
		}
	}
	if missing.Len() > 0 {
		text.WriteString("\n### Not tested in the lab\n\n| # | Situation | Reason |\n|---|---|---|\n" + missing.String())
	}
	return text.String()
}

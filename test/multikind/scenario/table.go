package scenario

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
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
	return before + tableBegin + "\n" + table(Catalogue()) + tableEnd + after, nil
}

// topics are the sections of the catalogue. A scenario is listed by its ID, or by its first test if it has no ID.
var topics = []struct{ title, scenarios string }{
	{"A data center loses power", "S1 S2 S3 S20 S28 S29 S91"},
	{"The network is partitioned", "S4 S5 S6 S7 S8 S12 S13 S85"},
	{"A database, node, disk or agent fails", "S14 S80 S81 S88 S89 S90 S92 S130 S131 S132 S133 S134 TestAnyProcessKilled TestAClaimStaysOnItsNode"},
	{"Split brain is prevented", "S15 S16 TestOrderedFailover"},
	{"The hub fails", "S9 S10 S11 S21 S36 S83 S84 TestFullDiskUnderTheHubsLeader TestEmptiedDiskUnderAHubMember TestOldCopyUnderAHubMember"},
	{"Switchovers, drills and maintenance", "S17 S18 S19 S23 S40 S41 S86"},
	{"Approvals, plans and automation", "S22 S26 S27 S30 S31 S32 S33 S34 S35 S42 S43 S44 TestATeamMovesItsOwnApplication"},
	{"Volumes and standby applications", "S50 S51 S52 S53 S54 S55 S124 S125 S126 S127 S128"},
	{"Backups", "S56 S57 S58 S59 S120 S121"},
	{"Adopting, upgrading and removing Tripod", "S47 S48 S49 S63 S64 S65 S148 S149"},
	{"CloudNativePG", "S146 S147 S150"},
	{"MariaDB", "S70 S71 S72 S79"},
	{"MySQL", "S140 S141 S142 S143 S144"},
	{"etcd", "S24"},
	{"DNS, Services and gateways", "S68 S100 S101 S102 S103 S104 S105 S106"},
	{"Console, search, terminals and monitoring", "S60 S61 S62 S69 S93 S135 S136 TestGateway"},
	{"Releases", "S109 S110 S111 S112 S113 S114 S115 S116 S117 S118 S119"},
	{title: "Other scenarios"},
}

// topicOf returns an index into topics. A scenario that no topic lists belongs to the last one.
func topicOf(s Scenario) int {
	for i, topic := range topics {
		if slices.Contains(strings.Fields(topic.scenarios), cmp.Or(s.ID, s.Proofs[0].Test)) {
			return i
		}
	}
	return len(topics) - 1
}

// sortKey orders scenarios by number, and puts those without a number last.
func sortKey(s Scenario) int {
	number, err := strconv.Atoi(strings.TrimPrefix(s.ID, "S"))
	if err != nil {
		return math.MaxInt
	}
	return number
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
	for _, s := range slices.SortedStableFunc(slices.Values(scenarios), func(a, b Scenario) int { return cmp.Compare(sortKey(a), sortKey(b)) }) {
		if len(s.Proofs) == 0 {
			fmt.Fprintf(&missing, "| %s | %s | %s |\n", s.ID, s.Disaster, s.Missing)
			continue
		}
		rows[topicOf(s)] += tableRows(s)
	}
	for i, topic := range topics {
		if rows[i] != "" {
			fmt.Fprintf(&text, "\n### %s\n\n| # | Situation | Expected result |\n|---|---|---|\n%s", topic.title, rows[i])
		}
	}
	if missing.Len() > 0 {
		text.WriteString("\n### Not tested in the lab\n\n| # | Situation | Reason |\n|---|---|---|\n" + missing.String())
	}
	return text.String()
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

package results

import (
	"bytes"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"tripod.dev/tripod/test/bench/report"
)

// PageFile is generated from pageTemplate and DataFile.
const PageFile = "docs/performance.md"

//go:embed performance.md.tmpl
var pageTemplate string

// WritePage generates the page from the data file.
func WritePage() error {
	rows, err := read()
	if err != nil {
		return err
	}
	text, err := render(pageTemplate, rows)
	if err != nil {
		return fmt.Errorf("generate %s: %w", PageFile, err)
	}
	return os.WriteFile(PageFile, text, 0o644)
}

// page holds the state of one rendering. The template calls its methods.
type page struct {
	// figures holds the rows of each figure, one for each peer.
	figures map[string][]report.Row
	// shown and explained hold the figures that Row and Why have printed.
	shown, explained map[string]bool
	// machines holds the machines of the shown figures, in the order of their letters.
	machines []string
}

func render(source string, rows []report.Row) ([]byte, error) {
	p := &page{figures: map[string][]report.Row{}, shown: map[string]bool{}, explained: map[string]bool{}}
	for _, row := range rows {
		p.figures[row.Bench] = append(p.figures[row.Bench], row)
	}
	parsed, err := template.New(PageFile).Parse(source)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = parsed.Execute(&text, p)
	return text.Bytes(), err
}

// Header begins a table of results.
func (*page) Header() string {
	return "| Measurement | Tripod | Compared with | Goal | Rounds | Commit, machine |\n|---|---|---|---|---|---|"
}

// Row returns the table row of a figure. Each figure may be shown only once.
func (p *page) Row(figure, description string) (string, error) {
	rows := p.figures[figure]
	if len(rows) == 0 || p.shown[figure] {
		return "", fmt.Errorf("the figure %s is not in %s, or the page shows it twice", figure, DataFile)
	}
	p.shown[figure] = true
	first := rows[0]
	var peers []string
	for _, row := range rows {
		if row.Peer != "" {
			peers = append(peers, row.Peer+": "+quantity(row.Theirs, row.Unit))
		}
	}
	rounds := "unknown"
	if first.Rounds > 0 {
		rounds = grouped(float64(first.Rounds))
	}
	if !slices.Contains(p.machines, first.Machine) {
		p.machines = append(p.machines, first.Machine)
	}
	name := "`" + figure + "`"
	if description != "" {
		name = description + " (" + name + ")"
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s, %c |", name, result(first), strings.Join(peers, "; "), goal(first), rounds,
		first.Commit, 'A'+slices.Index(p.machines, first.Machine)), nil
}

// RowIfRecorded returns a line break and the Row of a figure, or nothing if the figure has no result. A benchmark
// with such rows can be recorded for the first time without a change of the template.
func (p *page) RowIfRecorded(figure, description string) (string, error) {
	if len(p.figures[figure]) == 0 {
		return "", nil
	}
	row, err := p.Row(figure, description)
	return "\n" + row, err
}

// missed returns the figures that miss their goals, except those in a set.
func (p *page) missed(except map[string]bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.figures)), func(figure string) bool {
		met := p.figures[figure][0].Met
		return met == nil || *met || except[figure]
	})
}

// HiddenMisses returns the figures that miss their goals, and that no table has shown so far.
func (p *page) HiddenMisses() []string { return p.missed(p.shown) }

// Why returns a line break and a table row with the reason for the missed goals that match a pattern and have
// no reason yet. It returns nothing if there are none, so that a reason disappears when its goals are met.
func (p *page) Why(pattern, reason string) (string, error) {
	matcher, err := regexp.Compile(pattern)
	if err != nil {
		return "", err
	}
	var names []string
	for _, figure := range p.missed(p.explained) {
		if matcher.MatchString(figure) {
			p.explained[figure] = true
			names = append(names, "`"+figure+"`")
		}
	}
	if len(names) == 0 {
		return "", nil
	}
	return fmt.Sprintf("\n| %s | %s |", strings.Join(names, ", "), reason), nil
}

// Machines returns the table of the machines that the rows so far refer to.
func (p *page) Machines() string {
	text := "| Machine | Processors |\n|---|---|"
	for i, machine := range p.machines {
		text += fmt.Sprintf("\n| %c | %s |", 'A'+i, machine)
	}
	return text
}

// result is Tripod's value, followed by the counts that are not zero. The times of phases stay in the data file.
func result(row report.Row) string {
	text := quantity(row.Ours, row.Unit)
	for _, name := range slices.Sorted(maps.Keys(row.Counts)) {
		if count := row.Counts[name]; count != 0 && !strings.HasSuffix(name, "Millis") {
			text += fmt.Sprintf("; %s: %s", name, grouped(float64(count)))
		}
	}
	return text
}

func goal(row report.Row) string {
	if row.Goal == nil {
		return ""
	}
	bound, verdict := "≤", "met"
	if row.Better == report.Higher {
		bound = "≥"
	}
	if !*row.Met {
		verdict = "**missed**"
	}
	return fmt.Sprintf("%s %s: %s", bound, grouped(*row.Goal), verdict)
}

func quantity(value float64, unit string) string { return grouped(value) + " " + unit }

// grouped separates the thousands with commas.
func grouped(value float64) string {
	text := decimal(value)
	whole, _, _ := strings.Cut(text, ".")
	for i := len(whole) - 3; i > 0 && whole[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

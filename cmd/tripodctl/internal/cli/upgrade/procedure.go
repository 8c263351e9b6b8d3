// Package upgrade has the command that selects the steps of docs/upgrade.md for one fleet.
package upgrade

import (
	"regexp"
	"slices"
	"strings"
)

// releases lists the earlier releases, oldest first, each with the level of its store's command set.
var releases = []release{{"d24bb2a", 3}, {"7db1377", 4}, {"3a31c92", 7}}

type release struct {
	name  string
	level uint32
}

// releaseIndex returns the position in releases of a name or a Git commit, or -1.
func releaseIndex(version string) int {
	return slices.IndexFunc(releases, func(r release) bool { return strings.HasPrefix(strings.ToLower(version), r.name) })
}

// step is a row of a table in docs/upgrade.md.
type step struct {
	Section string `json:"section"`
	Text    string `json:"text"`
	// Objects are those of the fleet that make the step necessary. It is empty for a step that concerns every fleet.
	Objects []string `json:"objects,omitempty"`

	// from is the newest release that needs the step.
	from     string
	features []string
}

var (
	row  = regexp.MustCompile(`^\| ([0-9a-f]{7}) \| (.+?) \| (.+) \|$`)
	link = regexp.MustCompile(`\[([^\]]+)\]\(([^)#]*)([^)]*)\)`)
)

// parseSteps reads the manual's page, so that the command and the manual cannot disagree.
func parseSteps(page string) (steps []step) {
	section := ""
	for line := range strings.SplitSeq(page, "\n") {
		if title, isHeading := strings.CutPrefix(line, "## "); isHeading {
			section = title
		} else if r := row.FindStringSubmatch(line); r != nil {
			steps = append(steps, step{Section: section, Text: plainText(r[3]), from: r[1], features: strings.Split(strings.ReplaceAll(r[2], "`", ""), ", ")})
		}
	}
	return steps
}

// plainText replaces each link with its text, and names the first link's page at the end.
func plainText(markdown string) string {
	text := strings.ReplaceAll(link.ReplaceAllString(markdown, "$1"), "**", "")
	if l := link.FindStringSubmatch(markdown); l != nil {
		if l[2] == "" {
			l[2] = "upgrade.md"
		}
		text += " See docs/" + l[2] + l[3]
	}
	return text
}

// applicable returns the steps that a fleet needs, in their order. from is an index of releases.
func applicable(steps []step, from int, uses usage) (selected []step) {
	for _, s := range steps {
		for _, feature := range s.features {
			s.Objects = append(s.Objects, uses[feature]...)
		}
		if from <= releaseIndex(s.from) && (len(s.Objects) > 0 || slices.Contains(s.features, "any")) {
			slices.Sort(s.Objects)
			selected = append(selected, s)
		}
	}
	return selected
}

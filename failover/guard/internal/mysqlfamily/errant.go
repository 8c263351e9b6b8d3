package mysqlfamily

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var (
	// harmlessStatement matches the maintenance statements that a server logs although they change no data.
	harmlessStatement = regexp.MustCompile(`(?i)^\s*(FLUSH|(ANALYZE|OPTIMIZE)\s+TABLES?)\s`)
	// statementStart stops before the first literal, comment or parenthesis, so it matches no password and no row.
	statementStart = regexp.MustCompile("^[A-Za-z_][\\w\\s.`]*")
	withoutContent = regexp.MustCompile(`^(BEGIN|COMMIT)?$`)
)

// Errant collects the transactions in a replica's binlog that its primary lacks.
type Errant struct {
	harmless   int64
	statements []string
}

// Add takes the statements of one transaction. Changes to rows have no statement, or an empty one.
func (e *Errant) Add(statements []string) {
	const shown = 3
	if len(statements) == 1 && harmlessStatement.MatchString(statements[0]) {
		e.harmless++
	}
	description := "row changes"
	if i := slices.IndexFunc(statements, func(s string) bool { return !withoutContent.MatchString(s) }); i >= 0 {
		words := strings.Fields(statementStart.FindString(strings.TrimSpace(statements[i])))
		if description = fmt.Sprintf("%.80s", strings.Join(words[:min(4, len(words))], " ")); description == "" {
			description = "a statement"
		}
	}
	if len(e.statements) < shown && !slices.Contains(e.statements, description) {
		e.statements = append(e.statements, description)
	}
}

// Describe completes a measurement. It is harmless only if every transaction that it counts was added, and changed no data.
func (e *Errant) Describe(found *agentv1.Divergence) {
	found.Statements, found.Harmless = e.statements, e.harmless > 0 && e.harmless == found.GetCommits()
}

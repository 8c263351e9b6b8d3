package binlogarchive

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const maxSummaryParts, maxSummaryPartLength = 8, 160

var (
	transactionControl = regexp.MustCompile(`^(BEGIN$|COMMIT$|SAVEPOINT |XA START )`)
	// credentials matches the part of an account statement that can hold a password or its hash.
	credentials = regexp.MustCompile(`(?is)\b(IDENTIFIED|PASSWORD)\b.*`)
)

func redact(text string) string { return credentials.ReplaceAllString(text, "$1 ...") }

// summary collects the statements and tables of one transaction.
type summary struct {
	statements, tables []string
}

func (s *summary) observe(event Event) {
	switch event.Type {
	case queryEvent:
		text := statement(event.Body)
		if text = text[:min(len(text), 16*maxSummaryPartLength)]; !transactionControl.Match(text) {
			s.statements = addPart(s.statements, redact(string(text)))
		}
	case tableMapEvent:
		const tableIDAndFlagsSize = 8
		database, rest := cutName(event.Body[min(len(event.Body), tableIDAndFlagsSize):])
		table, _ := cutName(rest)
		s.tables = addPart(s.tables, database+"."+table)
	}
}

// cutName reads a name that has its length before it, and a zero byte after it.
func cutName(text []byte) (name string, rest []byte) {
	if len(text) == 0 || len(text) < int(text[0])+2 {
		return "", nil
	}
	end := 1 + int(text[0])
	return string(text[1:end]), text[end+1:]
}

// addPart shortens the text to one line without control characters, because clients choose it and a terminal shows it.
func addPart(parts []string, text string) []string {
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	if runes := []rune(text); len(runes) > maxSummaryPartLength {
		text = string(runes[:maxSummaryPartLength]) + "..."
	}
	switch {
	case slices.Contains(parts, text), len(parts) > maxSummaryParts:
		return parts
	case len(parts) == maxSummaryParts:
		return append(parts, "...")
	}
	return append(parts, strings.ToValidUTF8(text, "?"))
}

// describe returns the summary of a transaction of that size.
func (s *summary) describe(bytes int64) string {
	parts := s.statements
	if len(s.tables) > 0 {
		parts = append(parts, fmt.Sprintf("changes rows of %s (%d bytes)", strings.Join(s.tables, ", "), bytes))
	}
	return strings.Join(parts, "; ")
}

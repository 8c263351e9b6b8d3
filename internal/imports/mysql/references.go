package mysql

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/sqlquote"
)

// references refuses stored objects that use a table or a routine of another database, unless the Dataset has that too. MySQL
// creates such an object without an error, and it then fails when clients use it.
func (c checker) references(ctx context.Context) (problems []string, err error) {
	programs, err := c.source.rows(ctx, c.source.sql("programs"))
	for _, p := range programs {
		definition, err := c.source.row(ctx, "SHOW CREATE "+p["kind"]+" "+c.source.qualified(p["name"]))
		if err != nil {
			return nil, err
		}
		for _, r := range qualifiedReferences(cmp.Or(definition["Create "+p["kind"]], definition["SQL Original Statement"])) {
			if satisfied, err := c.target.isTrue(ctx, r.satisfiedIn(c.source.database)); err != nil {
				return nil, err
			} else if !satisfied {
				problems = append(problems, fmt.Sprintf("%s %s uses %s.%s, which the Dataset lacks. Import or create that first, or change the %[1]s",
					strings.ToLower(p["kind"]), sqlquote.MySQLIdentifier(p["name"]), sqlquote.MySQLIdentifier(r.database), sqlquote.MySQLIdentifier(r.name)))
			}
		}
	}
	return problems, err
}

// reference names a table, a view or a routine.
type reference struct{ database, name string }

// satisfiedIn returns the condition that the object belongs to the imported database or exists. Routine names and the names in
// information_schema are not case-sensitive.
func (r reference) satisfiedIn(imported string) string {
	return fmt.Sprintf(`IF(@@lower_case_table_names, lower(%[1]s) = lower(%[3]s), %[1]s = %[3]s) OR lower(%[1]s) = 'information_schema'
		OR EXISTS (SELECT 1 FROM information_schema.TABLES WHERE table_schema = %[1]s AND table_name = %[2]s)
		OR EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE routine_schema = %[1]s AND routine_name = %[2]s)`,
		sqlquote.MySQLLiteral(r.database), sqlquote.MySQLLiteral(r.name), sqlquote.MySQLLiteral(imported))
}

// namePart also matches a string in double quotes, which is a name under ANSI_QUOTES.
const namePart = "(?:`(?:[^`]|``)*`|\"(?:[^\"\\\\]|\\\\.|\"\")*\"|[0-9A-Za-z_$\\x{80}-\\x{10FFFF}]+)"

var (
	nameParts = regexp.MustCompile("(?s)" + namePart)
	// sqlTokens has one group for the tokens that matter. It skips comments, but not the code in /*! ... */.
	sqlTokens = regexp.MustCompile(`(?s)/\*!\d*|/\*.*?\*/|(?:--\s|#)[^\n]*|\s+|('(?:[^'\\]|\\.|'')*'|@*` + namePart + `(?:\s*\.\s*` + namePart + `)*|.)`)

	tableModifiers = strings.Fields("IGNORE LOW_PRIORITY HIGH_PRIORITY DELAYED IF NOT EXISTS TABLE INTO")
	beforeTable    = strings.Fields("JOIN STRAIGHT_JOIN INTO INSERT REPLACE CALL TABLE TRUNCATE")
	afterTableList = strings.Fields("WHERE SET GROUP ORDER HAVING LIMIT WINDOW UNION SELECT VALUES FOR DUPLICATE INTO ;")
	// fromFunctions have FROM between their arguments.
	fromFunctions = strings.Fields("EXTRACT TRIM SUBSTRING SUBSTR MID")
)

// nesting is the state within one pair of parentheses.
type nesting struct{ inTableList, inFromFunction bool }

// qualifiedReferences finds the names DATABASE.NAME in the places where SQL expects a table or a routine. Elsewhere such a name
// is a column. It does not find names in dynamic SQL.
func qualifiedReferences(text string) (found []reference) {
	var tokens []string
	for _, match := range sqlTokens.FindAllStringSubmatch(text, -1) {
		if match[1] != "" {
			tokens = append(tokens, match[1])
		}
	}
	levels, previous, expectsTable := []nesting{{}}, "", false
	for i, token := range tokens {
		word, level := strings.ToUpper(token), &levels[len(levels)-1]
		isCall := i+1 < len(tokens) && tokens[i+1] == "("
		if r, qualified := parseReference(token); qualified && (expectsTable || isCall) && !slices.Contains(found, r) {
			found = append(found, r)
		}
		switch {
		case word == "(":
			expectsTable = expectsTable && level.inTableList
			levels = append(levels, nesting{expectsTable, slices.Contains(fromFunctions, previous)})
		case word == ")":
			levels, expectsTable = levels[:max(1, len(levels)-1)], false
		case word == "FROM" && !level.inFromFunction, word == "UPDATE" && !slices.Contains([]string{"KEY", "FOR", "ON"}, previous):
			level.inTableList, expectsTable = true, true
		default:
			level.inTableList = level.inTableList && !slices.Contains(afterTableList, word)
			// In a select list, STRAIGHT_JOIN is a modifier. REPLACE and INSERT are also functions.
			introduces := slices.Contains(beforeTable, word) && (level.inTableList && strings.HasSuffix(word, "JOIN") || word != "STRAIGHT_JOIN" && !isCall)
			expectsTable = introduces || word == "," && level.inTableList || expectsTable && slices.Contains(tableModifiers, word)
		}
		previous = word
	}
	return found
}

func parseReference(token string) (_ reference, qualified bool) {
	parts := nameParts.FindAllString(token, -1)
	if len(parts) != 2 || token[0] == '\'' || token[0] == '@' {
		return reference{}, false
	}
	for i, part := range parts {
		if quote := part[:1]; quote == "`" || quote == `"` {
			parts[i] = strings.ReplaceAll(part[1:len(part)-1], quote+quote, quote)
		}
	}
	return reference{parts[0], parts[1]}, true
}

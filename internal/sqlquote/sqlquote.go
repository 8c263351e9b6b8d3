// Package sqlquote turns text into SQL literals and identifiers, for statements that cannot have parameters.
package sqlquote

import "strings"

var (
	backslashEscapes = strings.NewReplacer(`\`, `\\`, `'`, `''`, "\n", `\n`)
	connInfoEscapes  = strings.NewReplacer(`\`, `\\`, `'`, `\'`)
)

// PostgresLiteral returns a string constant on one line. It has the same value under both settings of
// standard_conforming_strings. The result must not be placed inside dollar quotes.
func PostgresLiteral(text string) string {
	quoted := "'" + backslashEscapes.Replace(text) + "'"
	if strings.ContainsAny(text, "\\\n") {
		return "E" + quoted
	}
	return quoted
}

// PostgresIdentifier quotes each name, and joins them with dots.
func PostgresIdentifier(names ...string) string { return identifier(`"`, names) }

// ConnInfoValue quotes a value of a libpq connection string.
func ConnInfoValue(text string) string { return "'" + connInfoEscapes.Replace(text) + "'" }

// MySQLLiteral returns a string constant on one line, for a session without the SQL mode NO_BACKSLASH_ESCAPES.
func MySQLLiteral(text string) string { return "'" + backslashEscapes.Replace(text) + "'" }

// MySQLIdentifier quotes each name, and joins them with dots.
func MySQLIdentifier(names ...string) string { return identifier("`", names) }

func identifier(quote string, names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quote + strings.ReplaceAll(name, quote, quote+quote) + quote
	}
	return strings.Join(quoted, ".")
}

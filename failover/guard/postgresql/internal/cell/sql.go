package cell

import (
	"context"
	"embed"
	"fmt"
	"strings"
	"text/template"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/internal/cells/schemarules"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/sqlquote"
)

// The first keys of the two-key advisory locks. Their bytes begin with "TRP".
const (
	// sessionLock is held by the guard's session. A new session therefore waits for the last statement of an abandoned one.
	sessionLock = 0x54525000 + iota
	// moveLock is shared by the transactions that have entered a slot that is leaving the cell.
	moveLock
	// snapshotLock stops the apply worker at the marker of a comparison.
	snapshotLock
)

//go:embed sql/*.sql
var files embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{
	"literal": sqlquote.PostgresLiteral, "array": array, "multirange": multirange, "remainders": remainders, "outputSettings": outputClauses,
	"keySQL": func() string { return schemarules.KeySQL }, "keyColumns": func() string { return schemarules.KeyColumns },
	"relationsSQL": func() string { return schemarules.RelationsSQL }, "migrationSession": func() string { return cellcommand.MigrationSession },
}).ParseFS(files, "sql/*.sql"))

// render returns the statements of an embedded file. A mistake in a template becomes a statement that fails with its
// description, because a panic of the guard would stop the database.
func render(file string, data any) string {
	var text strings.Builder
	if err := templates.ExecuteTemplate(&text, file, data); err != nil {
		return "DO " + sqlquote.PostgresLiteral("BEGIN RAISE '%', "+sqlquote.PostgresLiteral(err.Error())+"; END")
	}
	return text.String()
}

func array(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = sqlquote.PostgresLiteral(text)
	}
	return "ARRAY[" + strings.Join(quoted, ",") + "]::text[]"
}

func multirange(set slots.Set) string {
	spans := make([]string, len(set))
	for i, span := range set {
		spans[i] = fmt.Sprintf("[%d,%d]", span.First, span.Last)
	}
	return "'{" + strings.Join(spans, ",") + "}'::int4multirange"
}

// remainders returns the values of "number % slots" that belong to a set. Listing the negative ones saves two function calls in each check.
func remainders(set slots.Set) string {
	spans := make([]string, len(set))
	for i, span := range set {
		spans[i] = fmt.Sprintf("[%d,%d],[%d,%d]", -span.Last, -span.First, span.First, span.Last)
	}
	return "'{" + strings.Join(spans, ",") + "}'::int8multirange"
}

// keyExpressions implement slots.Scheme in SQL. They use only immutable built-in functions, as a row filter requires.
type keyExpressions struct {
	// Type is bigint, text or uuid. Text is the key as it is pinned or hashed. Number is the key or its hash. Slot ignores pins, unlike PinnedSlot.
	Type, Text, Number, Slot, PinnedSlot string
}

func expressionsForAllTypes(scheme slots.Scheme, key string) []keyExpressions {
	return []keyExpressions{expressionsFor(scheme, "bigint", key), expressionsFor(scheme, "text", key), expressionsFor(scheme, "uuid", key)}
}

func expressionsFor(scheme slots.Scheme, keyType, key string) keyExpressions {
	text := key + "::text"
	switch keyType {
	case "bigint":
		text = "textin(int8out(" + key + "))"
	case "uuid":
		text = "textin(uuid_out(" + key + "))"
	}
	number := key
	if scheme.Hashed {
		bytes := "decode(replace(" + text + ", chr(92), repeat(chr(92), 2)), 'escape')"
		number = "int8(bit_in(textout('x' || encode(substr(sha256(" + bytes + "), 1, 4), 'hex')), 0, 32))"
	} else if keyType != "bigint" {
		number = "int8in(textout(" + text + "))"
		text = "textin(int8out(" + number + "))"
	}
	slot := fmt.Sprintf("abs(%s %% %d)::integer", number, scheme.Slots)
	e := keyExpressions{Type: keyType, Text: text, Number: number, Slot: slot, PinnedSlot: slot}
	if len(scheme.Pinned) > 0 {
		position := array(scheme.Pinned) + ", " + text
		if !scheme.Hashed {
			position = sqlquote.PostgresLiteral("{"+strings.Join(scheme.Pinned, ",")+"}") + "::bigint[], " + number + "::bigint"
		}
		e.PinnedSlot = fmt.Sprintf("coalesce(array_position(%s) + %d, %s)", position, scheme.Slots-1, slot)
	}
	return e
}

// conn adds shorthands to a connection.
type conn struct{ *pgx.Conn }

func (c conn) exec(ctx context.Context, sql string, args ...any) error {
	_, err := c.Exec(ctx, sql, args...)
	return err
}

// execGenerated runs the statements that a query returns.
func (c conn) execGenerated(ctx context.Context, query string, args ...any) error {
	statements, err := column[string](ctx, c, query, args...)
	if err != nil || len(statements) == 0 {
		return err
	}
	return c.exec(ctx, strings.Join(statements, ";"))
}

// execEach gives each statement that a query returns its own transaction, so that it never blocks one table while it waits for another.
func (c conn) execEach(ctx context.Context, query string, args ...any) error {
	statements, err := column[string](ctx, c, query, args...)
	for ; err == nil && len(statements) > 0; statements = statements[1:] {
		err = c.exec(ctx, statements[0])
	}
	return err
}

func (c conn) transaction(ctx context.Context, body func() error) error {
	return pgx.BeginFunc(ctx, c, func(pgx.Tx) error { return body() })
}

func (c conn) close() {
	if c.Conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), interruptTimeout)
	defer cancel()
	_ = c.Close(ctx) // the socket is closed in any case
}

func value[T any](ctx context.Context, c conn, sql string, args ...any) (v T, err error) {
	err = c.QueryRow(ctx, sql, args...).Scan(&v)
	return v, err
}

func column[T any](ctx context.Context, c conn, sql string, args ...any) ([]T, error) {
	rows, _ := c.Query(ctx, sql, args...) // CollectRows returns the error
	return pgx.CollectRows(rows, pgx.RowTo[T])
}

func records[T any](ctx context.Context, c conn, sql string, args ...any) ([]T, error) {
	rows, _ := c.Query(ctx, sql, args...) // CollectRows returns the error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}

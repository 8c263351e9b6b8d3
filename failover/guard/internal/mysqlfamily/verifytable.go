package mysqlfamily

import (
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"

	"tripod.dev/tripod/internal/sqlquote"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var (
	numericKeyTypes = []string{"tinyint", "smallint", "mediumint", "int", "bigint", "decimal"}
	binaryKeyTypes  = []string{"binary", "varbinary"}
	// textKeyTypes compare with a string literal in the order of their index. ENUM, SET, BIT and
	// floating-point types do not.
	textKeyTypes = []string{"char", "varchar", "date", "datetime", "timestamp", "time", "uuid", "inet4", "inet6"}

	decimalNumber = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
	// largeType matches the types whose values are hashed in the server, to bound the guard's memory.
	largeType = regexp.MustCompile(`blob|text|json|geom|point|linestring|polygon`)
)

type column struct{ name, dataType, charset string }

// tableDefinition is what a scan needs to know of a table.
type tableDefinition struct {
	// name is quoted and includes the database.
	name, engine string
	rowBytes     int64
	columns      []column
	// key holds the indexes in columns of the primary key. It is empty if the table has no
	// primary key that allows reading by ranges.
	key []int
}

// describe must be called while the session holds the table's metadata lock. It returns nil for a view.
func (s *Reader) describe(ctx context.Context, name string, scope agentv1.VerifyScope) (*tableDefinition, error) {
	const where = " WHERE table_schema = ? AND table_name = ?"
	found, err := s.Query(ctx, "SELECT engine, avg_row_length FROM information_schema.TABLES"+where+" AND table_type <> 'VIEW'", s.database, name)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	t := &tableDefinition{name: sqlquote.MySQLIdentifier(s.database, name), engine: found[0][0]}
	_, _ = fmt.Sscan(found[0][1], &t.rowBytes) // only an estimate of the progress depends on it
	compared := s.scanner.NotGenerated
	if scope >= agentv1.VerifyScope_VERIFY_SCOPE_OBJECTS {
		compared += " OR " + s.scanner.StoredGenerated
	}
	columns, err := s.Query(ctx, "SELECT column_name, data_type, character_set_name FROM information_schema.COLUMNS"+where+
		" AND ("+compared+") ORDER BY ordinal_position", s.database, name)
	if err != nil {
		return nil, err
	}
	for _, c := range columns {
		t.columns = append(t.columns, column{c[0], c[1], c[2]})
	}
	parts, err := s.Query(ctx, "SELECT column_name, sub_part IS NULL AND collation = 'A' FROM information_schema.STATISTICS"+where+
		" AND index_name = 'PRIMARY' ORDER BY seq_in_index", s.database, name)
	for _, part := range parts {
		i := t.keyColumn(part[0])
		if i < 0 || part[1] != "1" {
			t.key = nil
			break
		}
		t.key = append(t.key, i)
	}
	return t, err
}

// keyColumn returns a column's index in columns, or -1 if a condition on that column cannot seek in an index.
func (t *tableDefinition) keyColumn(name string) int {
	keyTypes := slices.Concat(numericKeyTypes, binaryKeyTypes, textKeyTypes)
	return slices.IndexFunc(t.columns, func(c column) bool { return c.name == name && slices.Contains(keyTypes, c.dataType) })
}

func (t *tableDefinition) checksum() uint64 { return xxhash.Sum64String(fmt.Sprint(t.columns, t.key)) }

// selectAll omits the ORDER BY, because the checksum does not depend on the order of rows.
func (t *tableDefinition) selectAll() string {
	values := make([]string, len(t.columns))
	for i, c := range t.columns {
		if values[i] = sqlquote.MySQLIdentifier(c.name); largeType.MatchString(c.dataType) {
			values[i] = "SHA1(" + values[i] + ")"
		} else if c.dataType == "float" { // the server prints only six digits of it
			values[i] = "CAST(" + values[i] + " AS DOUBLE)"
		}
	}
	return "SELECT " + strings.Join(values, ", ") + " FROM " + t.name
}

// selectAfter restricts a SELECT to limit rows after the cursor, which is a JSON list of key values.
func (t *tableDefinition) selectAfter(query string, cursor []byte, limit int64) (string, error) {
	var after [][]byte
	if len(cursor) > 0 && (json.Unmarshal(cursor, &after) != nil || len(after) != len(t.key)) {
		return "", ErrSchemaChanged
	}
	var order, alternatives []string
	equal := ""
	for part, i := range t.key {
		name := sqlquote.MySQLIdentifier(t.columns[i].name)
		if order = append(order, name); after == nil {
			continue
		}
		value, err := t.columns[i].literal(after[part])
		if err != nil {
			return "", ErrSchemaChanged
		}
		// MariaDB does not use an index for a comparison of row constructors.
		alternatives = append(alternatives, equal+name+" > "+value)
		equal += name + " = " + value + " AND "
	}
	query += " FORCE INDEX (PRIMARY)"
	if after != nil {
		query += " WHERE " + strings.Join(alternatives, " OR ")
	}
	return fmt.Sprintf("%s ORDER BY %s LIMIT %d", query, strings.Join(order, ", "), limit), nil
}

func (c column) literal(value []byte) (string, error) {
	switch {
	case slices.Contains(numericKeyTypes, c.dataType):
		if !decimalNumber.Match(value) {
			return "", errors.New("a value for a numeric primary key column is not a number")
		}
		return string(value), nil
	case slices.Contains(binaryKeyTypes, c.dataType):
		return fmt.Sprintf("_binary X'%x'", value), nil
	case c.charset == "":
		return fmt.Sprintf("_latin1 X'%x'", value), nil
	}
	return fmt.Sprintf("_%s X'%x'", c.charset, value), nil
}

// keyOf returns a row's primary key as a cursor and as text for people.
func (t *tableDefinition) keyOf(row []sql.RawBytes) (cursor []byte, text string) {
	var values [][]byte
	var parts []string
	for _, i := range t.key {
		c, value := t.columns[i], string(row[i])
		switch {
		case slices.Contains(numericKeyTypes, c.dataType):
		case slices.Contains(binaryKeyTypes, c.dataType) || !utf8.ValidString(value):
			value = "0x" + hex.EncodeToString(row[i])
		default:
			value = sqlquote.MySQLLiteral(value)
		}
		values, parts = append(values, row[i]), append(parts, c.name+" = "+value)
	}
	cursor, _ = json.Marshal(values) // byte slices
	return cursor, strings.Join(parts, ", ")
}

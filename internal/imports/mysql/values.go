package mysql

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"

	"tripod.dev/tripod/internal/sqlquote"
)

// This file has the checks for values that an import would change. The comparison would find most of them only after the copy.

// utcOffsets shows the server's time zone in winter and in summer, because equal zones can have different names.
const utcOffsets = `SELECT
	timestampdiff(MINUTE, winter, convert_tz(winter, '+00:00', @@GLOBAL.time_zone)) AS winter,
	timestampdiff(MINUTE, summer, convert_tz(summer, '+00:00', @@GLOBAL.time_zone)) AS summer
	FROM (SELECT makedate(year(now()), 15) AS winter, makedate(year(now()), 195) AS summer) days`

// survivesDump returns the condition that a dump preserves a column's value. It is empty for a type that a dump always preserves.
func survivesDump(column, dataType string) string {
	switch dataType {
	case "float": // Its text has only six digits.
		return fmt.Sprintf("CAST(%s AS DOUBLE) <=> CAST(concat(%[1]s) AS FLOAT)", column)
	case "json": // Its text has no decimal, date or binary type.
		return fmt.Sprintf("%s <=> CAST(CAST(%[1]s AS CHAR) AS JSON)", column)
	}
	return ""
}

func (s *server) hasRowThatFails(ctx context.Context, table, condition string) (bool, error) {
	return s.isTrue(ctx, fmt.Sprintf("SELECT 1 FROM %s WHERE NOT (%s) LIMIT 1", s.qualified(table), condition))
}

func (c checker) dumpedValues(ctx context.Context) (problems []string, err error) {
	advice := map[string]string{
		"float": "has FLOAT values that mysqldump would round. Change its type to DOUBLE",
		"json": "has JSON numbers that mysqldump would round, or dates or binary values that it would turn into strings. " +
			"Store them as strings, or change its type to LONGTEXT",
	}
	columns, err := c.source.rows(ctx, c.source.sql("columns"))
	for _, column := range columns {
		name := sqlquote.MySQLIdentifier(column["name"])
		condition := survivesDump(name, column["type"])
		if condition == "" || column["computed"] == "1" {
			continue
		}
		if changed, err := c.source.hasRowThatFails(ctx, column["tbl"], condition); err != nil {
			return nil, err
		} else if changed {
			problems = append(problems, fmt.Sprintf("column %s.%s %s", c.source.qualified(column["tbl"]), name, advice[column["type"]]))
		}
	}
	return problems, err
}

// generatedValues finds the columns and indexes that the Dataset would compute differently. The load computes them in UTC, as this
// session does. Replication computes them again too, and the binlog does not always have the writer's time zone.
func (c checker) generatedValues(ctx context.Context) (problems []string, err error) {
	offsets, offsetsErr := c.source.row(ctx, utcOffsets)
	expressions, err := c.source.rows(ctx, c.source.sql("zone_dependent"))
	for _, e := range expressions {
		table, name, isIndex := c.source.qualified(e["tbl"]), sqlquote.MySQLIdentifier(e["name"]), e["type"] == ""
		changes := offsets["winter"] != "0" || offsets["summer"] != "0"
		if !changes && !isIndex {
			if changes, err = c.source.differsInUTC(ctx, e["tbl"], e["name"], e["type"]); err != nil {
				return nil, fmt.Errorf("cannot check the generated column %s.%s: %w", table, name, err)
			}
		}
		switch {
		case changes && isIndex:
			problems = append(problems, fmt.Sprintf("index %s of table %s depends on the time zone, and the copy would build it in UTC. "+
				"Drop it, and create it again after the cutover", name, table))
		case changes:
			problems = append(problems, fmt.Sprintf("the generated column %s.%s depends on the time zone, and the copy would compute it in UTC. "+
				"Make it VIRTUAL, or make it an ordinary column with ALTER TABLE ... MODIFY and let the clients write it", table, name))
		}
	}
	return problems, cmp.Or(offsetsErr, err)
}

// differsInUTC reports whether clients in another time zone have written a stored generated column.
func (s *server) differsInUTC(ctx context.Context, table, column, resultType string) (bool, error) {
	expression, err := s.generationExpression(ctx, table, column)
	if err != nil {
		return false, err
	}
	if resultType != "other" {
		expression = "CAST(" + expression + " AS " + resultType + ")"
	}
	return s.hasRowThatFails(ctx, table, sqlquote.MySQLIdentifier(column)+" <=> "+expression)
}

// generationExpression reads the table's definition, because information_schema escapes the literals in an expression twice.
func (s *server) generationExpression(ctx context.Context, table, column string) (string, error) {
	definition, err := s.row(ctx, "SHOW CREATE TABLE "+s.qualified(table))
	_, rest, _ := strings.Cut(definition["Create Table"], "\n  "+sqlquote.MySQLIdentifier(column)+" ")
	_, rest, _ = strings.Cut(rest, " GENERATED ALWAYS AS ")
	expression, _, found := strings.Cut(rest, ") STORED")
	if err == nil && !found {
		err = fmt.Errorf("the definition of table %s has changed. Repeat the command", s.qualified(table))
	}
	return expression + ")", err
}

// timeZone refuses a Dataset in which clients would read and write every TIMESTAMP with another offset.
func (c checker) timeZone(ctx context.Context) (problems []string, err error) {
	source, sourceErr := c.source.row(ctx, utcOffsets)
	target, targetErr := c.target.row(ctx, utcOffsets)
	if err := cmp.Or(sourceErr, targetErr); err != nil || maps.Equal(source, target) {
		return nil, err
	}
	const name = "IF(@@GLOBAL.time_zone = 'SYSTEM', @@system_time_zone, @@GLOBAL.time_zone)"
	sourceName, sourceErr := c.source.value(ctx, name)
	targetName, targetErr := c.target.value(ctx, name)
	return []string{fmt.Sprintf("time_zone is %s on the source, and %s in the Dataset. "+
		"Set default_time_zone in the Dataset's parameter my.cnf to the source's zone",
		sourceName, targetName)}, cmp.Or(sourceErr, targetErr)
}

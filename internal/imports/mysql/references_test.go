package mysql

import (
	"strings"
	"testing"
)

func TestReferencesAreTablesAndRoutinesButNotColumns(t *testing.T) {
	for statement, want := range map[string]string{
		"CREATE TRIGGER t AFTER UPDATE ON p FOR EACH ROW INSERT INTO a.b VALUES (NEW.id, OLD.id)":             "a.b",
		"INSERT IGNORE `a``x` . \"b c\" SET n = NEW.n, m = NEW.m":                                             "a`x.b c",
		"INSERT INTO t SELECT x.n FROM x ON DUPLICATE KEY UPDATE t.n = 1, t.m = 2":                            "",
		"UPDATE LOW_PRIORITY a.b x, c.d SET x.n = 1, x.m = 2; DELETE FROM e.f WHERE f.n IN (f.m, f.o)":        "a.b c.d e.f",
		"SELECT x.n, x.m FROM (a.b x JOIN (c.d y, e.f) ON x.n = y.n), g.h ORDER BY x.n, x.m":                  "a.b c.d e.f g.h",
		"SELECT STRAIGHT_JOIN x.n FROM (SELECT y.n, y.m FROM a.b y) x STRAIGHT_JOIN c.d":                      "a.b c.d",
		"SET NEW.n = EXTRACT(YEAR FROM NEW.at) + TRIM(BOTH 'x' FROM NEW.s) + REPLACE(NEW.s, NEW.t, '')":       "",
		"CALL a.p; SET @x.y = b.f(1.5); TRUNCATE TABLE c.d; DROP TABLE IF EXISTS 库.表":                         "a.p b.f c.d 库.表",
		"SELECT 'it''s from a.b', \"\\\" from a.b\" /* from a.b */ -- from a.b\n /*!80000 FROM c.d */ # a.f(": "c.d",
		"SELECT t.from, t.n, a.t.n FROM t, JSON_TABLE(t.doc, '$' COLUMNS (n int PATH '$')) j FOR UPDATE":      "",
		"SELECT 1 FROM t JOIN u ON REPLACE(t.s, 'a', '') = u.s":                                               "",
	} {
		var got []string
		for _, r := range qualifiedReferences(statement) {
			got = append(got, r.database+"."+r.name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}

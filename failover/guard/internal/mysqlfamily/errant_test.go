package mysqlfamily

import (
	"slices"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestErrantTransactionsAreDescribedWithoutTheirValues(t *testing.T) {
	for name, c := range map[string]struct {
		transactions [][]string
		commits      int64
		shown        []string
		harmless     bool
	}{
		"maintenance":                 {[][]string{{"flush status"}, {"ANALYZE TABLE a.b"}}, 2, []string{"flush status", "ANALYZE TABLE a.b"}, true},
		"one that was not read":       {[][]string{{"FLUSH STATUS"}}, 2, []string{"FLUSH STATUS"}, false},
		"maintenance and rows":        {[][]string{{"FLUSH STATUS"}, {"BEGIN"}, {"", "COMMIT"}}, 3, []string{"FLUSH STATUS", "row changes"}, false},
		"an ANALYZE that deletes":     {[][]string{{"ANALYZE DELETE FROM t WHERE id = 7"}}, 1, []string{"ANALYZE DELETE FROM t"}, false},
		"a password":                  {[][]string{{"SET PASSWORD='secret'"}}, 1, []string{"SET PASSWORD"}, false},
		"a statement after a comment": {[][]string{{"/* FLUSH */ DROP TABLE t"}}, 1, []string{"a statement"}, false},
	} {
		var errant Errant
		for _, statements := range c.transactions {
			errant.Add(statements)
		}
		found := &agentv1.Divergence{Commits: c.commits}
		if errant.Describe(found); found.GetHarmless() != c.harmless || !slices.Equal(found.GetStatements(), c.shown) {
			t.Errorf("%s: the result is %v, want %q (harmless: %t)", name, found, c.shown, c.harmless)
		}
	}
}

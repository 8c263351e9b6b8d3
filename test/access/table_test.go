package access

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// deed is what a cell of the table in docs/permissions.md speaks of.
type deed struct{ door, objects, verb string }

var shorthands = map[string][]string{"read": {"get", "list", "watch"}, "write": {"create", "update", "patch", "delete"}}

// The team of the table has ownNamespace.
const ownNamespace, otherNamespace = "ours", "theirs"

// readTable returns the roles, and for each deed the cells that are not empty.
func readTable(t *testing.T) (roles []string, given map[deed]map[string]string) {
	_, table, _ := strings.Cut(manual(t), "| interface | objects | verbs ")
	table, _, _ = strings.Cut(table, "\n\n")
	cells := func(line string) []string {
		all := regexp.MustCompile("[ `]*\\|[ `]*").Split(line, -1)
		return all[1 : len(all)-1]
	}
	lines := strings.Split(table, "\n")
	roles, given = cells(lines[0]), map[deed]map[string]string{}
	for _, line := range lines[2:] {
		row := cells(line)
		for short, verbs := range shorthands {
			row[2] = strings.ReplaceAll(row[2], short, strings.Join(verbs, ", "))
		}
		for objects := range strings.SplitSeq(row[1], ", ") {
			for verb := range strings.SplitSeq(row[2], ", ") {
				d, now := deed{row[0], objects, verb}, map[string]string{}
				for i, role := range roles {
					now[role] = cmp.Or(row[3+i], given[d][role])
				}
				given[d] = now
			}
		}
	}
	return roles, given
}

func (f *fleet) tableHolds(t *testing.T) {
	roles, given := readTable(t)
	people := map[string]*actor{"team": f.team(t, ownNamespace), "administrator": f.root, "no role": f.person(t, "stranger")}
	f.team(t, otherNamespace)
	for i, role := range roles {
		if people[role] == nil {
			people[role] = f.holder(t, fmt.Sprint("holder-", i), role)
		}
	}
	f.furnish(t)
	t.Run("and for the API", func(t *testing.T) { f.apiFollowsTable(t, people, given) })
	attempts := f.attempts(t)
	for d := range given {
		if attempts[d] == nil {
			t.Errorf("the table has %v, which no request tries", d)
		}
	}
	count := map[bool]int{}
	for d, try := range attempts {
		for role, a := range people {
			for _, namespace := range []string{ownNamespace, otherNamespace} {
				want := given[d][role] == "yes" || given[d][role] == "own" && namespace == ownNamespace
				if err := try(t.Context(), a, namespace); want && err != nil || !want && !apierrors.IsForbidden(err) {
					t.Errorf("%s, %v, namespace %s: %v, want it allowed: %t", role, d, namespace, err, want)
				}
				count[want]++
			}
		}
	}
	t.Logf("%d requests were to be allowed, and %d refused", count[true], count[false])
}

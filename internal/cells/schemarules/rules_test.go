package schemarules

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func namesIn(t *testing.T, pattern string, globs ...string) (names []string) {
	for _, glob := range globs {
		paths, _ := filepath.Glob(glob)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for _, found := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
				names = append(names, string(found[1]))
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func TestTheManualListsEveryRule(t *testing.T) {
	checked := namesIn(t, `(?:, '|Rule += ")([A-Z]+[a-z]\w+)(?:',|"\n)`, "sql/*.sql", "assess.go", "../slots/cellcommand/finding.go")
	if diff := cmp.Diff(checked, namesIn(t, "(?m)^\\| `([A-Z]\\w+)` \\|", "../../../docs/cell-schemas.md")); diff != "" || len(checked) == 0 {
		t.Error(diff)
	}
}

package access

import (
	"maps"
	"slices"
	"testing"

	"tripod.dev/tripod/internal/controller/kinds"
)

func TestEachKindHasTheRuleThatItsRowNames(t *testing.T) {
	want := slices.Sorted(slices.Values(kinds.Resources(func(k kinds.Kind) bool { return k.Access != kinds.RBACOnly })))
	if got := slices.Sorted(maps.Keys(kindRules)); !slices.Equal(got, want) {
		t.Errorf("kindRules has %v, and the table of kinds asks for %v", got, want)
	}
}

package keymatch

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
)

func (m Match) compiled() *regexp.Regexp {
	return regexp.MustCompile(strings.Join(append([]string{"^never$"}, m.Patterns...), "|"))
}

func TestPatternsAgreeWithTheSlotFunction(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		scheme := slots.Scheme{Slots: rapid.SampledFrom([]int32{1, 2, 8, 10, 16, 100, 250, 625, 1000, 10000}).Draw(t, "slots")}
		var owned slots.Set
		numbers := rapid.SliceOf(rapid.Int64()).Draw(t, "keys")
		for edges := range slices.Chunk(rapid.SliceOf(rapid.Int32Range(0, scheme.Slots-1)).Draw(t, "edges"), 2) {
			first, last := slices.Min(edges), slices.Max(edges)
			owned = slots.NewSet(append(owned, slots.Span{First: first, Last: last})...)
			numbers = append(numbers, int64(first-1), int64(first), int64(last), int64(last+1))
		}
		keys := &v1alpha1.KeyRoute{KeyLocation: v1alpha1.KeyLocation{Header: "key"}, Modulus: scheme.Slots, Slots: owned.String()}
		for i, n := range rapid.SliceOfNDistinct(rapid.Int64(), 0, 12, rapid.ID).Draw(t, "pinned") {
			if scheme.Pinned = append(scheme.Pinned, fmt.Sprint(n)); i%3 == 2 {
				keys.PinnedKeys = append(keys.PinnedKeys, fmt.Sprint(n))
				owned = append(owned, slots.Span{First: scheme.Slots + int32(i), Last: scheme.Slots + int32(i)})
			} else {
				keys.ExcludedKeys = append(keys.ExcludedKeys, fmt.Sprint(n))
			}
			for power := int64(1); power < 1e18; power *= 10 {
				numbers = append(numbers, n+power, n%power)
			}
			numbers = append(numbers, n, -n)
		}
		pattern := Compile(keys).compiled()
		for _, n := range numbers {
			for _, key := range strings.Fields(fmt.Sprintf("%d %+[1]d %03[1]d %022[1]d", n)) {
				slot, err := scheme.Slot(key)
				want := owned.Has(slot) && (slot >= scheme.Slots || !slices.Contains(keys.ExcludedKeys, fmt.Sprint(-n)))
				if err != nil || pattern.MatchString(key) != want {
					t.Fatalf("key %s in slot %d (%v): want %t from %s", key, slot, err, want, pattern)
				}
			}
		}
	})
}

func TestOnlyAWholeKeyMatches(t *testing.T) {
	for location, values := range map[v1alpha1.KeyLocation]map[string]bool{
		{Header: "key"}:        {"7": true, "": false, "-": false, "7a": false, "a7": false, "7,7": false},
		{Cookie: "u.id"}:       {"u.id=7": true, "a=b; u.id=7; c=d": true, "uxid=7": false, "xu.id=7": false, "a=u.id=7": false, "u.id=": false},
		{PathPrefix: "/v1.0/"}: {"/v1.0/7": true, "/v1.0/7/a/900": true, "/v1.0/900/7": false, "/v1x0/7": false, "/a/v1.0/7": false, "/v1.0/": false},
	} {
		pattern := Compile(&v1alpha1.KeyRoute{KeyLocation: location, Modulus: 1000, Slots: "0-499"}).compiled()
		for value, want := range values {
			if pattern.MatchString(value) != want {
				t.Errorf("%q: want %t from %s", value, want, pattern)
			}
		}
	}
}

func TestPatternsAreCompact(t *testing.T) {
	for want, keys := range map[string]v1alpha1.KeyRoute{
		`^[-+]?(\d*[3-5]\d\d)$`: {Modulus: 1000, Slots: "300-599"},
		`^(a\+b@c|007)$`:        {Slots: "300-599", PinnedKeys: []string{"a+b@c", "007"}},
	} {
		if keys.Header = "key"; !slices.Equal(Compile(&keys).Patterns, []string{want}) {
			t.Errorf("got %q, want %s", Compile(&keys).Patterns, want)
		}
	}
}

func TestScatteredSlotsStayWithinTheSizeLimits(t *testing.T) {
	var spans []slots.Span
	for _, slot := range rand.New(rand.NewPCG(1, 1)).Perm(10000)[:5000] {
		spans = append(spans, slots.Span{First: int32(slot), Last: int32(slot)})
	}
	owned := slots.NewSet(spans...)
	keys := &v1alpha1.KeyRoute{KeyLocation: v1alpha1.KeyLocation{PathPrefix: "/accounts/"}, Modulus: 10000, Slots: owned.String()}
	if m := Compile(keys); m.Warning != "" {
		t.Error(m.Warning)
	}
	for _, span := range spans[:100] {
		keys.ExcludedKeys = append(keys.ExcludedKeys, fmt.Sprint(1e18+int64(span.First)))
	}
	m := Compile(keys)
	if m.Warning == "" || len(m.Patterns) != maxPatterns || slices.ContainsFunc(m.Patterns, func(p string) bool { return len(p) > MaxPathLength }) {
		t.Errorf("got %+v", m)
	}
	pattern := m.compiled()
	if slices.ContainsFunc(keys.ExcludedKeys, func(key string) bool { return pattern.MatchString("/accounts/" + key) }) {
		t.Error("an incomplete match includes a key of another cell")
	}
}

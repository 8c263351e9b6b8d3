package gtidset

import (
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

type writtenInterval struct {
	source      string
	first, last int64
}

// written is the reference for valid text. It lists the intervals without sorting or merging them.
func written(text string) (all []writtenInterval) {
	for _, word := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		parts := strings.Split(word, ":")
		source := parts[0]
		for _, part := range parts[1:] {
			bounds := strings.Split(part, "-")
			first, err := strconv.ParseInt(bounds[0], 10, 64)
			last, _ := strconv.ParseInt(bounds[len(bounds)-1], 10, 64)
			if err != nil {
				source = parts[0] + ":" + part
			} else {
				all = append(all, writtenInterval{source, first, last})
			}
		}
	}
	return all
}

func covers(all []writtenInterval, source string, n int64) bool {
	return slices.ContainsFunc(all, func(i writtenInterval) bool { return i.source == source && i.first <= n && n <= i.last })
}

// checkText requires that a set can be read back, and that its count is right or saturated.
func checkText(t *testing.T, s Set) {
	if parsed, err := Parse(s.String()); err != nil || !reflect.DeepEqual(parsed, s) {
		t.Fatalf("%s was read back as %s (%v)", s, parsed, err)
	}
	count := new(big.Int)
	for _, i := range written(s.String()) {
		count.Add(count, big.NewInt(i.last-i.first+1))
	}
	if !count.IsInt64() {
		count.SetInt64(math.MaxInt64)
	}
	if s.Count() != count.Int64() || CountOf(s.Position()) != count.Int64() {
		t.Fatalf("%s has the count %d, want %s", s, s.Count(), count)
	}
}

func FuzzSetsAgreeWithTheirText(f *testing.F) {
	const other = "11eeddcc-0000-1111-8080-0123456789ab"
	f.Add(uuid+":1-5:7:tag:2-3,\n"+other+":4", uuid+":3-8:1")
	f.Add(uuid+":1-9223372036854775807,"+other+":1", uuid+":9223372036854775807")
	f.Add(uuid+":1#12:2#11"+other+":a:1#13", "")
	f.Fuzz(func(t *testing.T, textA, textB string) {
		if owned, err := ParseOwned(textA); err == nil {
			checkText(t, owned)
		}
		a, errA := Parse(textA)
		b, errB := Parse(textB)
		if errA != nil || errB != nil {
			return
		}
		inA, inB, union, rest, contains := written(textA), written(textB), a.Union(b), a.Subtract(b), true
		for _, i := range slices.Concat(inA, inB) { // Membership changes only at the ends of intervals.
			for _, n := range []int64{i.first - 1, i.first, i.last, min(i.last, math.MaxInt64-1) + 1} {
				hasA, hasB := covers(inA, i.source, n), covers(inB, i.source, n)
				if a.Has(i.source, n) != hasA || union.Has(i.source, n) != (hasA || hasB) || rest.Has(i.source, n) != (hasA && !hasB) {
					t.Fatalf("%s:%d is wrong in the set %s, the union %s or the difference %s", i.source, n, a, union, rest)
				}
				contains = contains && (hasA || !hasB)
			}
		}
		if a.Contains(b) != contains {
			t.Fatalf("Contains is wrong for %s and %s", a, b)
		}
		for _, s := range []Set{a, union, rest} {
			checkText(t, s)
		}
	})
}

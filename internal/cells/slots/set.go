// Package slots maps keys to slots and slots to cells. It is pure and imports only the standard library, because the
// engine, the guard and applications all use it.
package slots

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// Span is the slots from First to Last, inclusive.
type Span struct {
	First int32 `json:"first"`
	Last  int32 `json:"last"`
}

// Set is a sorted list of spans that neither overlap nor touch.
type Set []Span

// NewSet returns the union of spans.
func NewSet(spans ...Span) Set {
	var set Set
	for _, s := range slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(a.First, b.First) }) {
		if n := len(set) - 1; n >= 0 && s.First <= set[n].Last+1 {
			set[n].Last = max(set[n].Last, s.Last)
		} else {
			set = append(set, s)
		}
	}
	return set
}

// Parse reads a list such as "0-399, 512". Empty text is the empty set.
func Parse(text string) (Set, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	var spans []Span
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(strings.TrimSpace(from), 10, 16)
		last, lastErr := strconv.ParseUint(strings.TrimSpace(to), 10, 16)
		if firstErr != nil || lastErr != nil || first > last {
			return nil, fmt.Errorf("%q is not a slot number or an ascending range: write the key slots like 0-399,512", part)
		}
		spans = append(spans, Span{int32(first), int32(last)})
	}
	return NewSet(spans...), nil
}

// String is the inverse of Parse.
func (s Set) String() string {
	parts := make([]string, len(s))
	for i, span := range s {
		parts[i] = strconv.Itoa(int(span.First))
		if span.Last > span.First {
			parts[i] += "-" + strconv.Itoa(int(span.Last))
		}
	}
	return strings.Join(parts, ",")
}

// Len is the number of slots.
func (s Set) Len() (n int32) {
	for _, span := range s {
		n += span.Last - span.First + 1
	}
	return n
}

// All yields the slots in ascending order.
func (s Set) All() iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for _, span := range s {
			for slot := span.First; slot <= span.Last; slot++ {
				if !yield(slot) {
					return
				}
			}
		}
	}
}

// Has reports whether the set contains a slot.
func (s Set) Has(slot int32) bool {
	rest := s.from(slot)
	return len(rest) > 0 && rest[0].First <= slot
}

// from returns the spans that end at or after a slot.
func (s Set) from(slot int32) Set {
	i, _ := slices.BinarySearchFunc(s, slot, func(span Span, slot int32) int { return cmp.Compare(span.Last, slot) })
	return s[i:]
}

// Without returns the slots of s that other does not contain.
func (s Set) Without(other Set) (rest Set) {
	for _, span := range s {
		for _, cut := range other.from(span.First) {
			if cut.First > span.Last {
				break
			}
			if cut.First > span.First {
				rest = append(rest, Span{span.First, cut.First - 1})
			}
			span.First = cut.Last + 1
		}
		if span.First <= span.Last {
			rest = append(rest, span)
		}
	}
	return rest
}

// Intersect returns the slots that both sets contain.
func (s Set) Intersect(other Set) Set { return s.Without(s.Without(other)) }

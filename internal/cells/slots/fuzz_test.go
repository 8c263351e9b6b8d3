package slots

import (
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var rangeSyntax = regexp.MustCompile(`^[\s\v\x{85}\pZ]*([0-9]+)[\s\v\x{85}\pZ]*(?:-[\s\v\x{85}\pZ]*([0-9]+)[\s\v\x{85}\pZ]*)?$`)

// bitmapOf is the reference for Parse. It returns nil for invalid text.
func bitmapOf(text string) *big.Int {
	bitmap := new(big.Int)
	if strings.TrimSpace(text) == "" {
		return bitmap
	}
	for part := range strings.SplitSeq(text, ",") {
		found := rangeSyntax.FindStringSubmatch(part)
		if found == nil {
			return nil
		}
		if found[2] == "" {
			found[2] = found[1]
		}
		first, _ := strconv.Atoi(found[1]) // A number that is out of range becomes the largest int.
		last, _ := strconv.Atoi(found[2])
		if first > last || last > 65535 {
			return nil
		}
		bitmap.Or(bitmap, bits(first, last))
	}
	return bitmap
}

func bits(first, last int) *big.Int {
	return new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(2), uint(last)), new(big.Int).Lsh(big.NewInt(1), uint(first)))
}

func FuzzSetsAgreeWithBitmaps(f *testing.F) {
	f.Add("0-399, 512", "400,3-7,511-513")
	f.Add("65535,0-65535", " ")
	f.Add("7-3", "1,,65536")
	f.Fuzz(func(t *testing.T, textA, textB string) {
		a, errA := Parse(textA)
		b, errB := Parse(textB)
		inA, inB := bitmapOf(textA), bitmapOf(textB)
		if (errA != nil) != (inA == nil) || (errB != nil) != (inB == nil) {
			t.Fatalf("Parse and the reference disagree about the syntax: %v, %v", errA, errB)
		}
		if errA != nil || errB != nil {
			return
		}
		check := func(got Set, want *big.Int) {
			t.Helper()
			parsed, err := Parse(got.String())
			if err != nil || !slices.Equal(parsed, got) || bitmapOf(got.String()).Cmp(want) != 0 {
				t.Fatalf("the set %s differs from the reference, or was read back as %s (%v)", got, parsed, err)
			}
			for _, span := range slices.Concat(a, b) {
				for _, slot := range []int32{max(span.First-1, 0), span.First, span.Last, span.Last + 1} {
					if got.Has(slot) != (want.Bit(int(slot)) == 1) {
						t.Fatalf("Has(%d) is wrong for %s", slot, got)
					}
				}
			}
		}
		check(a, inA)
		check(NewSet(slices.Concat(a, b)...), new(big.Int).Or(inA, inB))
		check(a.Without(b), new(big.Int).AndNot(inA, inB))
		check(a.Intersect(b), new(big.Int).And(inA, inB))
	})
}

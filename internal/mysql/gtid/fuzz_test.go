package gtid

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var idSyntax = regexp.MustCompile(`^(0|[1-9][0-9]*)-(0|[1-9][0-9]*)-(0|[1-9][0-9]*)$`)

// lastSequences is the reference for Parse. It maps a domain and a server to the highest sequence number, and is nil for invalid text.
func lastSequences(text string) map[[2]uint64]uint64 {
	last := map[[2]uint64]uint64{}
	for _, word := range strings.Split(strings.NewReplacer(" ", ",", "\n", ",").Replace(text), ",") {
		if word == "" || word == "0-0-0" {
			continue
		}
		found := idSyntax.FindStringSubmatch(word)
		if found == nil {
			return nil
		}
		domain, domainErr := strconv.ParseUint(found[1], 10, 32)
		server, serverErr := strconv.ParseUint(found[2], 10, 32)
		sequence, sequenceErr := strconv.ParseUint(found[3], 10, 63)
		if domainErr != nil || serverErr != nil || sequenceErr != nil {
			return nil
		}
		key := [2]uint64{domain, server}
		last[key] = max(last[key], sequence)
	}
	return last
}

func FuzzHistoriesAgreeWithTheirText(f *testing.F) {
	f.Add("7-1-5,7-2-9,\n0-1-3", "7-1-6, 7-3-7")
	f.Add("1-1-9223372036854775807,2-1-1", "4294967295-4294967295-1")
	f.Add("0-1--5", "0-01-2")
	f.Fuzz(func(t *testing.T, textA, textB string) {
		a, errA := Parse(textA)
		b, errB := Parse(textB)
		if (errA != nil) != (lastSequences(textA) == nil) || (errB != nil) != (lastSequences(textB) == nil) {
			t.Fatalf("Parse and the reference disagree about the syntax: %v, %v", errA, errB)
		}
		if errA != nil || errB != nil {
			return
		}
		for text, h := range map[string]History{textA: a, textA + "," + textB: a.Union(b)} {
			parsed, err := Parse(h.String())
			if err != nil || !slices.Equal(parsed, h) || !maps.Equal(lastSequences(h.String()), lastSequences(text)) {
				t.Fatalf("%q became %s, and was read back as %s (%v)", text, h, parsed, err)
			}
			if slices.ContainsFunc(h, func(id ID) bool { return id.Sequence > h.Count() }) {
				t.Fatalf("%s has the count %d", h, h.Count())
			}
		}
		if a.Contains(b) != maps.Equal(lastSequences(textA), lastSequences(textA+","+textB)) {
			t.Fatalf("Contains is wrong for %s and %s", a, b)
		}
		if common := a.Common(b); !a.Contains(common) {
			t.Fatalf("%s is not a part of %s", common, a)
		}
	})
}

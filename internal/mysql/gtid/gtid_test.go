package gtid

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "7-9-12,\n7-4-3": "7-4-3,7-9-12", "4294967295-4294967295-1": "4294967295-4294967295-1",
		"7-9": "refused", "7-9-1x": "refused", "8-9-2,7-9-2": "7-9-2,8-9-2", "0/1A": "refused",
	} {
		h, err := Parse(text)
		if got := h.String(); err == nil && got != want || err != nil && want != "refused" {
			t.Errorf("%q is %q (%v), want %s", text, got, err, want)
		}
	}
}

func historyOf(log []ID) (h History) {
	for _, id := range log {
		h = h.With(id)
	}
	return h
}

// The model is whole logs: copies take a beginning of another's log, and write on as a new server.
func TestHistoriesTellWhatWholeLogsWould(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		logs := [][]ID{{{Domain: 7, Server: 1, Sequence: 1}}}
		for server := range uint32(rapid.IntRange(1, 8).Draw(t, "starts")) {
			from := rapid.SampledFrom(logs).Draw(t, "source")
			log := slices.Clone(from[:rapid.IntRange(1, len(from)).Draw(t, "received")])
			for range rapid.IntRange(0, 4).Draw(t, "writes") {
				log = append(log, ID{Domain: 7, Server: server + 2, Sequence: int64(len(log)) + 1})
			}
			logs = append(logs, log)
		}
		a, b := rapid.SampledFrom(logs).Draw(t, "a"), rapid.SampledFrom(logs).Draw(t, "b")
		shared := 0
		for shared < min(len(a), len(b)) && a[shared] == b[shared] {
			shared++
		}
		fork, related := historyOf(a).Fork(historyOf(b))
		if !related || fork != a[shared-1] || historyOf(b).Holds(a[len(a)-1]) != (shared == len(a)) {
			t.Fatalf("%v and %v share %d, and fork at %v", a, b, shared, fork)
		}
		if got, want := historyOf(a).Until(fork), historyOf(a[:shared]); !slices.Equal(got, want) {
			t.Fatalf("%v until %v is %v, want %v", a, fork, got, want)
		}
		if _, related := historyOf(a).Fork(History{{Domain: 8, Server: 1, Sequence: 1}}); related {
			t.Fatal("another domain is taken for kin")
		}
	})
}

// The model is whole logs again. A copy applies a beginning of each of its source's domains.
func TestHistoriesOfSeveralDomainsTellWhatWholeLogsWould(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		logs := [][3][]ID{{}}
		for server := range uint32(rapid.IntRange(1, 8).Draw(t, "starts")) {
			log := rapid.SampledFrom(logs).Draw(t, "source")
			for domain, from := range log {
				log[domain] = slices.Clone(from[:rapid.IntRange(0, len(from)).Draw(t, "applied")])
				for range rapid.IntRange(0, 3).Draw(t, "writes") {
					log[domain] = append(log[domain], ID{Domain: uint32(domain), Server: server + 1, Sequence: int64(len(log[domain])) + 1})
				}
			}
			logs = append(logs, log)
		}
		draw := func(label string) []ID {
			log := rapid.SampledFrom(logs).Draw(t, label)
			return slices.Concat(log[:]...)
		}
		a, b := draw("a"), draw("b")
		shared := slices.DeleteFunc(slices.Clone(a), func(id ID) bool { return !slices.Contains(b, id) })
		if got, want := historyOf(a).Common(historyOf(b)), historyOf(shared); !slices.Equal(got, want) || got.Count() != int64(len(shared)) {
			t.Fatalf("%v and %v have %v in common (%d transactions), want %v", a, b, got, got.Count(), want)
		}
		if historyOf(b).Contains(historyOf(a)) != (len(shared) == len(a)) {
			t.Fatalf("%v shares %v with %v", a, shared, b)
		}
	})
}

package scenario

import (
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/validate"
)

func TestAFailureRowIsMetOnlyIfItsMedianIsFastAndEveryRoundIsSafe(t *testing.T) {
	row := failureRow{component: "primary-disk", goalRatio: 0.75}
	round := func(ours time.Duration) failureRound {
		return failureRound{ours: outage{pause: ours, recovered: true}, peer: "peer", theirs: outage{pause: 4 * time.Second, recovered: true},
			audit: validate.Report{BalanceKept: true, Primaries: 1}}
	}
	for name, tc := range map[string]struct {
		change func(*failureRound)
		met    bool
		// counts holds the counts that are not zero.
		counts map[string]int
	}{
		"at the goal":      {func(r *failureRound) { r.phases = map[string]time.Duration{"fence": time.Second} }, true, map[string]int{"fenceMillis": 1000}},
		"too slow":         {func(r *failureRound) { r.ours.pause += time.Millisecond }, false, nil},
		"no recovery":      {func(r *failureRound) { r.ours.recovered = false }, false, map[string]int{"unrecovered": 1}},
		"a peer that hung": {func(r *failureRound) { r.theirs.recovered = false }, false, map[string]int{"peerUnrecovered": 1}},
		"lost":             {func(r *failureRound) { r.audit.Lost, r.audit.ReadLost = 1, 2 }, false, map[string]int{"lost": 3}},
		"a lost probe":     {func(r *failureRound) { r.ours.lost = 1 }, false, map[string]int{"lost": 1}},
		"duplicated":       {func(r *failureRound) { r.audit.Duplicated = 1 }, false, map[string]int{"duplicated": 1}},
		"two writers":      {func(r *failureRound) { r.audit.AcceptedByTwoEpochs = 1 }, false, map[string]int{"twoWriters": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			changed := round(3 * time.Second)
			tc.change(&changed)
			rows := row.results([]failureRound{round(9 * time.Second), changed, round(time.Second)})
			median, worst := rows[0], rows[1]
			maps.DeleteFunc(median.Counts, func(_ string, count int) bool { return count == 0 })
			if median.MeetsGoal() != tc.met || median.Rounds != 3 || !maps.Equal(median.Counts, tc.counts) || worst.Ours != 9 {
				t.Errorf("got %+v, want met to be %t, the counts %v and a maximum of 9", rows, tc.met, tc.counts)
			}
		})
	}
}

func TestBenchListsItsRowsWhenNoneMatches(t *testing.T) {
	err := Bench(t.Context(), BenchConfig{Only: regexp.MustCompile("typo")})
	if err == nil || !strings.Contains(err.Error(), "failure/primary-node/real-distances") {
		t.Errorf("got %v, want an error that lists the rows", err)
	}
}

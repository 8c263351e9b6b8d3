package scenario

import (
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/validate"
)

func TestAFailureRowIsMetOnlyIfEveryRoundIsFastAndSafe(t *testing.T) {
	row := failureRow{name: "failure/primary-disk/0ms", goal: 5}
	good := failureRound{pause: 4 * time.Second, recovered: true, audit: validate.Report{BalanceKept: true, Primaries: 1}}
	for name, tc := range map[string]struct {
		change func(*failureRound)
		met    bool
		// counts holds the counts that are not zero.
		counts map[string]int
	}{
		"at the goal": {func(r *failureRound) { r.pause = 5 * time.Second }, true, nil},
		"too slow":    {func(r *failureRound) { r.pause = 5001 * time.Millisecond }, false, nil},
		"no recovery": {func(r *failureRound) { r.recovered = false }, false, map[string]int{"unrecovered": 1}},
		"lost":        {func(r *failureRound) { r.audit.Lost, r.audit.ReadLost = 1, 2 }, false, map[string]int{"lost": 3}},
		"duplicated":  {func(r *failureRound) { r.audit.Duplicated = 1 }, false, map[string]int{"duplicated": 1}},
		"two writers": {func(r *failureRound) { r.audit.AcceptedByTwoEpochs = 1 }, false, map[string]int{"twoWriters": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			changed := good
			tc.change(&changed)
			got := row.result([]failureRound{changed, good})
			maps.DeleteFunc(got.Counts, func(_ string, count int) bool { return count == 0 })
			if got.MeetsGoal() != tc.met || got.Rounds != 2 || !maps.Equal(got.Counts, tc.counts) {
				t.Errorf("got %+v, want met to be %t and the counts %v", got, tc.met, tc.counts)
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

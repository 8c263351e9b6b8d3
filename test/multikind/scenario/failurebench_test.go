package scenario

import (
	"encoding/json"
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
		want   string
	}{
		"at the goal": {func(r *failureRound) { r.pause = 5 * time.Second },
			`"ours":5,"peer":"objective","theirs":5,"unit":"s","ratio":1,"better":"lower","rounds":2,"goal":"at most 5 s","met":true`},
		"too slow":    {func(r *failureRound) { r.pause = 5001 * time.Millisecond }, `"met":false,"unrecovered":0`},
		"no recovery": {func(r *failureRound) { r.recovered = false }, `"met":false,"unrecovered":1`},
		"lost":        {func(r *failureRound) { r.audit.Lost, r.audit.ReadLost = 1, 2 }, `"met":false,"unrecovered":0,"lost":3`},
		"duplicated":  {func(r *failureRound) { r.audit.Duplicated = 1 }, `"met":false,"unrecovered":0,"lost":0,"duplicated":1`},
		"two writers": {func(r *failureRound) { r.audit.AcceptedByTwoEpochs = 1 }, `"met":false,"unrecovered":0,"lost":0,"duplicated":0,"twoWriters":1`},
	} {
		t.Run(name, func(t *testing.T) {
			changed := good
			tc.change(&changed)
			line, err := json.Marshal(row.figure([]failureRound{changed, good}))
			if err != nil || !strings.Contains(string(line), tc.want) {
				t.Errorf("got %s, %v; want %s", line, err, tc.want)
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

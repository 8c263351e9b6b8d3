package scenario

import (
	"maps"
	"testing"

	"tripod.dev/tripod/test/multikind/validate"
)

func TestFiguresOfTheBenchmark(t *testing.T) {
	type result struct {
		ours, goal float64
		rounds     int
	}
	s := samples{rto: []float64{5.1, 6, 5.5}, pause: []float64{0.5}}
	got := map[string]result{}
	for _, row := range append(s.rows(), violations("failover", validate.Report{Lost: 1, Duplicated: 1, ReadLost: 3}, 3)...) {
		got[row.Bench] = result{row.Ours, *row.Goal, row.Rounds}
	}
	want := map[string]result{
		"failover/rto/p95": {6, 8, 3}, "switchover/write-pause/p95": {0.5, 2, 1}, "failover/transfers-lost-or-double": {2, 0, 3},
		"failover/transfers-found-and-lost": {0, 0, 3}, "failover/transfers-read-and-lost": {3, 0, 3},
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

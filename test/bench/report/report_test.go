package report

import (
	"context"
	"io"
	"strings"
	"testing"
)

func TestPrint(t *testing.T) {
	for name, c := range map[string]struct {
		row  Row
		want string
	}{
		"a comparison has three digits and a ratio": {
			Row{Bench: "b", Ours: 12345.678, Peer: "etcd", Theirs: 9876.5, Unit: "op/s", Better: Higher, Rounds: 3},
			`{"bench":"b","ours":12300,"unit":"op/s","better":"higher","rounds":3,"peer":"etcd","theirs":9880,"ratio":1.24}`},
		"a count stays exact, and a row without a peer has no result of one": {
			Row{Bench: "b", Ours: 485026, Unit: "requests", Better: Higher},
			`{"bench":"b","ours":485026,"unit":"requests","better":"higher","rounds":1}`},
		"zero is a goal and a peer's result": {
			Row{Bench: "b", Peer: "patroni", Unit: "writes", Better: Lower, Goal: new(0.0)},
			`{"bench":"b","ours":0,"unit":"writes","better":"lower","rounds":1,"peer":"patroni","goal":0,"met":true,"theirs":0}`},
		"rounding does not hide a miss": {
			Row{Bench: "b", Ours: 5.001, Unit: "s", Better: Lower, Goal: new(5.0)},
			`{"bench":"b","ours":5,"unit":"s","better":"lower","rounds":1,"goal":5,"met":false}`},
	} {
		var out strings.Builder
		if err := c.row.Print(&out); err != nil || out.String() != c.want+"\n" {
			t.Errorf("%s: printed %s (error: %v), want %s", name, &out, err, c.want)
		}
	}
}

func TestMeetsGoal(t *testing.T) {
	for _, c := range []struct {
		row  Row
		want bool
	}{
		{Row{Ours: 4, Better: Lower}, true}, {Row{Ours: 5, Better: Lower}, true}, {Row{Ours: 6, Better: Lower}, false},
		{Row{Ours: 4, Better: Higher}, false}, {Row{Ours: 5, Better: Higher}, true}, {Row{Ours: 6, Better: Higher}, true},
		{Row{Ours: 4, Better: Lower, Incomplete: true}, false},
	} {
		if c.row.Goal = new(5.0); c.row.MeetsGoal() != c.want {
			t.Errorf("%+v meets a goal of 5: got %t", c.row, !c.want)
		}
	}
}

// replay returns its values in order.
type replay []float64

func (*replay) Name() string { return "peer" }

func TestMeasuredPrintsMediansAndAGoalRelativeToThePeer(t *testing.T) {
	var out strings.Builder
	m := Measured[*replay]{Name: "b", Better: Higher, GoalRatio: 1.5, Measure: func(_ context.Context, on *replay) (float64, error) {
		next := (*on)[0]
		*on = (*on)[1:]
		return next, nil
	}}
	err := m.Run(t.Context(), Plan{Rounds: 3, Out: &out, Progress: io.Discard}, &replay{90, 10, 28}, &replay{20, 30, 5})
	row, ok := Parse([]byte(out.String()))
	if err != nil || !ok || row.Ours != 28 || row.Theirs != 20 || row.Rounds != 3 || *row.Goal != 30 || *row.Met {
		t.Errorf("printed %s (error: %v)", &out, err)
	}
}

package placing

import (
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/bench/report"
)

func TestOnlyTheMedianHasAGoalRelativeToTheDirectWrite(t *testing.T) {
	for ours, want := range map[time.Duration]string{9 * time.Millisecond: `"goal":10,"met":true`, 11 * time.Millisecond: `"goal":10,"met":false`} {
		var out strings.Builder
		c := comparison{row: "row", goal: propagationGoal,
			ours: &series{delivered: []time.Duration{ours}}, theirs: &series{delivered: []time.Duration{4 * time.Millisecond}}}
		if err := c.print(report.Plan{Out: &out}); err != nil {
			t.Fatal(err)
		}
		if p50, p99, _ := strings.Cut(out.String(), "\n"); !strings.Contains(p50, want) || strings.Contains(p99, "goal") {
			t.Errorf("%s printed %s, want %s in the first row only", ours, out.String(), want)
		}
	}
}

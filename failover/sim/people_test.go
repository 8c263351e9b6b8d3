package sim

import (
	"flag"
	"testing"

	"tripod.dev/tripod/test/exhaustive"
)

var days = flag.Uint64("days", exhaustive.Choose[uint64](120, 600), "schedules among people to play")

func TestTheInvariantsHoldAmongPeople(t *testing.T) {
	n := *days
	sum := Result{Answers: map[string]int{}}
	failed := judge(t, n, Options{Plans: true, People: true}, func(r Result) {
		sum.Runs, sum.PlanRuns, sum.Hooks = sum.Runs+r.Runs, sum.PlanRuns+r.PlanRuns, sum.Hooks+r.Hooks
		sum.Deleted, sum.Renamed, sum.Edits = sum.Deleted+r.Deleted, sum.Renamed+r.Renamed, sum.Edits+r.Edits
		for answer, times := range r.Answers {
			sum.Answers[answer] += times
		}
	})
	t.Logf("%d schedules: %d runs of applications and %d of plans, %d hooks, %d runs deleted, %d names used again, %d edits; losses: %v",
		n, sum.Runs, sum.PlanRuns, sum.Hooks, sum.Deleted, sum.Renamed, sum.Edits, sum.Answers)
	if failed == 0 && min(sum.Renamed, sum.Edits, sum.Answers[moved], sum.Answers[asked], sum.Answers[declined], sum.Answers[manual]) < int(n)/20 {
		t.Error("the schedules do not bite")
	}
}

func TestEveryPlantedBugAmongPeopleIsFound(t *testing.T) {
	for b := firstOfPeople + 1; b < lastOfPeople; b++ {
		t.Run(b.String(), func(t *testing.T) { findBug(t, Options{Plans: true, People: true, Bug: b}) })
	}
}

package failover

import (
	"fmt"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// skip advances only the wall clock, as a schedule sees it after a long outage of the hub.
func (d *day) skip(length time.Duration) {
	d.s.Now = d.s.Now.Add(length)
	d.play(3 * time.Second)
}

func newScheduledDay(t *testing.T) *day {
	d := newDay(t)
	d.app().Spec.Drills = &v1alpha1.DrillSchedule{Schedule: "@hourly", GraceSeconds: 600}
	d.play(time.Second)
	return d
}

func TestAScheduledDrillRunsOnceHoweverManyTimesWereMissed(t *testing.T) {
	d := newScheduledDay(t)
	for drills, wait := range []time.Duration{time.Minute, time.Hour, 72 * time.Hour} {
		if d.skip(wait); len(d.s.Runs) != drills {
			d.failf("%d runs after %v, want %d", len(d.s.Runs), wait, drills)
		}
		d.wantHealth("Healthy")
	}
	if last := d.app().Status.LastDrill; last.Name != d.run().Name || last.Phase != string(v1alpha1.RunCompleted) {
		t.Errorf("the last drill is %+v", last)
	}
	d.wantEvidence("reason: scheduled drill")
}

func TestAFailedDrillIsOverdueUntilOneSucceeds(t *testing.T) {
	d := newScheduledDay(t)
	working := d.answer
	d.refusing(VerbDrillStart, "ledger")
	d.skip(time.Hour)
	d.wantHealth("Healthy")
	d.skip(11 * time.Minute)
	d.wantHealth("Noncompliant DrillOverdue")
	d.answer = working
	d.move("manual", v1alpha1.ActionDrill, "north-2", "")
	d.play(3 * time.Second)
	d.wantHealth("Healthy")
}

func TestAScheduledDrillWaitsForAMove(t *testing.T) {
	d := newScheduledDay(t)
	waitingStates()["Switchover BeforeRun ask"](d)
	if d.skip(time.Hour); len(d.s.Runs) != 1 {
		d.failf("a drill has started beside a move")
	}
	d.word("one", v1alpha1.StepAbort, v1alpha1.DecisionReject)
	d.play(3 * time.Second)
	if run := d.run(); run.Spec.Action != v1alpha1.ActionDrill || run.Status.Phase != v1alpha1.RunCompleted {
		d.failf("the drill has not followed the move")
	}
}

func TestFewScheduledDrillsRunAtOnce(t *testing.T) {
	d := newScheduledDay(t)
	for i := range 9 {
		d.add(fmt.Sprint("app", i)).Spec.Drills = d.app().Spec.Drills
	}
	d.play(time.Second)
	working := d.answer
	d.answer = func(Command) (Result, bool) { return Result{}, false }
	if d.skip(time.Hour); len(d.s.Runs) != maxConcurrentDrills {
		d.failf("%d drills run at once", len(d.s.Runs))
	}
	d.answer = working
	if d.play(10 * time.Second); len(d.s.Runs) != 10 {
		d.failf("%d of 10 applications were drilled", len(d.s.Runs))
	}
}

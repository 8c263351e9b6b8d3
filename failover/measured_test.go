package failover

import (
	"testing"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// wantRTO checks the run's RTO, and that its parts, its evidence and the application agree with it.
func (d *day) wantRTO(run string, least, most time.Duration) {
	d.t.Helper()
	d.wantRun(run, v1alpha1.RunCompleted, "", "")
	m := d.s.FindRun(run).Status.Measured
	rto := snapshot.ParseSeconds(m.RTOSeconds)
	if rto < least || rto > most {
		d.t.Errorf("the RTO is %v, want %v to %v", rto, least, most)
	}
	if sum := snapshot.SumSeconds(m.DetectSeconds, m.FenceSeconds, m.PromoteSeconds, m.RouteSeconds); (sum - rto).Abs() > 2*time.Millisecond {
		d.t.Errorf("the parts add up to %v: %+v", sum, m)
	}
	if shown := d.app().Status.LastRun.RTOSeconds; shown != m.RTOSeconds || m.PauseSeconds != "" && m.PauseSeconds != m.RTOSeconds {
		d.t.Errorf("the application shows %s s, and the run has %+v", shown, m)
	}
	for _, n := range d.notes {
		if n.Mark == MarkRouted && snapshot.FormatSeconds(n.SinceHeard) != m.RTOSeconds {
			d.t.Errorf("the evidence has %v, and the run %s s", n.SinceHeard, m.RTOSeconds)
		}
	}
}

func TestTheRTOOfASwitchoverIsItsWritePause(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: "AfterClose", TimeoutSeconds: 60})
	d.move("one", v1alpha1.ActionSwitchover, "north-2", "city")
	d.play(3 * time.Second)
	d.s.Results[d.calls[0].ID] = Result{Outcome: Done}
	d.play(5 * time.Second)
	d.wantRTO("one", 2500*time.Millisecond, 5*time.Second)
}

func TestTheWritePauseBeginsWhenTheSourceBeginsToShutDown(t *testing.T) {
	pause := func(served time.Duration) time.Duration {
		w := newWorld(t).steady()
		w.plan("north-2", 0)
		w.answer = unanswered(VerbClose)
		w.at(v1alpha1.DatasetClosing, 1)
		for decided := w.s.Now; w.s.Now.Sub(decided) < 4*time.Second; {
			w.beats(1)
		}
		for _, c := range w.sent {
			if result, _ := inOrder(c); c.Verb == VerbClose {
				result.Served = served
				w.s.Results[c.ID] = result
			}
		}
		w.answer = inOrder
		w.beats(20)
		if st := w.planned().Status; st.Phase != v1alpha1.RunCompleted || st.Measured.PauseSeconds != st.Measured.RTOSeconds {
			t.Fatalf("the run is %s (%s), and has measured %+v", st.Phase, st.Message, st.Measured)
		}
		return snapshot.ParseSeconds(w.planned().Status.Measured.PauseSeconds)
	}
	whole := pause(0)
	if got := pause(3 * time.Second); got != whole-3*time.Second {
		t.Errorf("the pause is %v, want %v less the 3 s of the checkpoint", got, whole)
	}
	if got := pause(time.Hour); got <= 0 || got > whole-4*time.Second {
		t.Errorf("the pause is %v after an impossible report, want the part of %v that followed the report", got, whole)
	}
}

func TestTheRTOIncludesTheOutageBeforeTheRequest(t *testing.T) {
	d := newDay(t)
	d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverManual
	primary := Copy{Dataset: ledger, Cluster: "north-1"}
	stopped := d.s.Observed[primary]
	stopped.State = v1alpha1.StateStopped
	for range 900 { // the cluster is well, and only the database is down
		d.s.Observed[primary] = stopped
		d.turn()
		d.pass(100 * time.Millisecond)
	}
	d.s.Observed[primary] = stopped
	d.move("one", v1alpha1.ActionFailover, "north-2", "")
	d.word("one", "", v1alpha1.DecisionApprove)
	d.play(5 * time.Second)
	d.wantRTO("one", 89*time.Second, 95*time.Second)
}

func TestAHookAfterTheRoutesDoesNotAddToTheRTO(t *testing.T) {
	d := newDay(t)
	d.runbook(v1alpha1.PlanAutomatic, v1alpha1.PlanHook{Name: "hangs", At: "AfterRoute", TimeoutSeconds: 60})
	d.blackout("north-1")
	d.play(30 * time.Second)
	d.s.Results[d.calls[0].ID] = Result{Outcome: Done}
	d.play(2 * time.Second)
	d.wantRTO(d.run().Name, 5*time.Second, 8*time.Second)
}

func TestADrillEstimatesTheRTOAndMeasuresNone(t *testing.T) {
	d := newDay(t)
	d.answer = func(Command) (Result, bool) {
		return Result{Outcome: Done, Elapsed: time.Minute, Promotion: 1500 * time.Millisecond}, true
	}
	d.move("one", v1alpha1.ActionDrill, "north-2", "")
	d.play(3 * time.Second)
	want := snapshot.FormatSeconds(d.s.Config.Transit() + 1500*time.Millisecond)
	if m := d.s.FindRun("one").Status.Measured; m == nil || m.RTO() != "" || m.EstimatedRTOSeconds != want ||
		d.app().Status.LastDrill.EstimatedRTOSeconds != want {
		d.failf("the drill has measured %+v, want an estimate of %s s", m, want)
	}
}

func TestTheRTOIncludesAnEarlierMoveThatNeverServedTheClients(t *testing.T) {
	for name, start := range map[string]func(*day){
		"a failover whose hook delays the routes": func(d *day) {
			d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: "BeforeRoute", TimeoutSeconds: 600})
			d.move("one", v1alpha1.ActionFailover, "north-2", "city")
			d.play(8 * time.Second)
		},
		"a switchover whose target has not opened yet": func(d *day) {
			d.runbook(v1alpha1.PlanOrdered, v1alpha1.PlanHook{Name: "hangs", At: "AfterClose", TimeoutSeconds: 60})
			d.move("one", v1alpha1.ActionSwitchover, "north-2", "city")
			d.play(8 * time.Second)
			d.s.Results[d.calls[0].ID] = Result{Outcome: Done}
			d.until("one", v1alpha1.RunRouting)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDay(t)
			start(d)
			d.blackout("north-2")
			second := d.s.Runs[len(d.s.Runs)-1].Name
			d.word(second, "", v1alpha1.DecisionApprove) // After the switchover, no standby is synchronous yet.
			d.play(5 * time.Second)
			d.wantRun("one", v1alpha1.RunAborted, ReasonTargetLost, "")
			d.wantRTO(second, 13*time.Second, 19*time.Second)
		})
	}
}

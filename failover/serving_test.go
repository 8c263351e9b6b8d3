package failover

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// probed is a day whose application has a probe that verifies it, and an RTO of 20 s.
type probed struct {
	*day
	times ProbeTimes
	// broken lists the clusters in which the application does not serve.
	broken []string
}

func newProbed(t *testing.T, policy v1alpha1.NotServingPolicy) *probed {
	p := &probed{day: newDay(t)}
	spec := &p.app().Spec
	spec.Probe = &v1alpha1.ApplicationProbe{Service: "ledger", Protocol: v1alpha1.ProtocolHTTP, Verifies: v1alpha1.VerifiesApplication, RecoveryTimeoutSeconds: 30}
	spec.Objectives.RTOSeconds, spec.Failover.WhenNotServing = 20, policy
	p.play(time.Second)
	return p
}

// play probes the primary's cluster before each turn.
func (p *probed) play(length time.Duration) {
	for range length / (100 * time.Millisecond) {
		result, now := ProbeResult{Failures: []string{"HTTP status 503"}}, p.s.Now
		switch serves := p.db().Status.Phase == v1alpha1.DatasetSteady && !slices.Contains(p.broken, p.db().Status.Primary); {
		case serves && p.times.Failing():
			p.times.Outage.End = now
			fallthrough
		case serves && !p.times.Passing():
			p.times.PassingSince = now
			fallthrough
		case serves:
			result, p.times.PassedAt = ProbeResult{Succeeded: 1}, now
		case p.times.Passing():
			p.times.PassingSince, p.times.Outage = time.Time{}, ProbeOutage{Start: p.times.PassedAt, AfterPass: true}
		case !p.times.Failing():
			p.times.Outage = ProbeOutage{Start: now}
		}
		result.ProbeTimes = p.times
		p.report(result)
		p.day.play(100 * time.Millisecond)
	}
}

func (p *probed) report(result ProbeResult) {
	p.s.Probes = map[types.NamespacedName]ProbeResult{snapshot.Key(p.app()): result}
}

func (d *day) wantServing(run string, want v1alpha1.ServingResult, reason string) {
	d.t.Helper()
	if d.wantRun(run, v1alpha1.RunCompleted, reason, ""); d.s.FindRun(run).Status.Serving != want {
		d.failf("run %s has the result %q, want %q", run, d.s.FindRun(run).Status.Serving, want)
	}
}

// wantOutages compares the recorded outages with lengths in seconds, allowing one second of difference.
func (d *day) wantOutages(seconds ...time.Duration) {
	d.t.Helper()
	if all := d.app().Status.Outages; !slices.EqualFunc(all, seconds, func(o v1alpha1.Outage, want time.Duration) bool {
		return o.EndedAt != nil && (o.Duration(d.s.Now)-want*time.Second).Abs() <= time.Second
	}) {
		d.failf("the outages are %v, want %d s", all, seconds)
	}
}

func TestARunMeasuresUntilTheProbePasses(t *testing.T) {
	p := newProbed(t, v1alpha1.NotServingReturn)
	p.broken = []string{"north-2"}
	p.move("one", v1alpha1.ActionSwitchover, "north-2", "")
	p.play(25 * time.Second)
	p.wantRun("one", v1alpha1.RunVerifying, snapshot.ReasonProbing, "")
	p.broken = nil
	p.play(time.Second)
	p.wantServing("one", v1alpha1.ResultServing, "")
	m := p.s.FindRun("one").Status.Measured
	served := snapshot.ParseSeconds(m.ApplicationRTOSeconds)
	if (served-25*time.Second).Abs() > 500*time.Millisecond || snapshot.ParseSeconds(m.RTO()) > 2*time.Second || len(p.s.Runs) != 1 {
		p.failf("the run has measured %+v", m)
	}
	if !slices.ContainsFunc(p.notes, func(n Note) bool {
		return n.Mark == MarkApplicationServing && (n.SinceHeard-served).Abs() < time.Millisecond
	}) {
		p.failf("the evidence lacks the application's time")
	}
	p.wantHealth("Noncompliant RTOMissed")
	p.wantOutages(25)
}

func TestARequestFromBeforeTheMoveProvesNothing(t *testing.T) {
	p := newProbed(t, "")
	p.move("one", v1alpha1.ActionSwitchover, "north-2", "")
	p.day.play(time.Minute) // The result stays that of the source.
	p.wantRun("one", v1alpha1.RunVerifying, snapshot.ReasonProbing, "")
}

func TestAnApplicationThatDoesNotServeIsReported(t *testing.T) {
	for name, start := range map[string]func(*probed){
		"without a policy": func(p *probed) {
			p.app().Spec.Failover.WhenNotServing = ""
			p.move("one", v1alpha1.ActionSwitchover, "north-2", "")
		},
		"after a failover":     func(p *probed) { p.move("one", v1alpha1.ActionFailover, "north-2", "") },
		"in a run of a center": func(p *probed) { p.evacuate("one", v1alpha1.ActionSwitchover, "") },
	} {
		t.Run(name, func(t *testing.T) {
			p := newProbed(t, v1alpha1.NotServingReturn)
			p.broken = []string{"north-2"}
			start(p)
			p.play(time.Minute)
			p.wantServing("one", v1alpha1.ResultNotServing, snapshot.ReasonNotServing)
			p.wantAt("ledger", "north-2")
			if !slices.ContainsFunc(p.notes, func(n Note) bool { return n.Run == "one" && n.Mark == MarkApplicationNotServing }) {
				p.failf("the evidence lacks the failure")
			}
			p.broken = nil
			p.play(time.Second)
			p.wantHealth("Noncompliant ApplicationNotServing")
		})
	}
}

func TestAMaintenanceWarnsOfAnApplicationThatDoesNotServe(t *testing.T) {
	p := newProbed(t, v1alpha1.NotServingReturn)
	p.broken = []string{"north-2"}
	p.startMaintenance("works", "north-1")
	p.play(time.Minute)
	p.wantAt("ledger", "north-2")
	if m := p.s.FindRun("works").Status.Maintenance; !slices.ContainsFunc(m.Warnings, func(w v1alpha1.MaintenanceFinding) bool {
		return w.Object == "Application pay/ledger"
	}) {
		p.failf("the maintenance has %+v", m)
	}
}

func TestAMaintenanceReportsWhetherItsLastMoveServes(t *testing.T) {
	for broken, want := range map[string][2]v1alpha1.ServingResult{"north-2": {v1alpha1.ResultNotServing, ""}, "north-1": {"", v1alpha1.ResultNotServing}} {
		p := newProbed(t, v1alpha1.NotServingReturn)
		p.broken = []string{broken}
		p.startMaintenance("works", "north-1")
		p.play(time.Minute)
		drained := p.s.FindRun("works").Status.Serving
		p.endMaintenance()
		p.play(10 * time.Minute)
		if status := p.s.FindRun("works").Status; status.Phase != v1alpha1.RunCompleted || want != [2]v1alpha1.ServingResult{drained, status.Serving} {
			p.failf("with a fault in %s, the maintenance had %q after the drain, and has %q in phase %s", broken, drained, status.Serving, status.Phase)
		}
	}
}

func TestAPlannedMoveReturnsOnce(t *testing.T) {
	for want, broken := range map[v1alpha1.ServingResult][]string{v1alpha1.ResultServing: {"north-2"}, v1alpha1.ResultNotServing: {"north-1", "north-2"}} {
		p := newProbed(t, v1alpha1.NotServingReturn)
		p.broken = broken
		p.move("one", v1alpha1.ActionSwitchover, "north-2", "")
		p.play(2 * time.Minute)
		p.wantAt("ledger", "north-1")
		if back := p.run(); len(p.s.Runs) != 2 || back.Name != p.s.FindRun("one").Status.ReturnRun || back.Spec.ReturnOf != "one" || back.Status.Serving != want {
			p.failf("want one return with the result %s", want)
		}
		if to, _ := automatic.RolloutTarget(&p.s, p.det, p.app(), "north-1"); to != "" {
			p.failf("the hub would repeat the switchover to %s", to)
		}
		p.remove(p.run().Name)
		if p.play(time.Second); len(p.s.Runs) != 1 {
			p.failf("the return was created again")
		}
	}
}

func TestAReturnIsCancelledIfTheApplicationRecoversFirst(t *testing.T) {
	p := newProbed(t, v1alpha1.NotServingReturn)
	p.broken = []string{"north-2"}
	p.move("one", v1alpha1.ActionSwitchover, "north-2", "")
	p.play(10 * time.Second)
	p.app().Spec.Failover.WithinRegion = v1alpha1.FailoverApproval
	p.play(30 * time.Second)
	p.wantRun("one.return", v1alpha1.RunAwaitingApproval, ReasonApproval, "")
	p.broken = nil
	p.play(time.Second)
	p.wantRun("one.return", v1alpha1.RunAborted, snapshot.ReasonServesAgain, "")
	p.wantAt("ledger", "north-2")
}

func TestWithoutAProbeThatVerifiesItTheApplicationIsNotMeasured(t *testing.T) {
	p := newProbed(t, v1alpha1.NotServingReturn)
	p.report(ProbeResult{Skipped: "not allowed"})
	p.move("skipped", v1alpha1.ActionSwitchover, "north-2", "")
	p.day.play(5 * time.Second)
	p.wantServing("skipped", v1alpha1.ResultNotMeasured, "")

	p.app().Spec.Probe.Verifies, p.broken = "", []string{"north-1"}
	p.move("endpoint", v1alpha1.ActionSwitchover, "north-1", "")
	p.play(5 * time.Second)
	p.wantServing("endpoint", "", "")
	p.wantOutages()
}

func TestAnOutageWithoutARunIsRecorded(t *testing.T) {
	p := newProbed(t, "")
	for _, seconds := range []time.Duration{5, 25} {
		p.wantHealth("Healthy")
		p.broken = []string{"north-1"}
		p.play(seconds * time.Second)
		p.broken = nil
		p.play(2 * time.Second)
	}
	p.wantOutages(5, 25)
	p.wantHealth("Noncompliant OutageTooLong")

	p.times.Outage = ProbeOutage{Start: p.s.Now.Add(-time.Second), End: p.s.Now, AfterPass: true} // The status was not written meanwhile.
	p.play(time.Second)
	p.wantOutages(5, 25, 1)
}

func TestAMoveThatTheProbeHasMissedIsRecordedOnce(t *testing.T) {
	p := newProbed(t, "")
	p.move("one", v1alpha1.ActionSwitchover, "north-2", "")
	for range 100 { // Every request passes, as it does if it only waits for the new primary.
		p.times.PassedAt = p.s.Now
		p.report(ProbeResult{Succeeded: 1, ProbeTimes: p.times})
		p.day.play(100 * time.Millisecond)
	}
	p.wantServing("one", v1alpha1.ResultServing, "")
	want := snapshot.ParseSeconds(p.s.FindRun("one").Status.Measured.ApplicationRTO())
	if all := p.app().Status.Outages; want == 0 || len(all) != 1 || all[0].Duration(p.s.Now) != want {
		p.failf("the outages are %v, want one of %v", all, want)
	}
}

func TestAnOutageOutlastsALeader(t *testing.T) {
	p := newProbed(t, "")
	p.broken = []string{"north-1"}
	for range 2 { // One leader is lost at the start of the outage, and another during it.
		p.times = ProbeTimes{}
		p.play(5 * time.Second)
	}
	p.broken, p.times = nil, ProbeTimes{}
	p.play(time.Second)
	p.wantOutages(10)
}

func TestAFailoverDatesAnOutageWhoseStartNoLeaderHasSeen(t *testing.T) {
	p := newProbed(t, "")
	p.dark, p.broken, p.times = []string{"north-1"}, []string{"north-1"}, ProbeTimes{}
	p.s.Probes = nil
	p.day.play(2 * time.Second) // The new leader has no result yet.
	p.play(10 * time.Second)
	p.wantAt("ledger", "north-2")
	start := p.run().Status.Timeline.OutageStartedAt
	if all := p.app().Status.Outages; len(all) != 1 || all[0].StartedAt.After(start.Time) || all[0].EndedAt == nil {
		p.failf("the outages are %v, and the run's began at %v", all, start)
	}
}

func TestAProbeThatHasNeverPassedShowsNoOutage(t *testing.T) {
	p := newProbed(t, "")
	p.app().Generation++
	p.broken, p.times = []string{"north-1"}, ProbeTimes{}
	p.play(30 * time.Second)
	p.broken = nil
	p.play(time.Second)
	p.wantOutages()
}

func TestWithoutAProbeADatasetsOutageCountsUnlessARunHasMeasuredIt(t *testing.T) {
	d := newDay(t)
	d.app().Spec.Failover.WithinRegion, d.app().Spec.Failover.AcrossRegions = v1alpha1.FailoverManual, v1alpha1.FailoverManual
	crash := func() {
		for lasted := time.Second; lasted <= 20*time.Second; lasted += time.Second {
			d.fails(v1alpha1.FaultCrashLoop, lasted)
			d.turn()
			d.pass(time.Second)
		}
	}
	crash()
	d.play(2 * time.Second)
	d.wantOutages(20)
	crash()
	if len(d.app().Status.Outages) != 2 {
		d.failf("the second outage has not begun: %v", d.app().Status.Outages)
	}
	d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverAutomatic
	for range 30 {
		d.turn()
		d.pass(100 * time.Millisecond)
	}
	d.play(5 * time.Second)
	d.wantAt("ledger", "north-2")
	d.wantOutages(20)
}

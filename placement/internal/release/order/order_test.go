package order

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// reach runs until the first order has a phase, a reason or a current step.
func (w *world) reach(t *testing.T, state string) {
	t.Helper()
	reached := func() bool {
		s := w.status()
		return slices.Contains([]string{string(s.Phase), s.Reason, s.CurrentStep}, state)
	}
	if !w.runUntil(reached) || len(w.violations) > 0 {
		t.Fatalf("the order did not reach %s. It is %s (%s), with the violations %v", state, w.status().Phase, w.status().Message, w.violations)
	}
}

func (w *world) sendToken() {
	w.orders[0].control(func(c *v1alpha1.ReleaseControl) { c.ResumeToken = w.status().ResumeToken })
	w.step()
}

// assignments formats a Placement's phase and revisions. A plus sign marks a candidate.
func (w *world) assignments(app string) string {
	s := w.placementOf(app).latest().Status.Release
	text := string(s.Phase)
	for _, c := range s.Clusters {
		if text += fmt.Sprint(" ", c.Revision); c.Candidate != nil {
			text += "+"
		}
	}
	return text
}

func expect(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestPlans(t *testing.T) {
	for stages, want := range map[string]string{
		"":                            "[remaining/north/ledger/100 remaining/north/web/100 remaining/south/ledger/100 remaining/south/web/100]",
		"{name: a, oneAtATime: Cell}": "[a/web/100 a/c1/ledger/100]",
		"{name: a, cells: [c1], oneAtATime: Cluster, clusters: {names: [s1, n1]}}, {name: b}":                 "[a/s1/ledger/100 a/n1/ledger/100 b/ledger/100 b/web/100]",
		"{name: a, applications: [web], groupPercents: [50]}, {name: b, canary: {}}, {name: c, approval: {}}": "[a/web/50 b/ledger/canary c c/ledger/100 c/web/100]",
		"{name: a, clusters: {names: [typo]}}":                                                                "[] ReleaseRefused stage a selects no cluster",
		"{name: a, applications: [web], canary: {}}":                                                          "[] ReleaseRefused stage a has a canary, but",
		"{name: a, canary: {header: {name: x-beta, value: 'y'}}}":                                             "[] ReleaseRefused the canary of stage a needs a gateway",
	} {
		w := newWorld("{applications: [{name: ledger, revision: 2}, {name: web, revision: 2}], stages: [" + stages + "]}")
		w.distort = func(_ *v1alpha1.ReleaseOrder, in *Input) {
			in.Applications[0].Cell = "c1"
			for i := range w.clusters {
				in.Applications[0].Clusters[i].HasGateway, in.Applications[1].Clusters[i].ChangesPods = false, false
			}
		}
		w.runUntil(w.settled)
		if got := fmt.Sprintln(w.stepsThatWere(v1alpha1.ReleaseProgressing), w.status().Reason, w.status().Message); !strings.HasPrefix(got, want) {
			t.Errorf("stages %s: got %s, want %s", stages, got, want)
		}
	}
}

func TestAFailureDuringAPauseRemovesCanariesFirstAndThenRollsBackInReverse(t *testing.T) {
	w := newWorld(referenceOrder)
	w.reach(t, "centers/south/web/100")
	w.setState(v1alpha1.ControlPaused)
	w.frozenUntil, w.checkFailsUntil, w.cluster("n1").lostUntil = forever, forever, forever
	w.reach(t, "RollingBack")
	w.step()
	expect(t, w.assignments("ledger")+", "+w.assignments("web"), "Progressing 1 1 2, Progressing 1 1 1")
	expect(t, w.finish(), "")
	expect(t, w.status().Reason, "AnalysisFailed")
	expect(t, w.stepsThatWere(v1alpha1.ReleaseRolledBack),
		"[centers/south/web/100 centers/south/web/50 beta/web/canary beta/ledger/canary centers/south/ledger/100 centers/south/ledger/50]")
}

func TestUnhealthyPodsFailTheReleaseAndItsRollback(t *testing.T) {
	w := newWorld(referenceOrder)
	w.unhealthy = 2
	w.reach(t, "ReleaseUnhealthy")
	w.unhealthy = 1
	w.reach(t, "RollbackIncomplete")
	w.step()
	expect(t, w.assignments("ledger"), "Failed 1 1 1")
}

func TestAnApprovalIsBoundToItsOrderStageAndDigest(t *testing.T) {
	w := newWorld(referenceOrder)
	w.reach(t, "ApprovalRequired")
	o := w.orders[0].latest()
	w.unattended, w.approve(o).Approver, w.approve(o).Digest, w.approve(o).RunUID, w.approve(o).Step = true, "rita", "other", "other", "beta"
	w.step()
	expect(t, w.status().Reason, "ApprovalRequired")
	w.approve(o).Decision = v1alpha1.DecisionReject
	w.reach(t, "Aborted")
	expect(t, w.status().Reason, "ApprovalRejected")
	expectRejectedBy(t, w, "ann")
}

// expectRejectedBy checks what the Placements know at the moment when the order finishes and can be deleted.
func expectRejectedBy(t *testing.T, w *world, user string) {
	t.Helper()
	for _, app := range w.orders[0].latest().Spec.Applications {
		if s := w.placementOf(app.Name).latest().Status.Release; app.Revision == s.StableRevision {
			expect(t, s.Revision(app.Revision).RejectedBy, "")
		} else {
			expect(t, s.Revision(app.Revision).RejectedBy, user)
		}
	}
}

func TestOnlyAnApproversRejectionMarksTheRevisions(t *testing.T) {
	for user, want := range map[string]string{"ann": "ann", "rita": ""} {
		w := newWorld("{requester: rita, applications: [{name: ledger, revision: 2}, {name: web, revision: 1}], stages: [{name: all, approval: {}}]}")
		w.unattended = true
		w.reach(t, "ApprovalRequired")
		rejection := w.approve(w.orders[0].latest())
		rejection.Approver, rejection.Decision = user, v1alpha1.DecisionReject
		w.step()
		w.setState(v1alpha1.ControlAborted)
		w.reach(t, "Aborted")
		expect(t, w.status().Reason, "ApprovalRejected")
		expectRejectedBy(t, w, want)
	}
}

func TestAResumeTokenEndsOnePauseAndAWaivedCheckCanStillFail(t *testing.T) {
	w := newWorld(referenceOrder)
	w.unattended, w.noDataUntil = true, forever
	for _, step := range []string{"beta/ledger/canary", "beta/web/canary"} {
		w.reach(t, "AnalysisNoData")
		w.orders[0].control(func(c *v1alpha1.ReleaseControl) { c.Comment = step })
		w.step()
		expect(t, w.status().Reason+" "+w.status().CurrentStep, "AnalysisNoData "+step)
		w.sendToken()
	}
	w.reach(t, "PausedAfterStage")
	w.checkFailsUntil = forever
	w.reach(t, "RollingBack")
}

func TestAfterAPointOfNoReturnOnlyAnotherOrderMovesThePlacement(t *testing.T) {
	w := newWorld(irreversibleOrder)
	w.reach(t, "centers/south/ledger/50")
	w.checkFailsUntil = forever
	w.reach(t, "AnalysisFailed")
	expect(t, w.status().Phase, "Paused")
	w.setState(v1alpha1.ControlAborted)
	for _, spec := range []string{"applications: [{name: ledger, revision: 1}]", "{applications: [{name: ledger, revision: 3}], stages: [{name: a, cells: [typo]}]}"} {
		w.create(spec)
		w.runUntil(w.settled)
	}
	w.join("e1", "east")
	w.step()
	expect(t, w.assignments("ledger"), "Halted 1+ 1 1+ 2")
	w.frozenUntil = forever
	w.create("{applications: [{name: ledger, revision: 1}], override: BreakGlass}")
	w.runUntil(w.settled)
	expect(t, w.assignments("ledger"), "Succeeded 1 1 1 1")
	expect(t, w.placementOf("ledger").latest().Status.Release.MinRevision, "1")
}

func TestSkippingAnOutageNeverSkipsOrRepeatsAMigration(t *testing.T) {
	w := newWorld(referenceOrder)
	const migration = "centers/ledger/migration/schema"
	w.reach(t, migration)
	w.killLeader()
	w.cluster("n1").lostUntil, w.cluster("n2").lostUntil = forever, forever
	w.orders[0].control(func(c *v1alpha1.ReleaseControl) { c.WhenUnavailable = v1alpha1.UnavailableSkip })
	w.reach(t, "ClusterUnavailable")
	expect(t, stepNamed(w.orders[0].latest(), migration).Clusters, "[n1]")
	w.sendToken()
	expect(t, w.finish(), "")
	expect(t, stepNamed(w.orders[0].latest(), migration).Clusters, "[s1]")
	expect(t, len(w.stepsThatWere(v1alpha1.ReleaseSkipped)), "4")
}

func TestDeletions(t *testing.T) {
	w := newWorld(referenceOrder)
	w.reach(t, "PausedAfterStage")
	w.distort = func(_ *v1alpha1.ReleaseOrder, in *Input) { in.Applications[0] = Application{} }
	w.reach(t, "Failed")
	w.step()
	expect(t, w.assignments("web"), "Failed 1 1 1")

	w = newWorld(referenceOrder)
	w.reach(t, "PausedAfterStage")
	w.orders = nil
	w.step()
	expect(t, w.assignments("web"), "Halted 1+ 1 1")
}

func TestChecksCompareWithTheNearestStablePods(t *testing.T) {
	w := newWorld(referenceOrder)
	w.reach(t, "centers/south/web/50")
	var got []releaseorder.Pods
	for _, task := range Tasks(w.orders[0].latest(), []Application{w.observe(w.placements[0].latest()), {}}) {
		got = append(got, task.Updated, task.Stable)
	}
	expect(t, got, "[{n1 [v2]} {n1 [v1]} {s1 [v2]} {n1 [v1]}]")
}

func TestABlockedMigrationPausesTheOrderUntilItsJobRuns(t *testing.T) {
	w := newWorld(referenceOrder)
	w.reach(t, "centers/ledger/migration/schema")
	deliver := func(result v1alpha1.MeasurementResult, message string) {
		w.orders[0].results = []Result{{migrationKey(currentStep(w.orders[0].latest())), v1alpha1.Measurement{Result: result, Message: message}}}
		w.step()
	}
	hasRun := func() bool {
		return Tasks(w.orders[0].latest(), []Application{w.observe(w.placements[0].latest()), {}})[0].HasRun
	}
	deliver(v1alpha1.MeasurementNoData, "a quota forbids the Job")
	expect(t, []any{w.status().Phase, w.status().Reason, w.status().ResumeToken == "", hasRun()}, "[Paused MigrationBlocked true false]")
	deliver(JobRunning, "")
	expect(t, []any{w.status().Phase, hasRun()}, "[Progressing true]")
	deliver(v1alpha1.MeasurementFailed, "the Job was deleted")
	w.sendToken()
	expect(t, []any{w.status().Phase, hasRun()}, "[Progressing false]")
}

func TestAMigrationGetsAClusterThatTheRequesterMayUse(t *testing.T) {
	w := newWorld(referenceOrder)
	w.orders[0].latest().Annotations = map[string]string{releaseorder.AnnotationUsableClusters: `{"pay":["s1"]}`}
	w.reach(t, "centers/ledger/migration/schema")
	expect(t, currentStep(w.orders[0].latest()).Clusters, "[s1]")
}

func TestOnlyFrequentUnhealthyPeriodsFailAPausedOrder(t *testing.T) {
	for period, want := range map[int]string{30: "ReleaseUnhealthy", 60: "PausedAfterStage"} {
		w := newWorld(referenceOrder)
		w.unattended = true
		w.reach(t, "PausedAfterStage")
		for tick := range 4 * period {
			if w.unhealthy = 0; tick%period < 15 {
				w.unhealthy = 2
			}
			w.step()
		}
		expect(t, w.status().Reason, want)
	}
}

func TestTheMigrationOfACellWaitsUntilItsKeySpaceNamesTheStep(t *testing.T) {
	w, k := newWorld("applications: [{name: ledger, revision: 2, migrations: [{name: schema}]}]"), &v1alpha1.KeySpace{}
	w.distort = func(_ *v1alpha1.ReleaseOrder, in *Input) { in.Applications[0].KeySpace = k }
	const step = "remaining/ledger/migration/schema"
	w.reach(t, step)
	uid := w.orders[0].latest().UID
	for _, reservation := range []*v1alpha1.KeySpaceMigration{
		nil, {OrderUID: "other", Step: step}, {OrderUID: uid, Step: "earlier"}, {OrderUID: uid, Step: step, Message: "moving"},
	} {
		k.Status.Migration = reservation
		w.step()
		expect(t, w.status().Steps[0].Attempt, "0")
	}
	k.Status.Migration.Message = ""
	w.reach(t, "Succeeded")
}

func TestAJoiningClusterGetsNoRevisionThatWaitsForApproval(t *testing.T) {
	w := newWorld(irreversibleOrder)
	w.reach(t, "centers/south/ledger/50")
	w.setState(v1alpha1.ControlAborted)
	w.runUntil(w.settled)
	w.unattended = true
	w.create("{applications: [{name: ledger, revision: 3}], stages: [{name: all, approval: {}}]}")
	w.runUntil(func() bool { return w.orders[1].latest().Status.Reason == v1alpha1.ReasonApprovalRequired })
	w.join("e1", "east")
	for range 3 {
		w.step()
		expect(t, fmt.Sprint(w.placementOf("ledger").latest().Status.Release.AssignedTo("e1")), "2")
	}
}

func TestANewApprovalRequirementStopsOnlyOrdersThatChangedNothing(t *testing.T) {
	for reached, want := range map[string]string{"ApprovalRequired": "Failed", "all/ledger/100": "Succeeded"} {
		w := newWorld("{applications: [{name: ledger, revision: 2}], stages: [{name: all, approval: {required: 1}}]}")
		w.reach(t, reached)
		w.distort = func(_ *v1alpha1.ReleaseOrder, in *Input) { in.Applications[0].RequiredApprovals = 2 }
		w.reach(t, want)
	}
}

func TestAnUnmeasuredCanaryIsRolledBackOnlyIfItGetsOrdinaryRequests(t *testing.T) {
	for canary, want := range map[string]string{
		"{}": "Failed", "{trafficPercent: 10}": "Failed", "{trafficPercent: 0}": "Paused", "{header: {name: x-beta, value: 'y'}}": "Paused",
	} {
		w := newWorld("{applications: [{name: web, revision: 2}], stages: [{name: beta, canary: " + canary + "}], checks: [{name: http, http: {port: 80}}]}")
		w.unattended, w.noDataUntil = true, forever
		w.reach(t, "AnalysisNoData")
		if w.runUntil(w.settled); w.tick < defaultNoDataSeconds {
			t.Errorf("the canary %s ended after %d seconds", canary, w.tick)
		}
		expect(t, string(w.status().Phase)+" "+w.status().Reason, want+" AnalysisNoData")
	}
}

func TestAnAbortWithdrawsAPointOfNoReturnOnlyIfItsJobNeverRan(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		want   string
	}{
		"the Job is blocked":  {func(*world) {}, "0"},
		"the Job has started": {func(w *world) { w.migrated = true }, "2"},
		"the cluster is lost": {func(w *world) { w.cluster("n1").lostUntil = forever }, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("{applications: [{name: web, revision: 2, migrations: [{name: drop, compatibility: PointOfNoReturn, job: {image: i}}]}]}")
			w.noDataUntil = forever
			w.runUntil(func() bool { return len(w.orders[0].results) > 0 })
			expect(t, w.placementOf("web").latest().Status.Release.MinRevision, "2")
			c.change(w)
			w.setState(v1alpha1.ControlAborted)
			w.reach(t, "Aborted")
			w.runUntil(w.settled)
			expect(t, w.placementOf("web").latest().Status.Release.MinRevision, c.want)
		})
	}
}

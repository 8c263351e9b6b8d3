package scenario

import (
	"net/http"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// S30: an approver rejects a failover because the power is coming back. The next loss of
// that center is answered without a person.
func TestS30ARejectionAnswersOneLoss(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	b := business(t, f)
	must(t)(f.Tripodctl(t.Context(), "hold", standby, "--until", "5m", "--reason", "maintenance"))
	f.awaitNotReady(t, "NoTargetReady", "tripodctl hold "+standby+" --clear")
	b.powerOff(t, primary)
	run := f.awaitRunIn(t, v1alpha1.RunAwaitingApproval)
	must(t)(f.Tripodctl(t.Context(), "approve", run, "--reject", "--comment", "the power is coming back"))
	f.endsFor(t, run, v1alpha1.RunAborted, "Rejected")
	must(t)(f.Tripodctl(t.Context(), "hold", standby, "--clear"))
	f.awaitNotReady(t, "NotActing", run, primary, "tripodctl failover "+application)
	noError(t, f.Throughout(t.Context(), leaseTTL, "the rejection stands", unmoved(f, before, primary)))

	noError(t, f.Repair(t.Context()))
	f.settled(t, primary, standby)
	noError(t, f.AwaitApplication(t.Context(), 2*time.Minute))
	b.survives(t, b.powerOff(t, primary), primary, standby)
}

// S31: a switchover that its first hook has stopped gives way to an ordered failover. That
// order waits for an approver, and gives way to the loss of the primary's center.
func TestS31AnOrderWaitsForAnApprover(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	stopped := f.stoppedSwitchover(t)
	asking := f.order(t, "failover", application, "--to", remoteCenter)
	f.endsFor(t, stopped, v1alpha1.RunAborted, "Replaced")
	f.comesTo(t, asking, v1alpha1.RunAwaitingApproval)
	b.survives(t, b.powerOff(t, primary), primary, standby)
	f.endsFor(t, asking, v1alpha1.RunAborted, "SourceLost")
}

// S31: a paused switchover gives way to the loss of the primary's center.
func TestS31AnOrderIsPaused(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	stopped := f.stoppedSwitchover(t)
	b.survives(t, b.powerOff(t, primary), primary, standby)
	f.endsFor(t, stopped, v1alpha1.RunAborted, "SourceLost")
}

func (f *Fleet) stoppedSwitchover(t *testing.T) string {
	t.Helper()
	window := f.openCallee(t).answer(http.StatusConflict)
	run := f.order(t, "switchover", application, "--plan", f.runbook(t, "Ordered", window.hook("BeforeRun", v1alpha1.HookPause)))
	f.awaitRunReason(t, run, v1alpha1.RunPaused, v1alpha1.ReasonHookFailed, "callee")
	return run
}

// S32: hooks after the promotion hold back neither protection nor the next failover. The
// last notice of one move fails. During the smoke test of the next move the standby joins
// the sync set, and takes over when the new primary's center is lost.
func TestS32HooksAfterThePromotion(t *testing.T) {
	const steady = `{name: steady, at: AfterPromote, timeoutSeconds: 20,
wait: {condition: 'datasets.exists(d, d.metadata.namespace == "pay" && d.status.phase == "Steady")'}}`
	f := fleet(t)
	first, second, _ := f.pair(t)
	b := business(t, f)
	inventory := f.openCallee(t).answer(http.StatusInternalServerError)
	run := f.order(t, "failover", application, "--to", second, "--plan", f.runbook(t, "Ordered", steady, inventory.hook("AfterRun", v1alpha1.HookPause)))
	f.endsFor(t, run, v1alpha1.RunCompleted, "HookFailed")
	f.settled(t, first, second)
	noError(t, f.AwaitApplication(t.Context(), time.Minute))
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))

	smoke := f.openCallee(t)
	run = f.order(t, "failover", application, "--to", first, "--plan", f.runbook(t, "Ordered", smoke.hook("AfterPromote", v1alpha1.HookPause)))
	smoke.awaitCalls(t, f, 1)
	f.settled(t, first, second)
	if b.awaitedStandbys(t, first) == "" {
		t.Errorf("%s is in the sync set, and commits in %s wait for no standby", second, first)
	}
	f.cannotBeDeleted(t, run)
	_, err := f.atHub(t, "-n", "pay", "delete", "application", "ledger", "--dry-run=server")
	saysError(t, err, "run "+run+" is in progress")
	loss, err := f.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: first})
	noError(t, err)
	f.endsFor(t, run, v1alpha1.RunAborted, "TargetLost")
	b.survives(t, loss, first, second)
}

// awaitedStandbys is what the database of a center waits for at a commit.
func (b *Business) awaitedStandbys(t *testing.T, center string) (names string) {
	t.Helper()
	s, err := b.OpenSession(t.Context(), center)
	noError(t, err)
	defer s.Close()
	noError(t, s.conn.QueryRow(t.Context(), "SHOW synchronous_standby_names").Scan(&names))
	return names
}

// S33: the first notice of an automatic plan is slow. Meanwhile the plan is edited and the
// hub changes its leader. The loss has one run, and the notice one key.
func TestS33TheFirstHookOfAPlanIsSlow(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	noError(t, f.LeadFrom(t.Context(), standby))
	b := business(t, f)
	notice := f.openCallee(t)
	plan := f.runbook(t, "Automatic", notice.hook("BeforePlan", v1alpha1.HookPause))
	loss := b.powerOff(t, primary)
	notice.awaitCalls(t, f, 1)
	must(t)(f.atHub(t, "patch", "recoveryplan", plan, "--type", "json", "-p", `[{"op":"replace","path":"/spec/hooks/0/timeoutSeconds","value":900}]`))
	noError(t, f.LeadFrom(t.Context(), remoteCenter))
	notice.awaitCalls(t, f, 2)
	notice.answer(http.StatusOK)
	b.survives(t, loss, primary, standby)
	notice.askedFor(t, 1)
	f.comesTo(t, f.onlyRunOf(t, plan), v1alpha1.RunCompleted)
}

// S33: a hook of an automatic plan says no. The hook is asked once, and the ledger names
// the command that moves it all the same.
func TestS33AHookSaysNo(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	b := business(t, f)
	question := f.openCallee(t).answer(http.StatusConflict)
	plan := f.runbook(t, "Automatic", question.hook("BeforeRun", v1alpha1.HookAbort))
	loss := b.powerOff(t, primary)
	question.awaitCalls(t, f, 1)
	f.awaitNotReady(t, "tripodctl failover "+application)
	noError(t, f.Throughout(t.Context(), leaseTTL, "the hook's no stands", unmoved(f, before, primary)))
	f.order(t, "failover", application)
	b.survives(t, loss, primary, standby)
	question.askedFor(t, 1)
	f.comesTo(t, f.onlyRunOf(t, plan), v1alpha1.RunCompleted)
}

// S33: the first hook of an automatic plan needs the cluster that is lost. The ledger says
// so beforehand, and an ordered failover takes the place of the run that has stopped.
func TestS33AHookNeedsTheLostCluster(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	plan := f.runbook(t, "Automatic",
		`{name: stop-batch, at: BeforeRun, timeoutSeconds: 2, job: {in: Active, image: "tripod.dev/postgresql:15", command: [/bin/true]}}`)
	f.awaitNotReady(t, "PlanWouldStop")
	loss := b.powerOff(t, primary)
	stopped := f.awaitRunIn(t, v1alpha1.RunPaused)
	f.comesTo(t, stopped, v1alpha1.RunPaused, "tripodctl failover "+application)
	f.order(t, "failover", application)
	f.endsFor(t, stopped, v1alpha1.RunAborted, "Replaced")
	b.survives(t, loss, primary, standby)
	f.comesTo(t, f.onlyRunOf(t, plan), v1alpha1.RunCompleted)
}

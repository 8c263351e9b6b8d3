package scenario

import (
	"context"
	"net/http"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	monthly = "monthly"
	// scripted is a script's switchover: name, plan, from and to.
	scripted = `{apiVersion: tripod.dev/v1alpha1, kind: RecoveryRun, metadata: {name: %s},
spec: {action: Switchover, pauseLimitSeconds: 60, plan: %q, application: {namespace: pay, name: ledger}, from: {cluster: %s}, to: {cluster: %s}}}`
)

// S34: a script orders its runs under one name, and deletes each afterwards. The first run
// waits for a hook while people give other orders, and is aborted. The next two move the
// ledger there and back: no word and no answer of an earlier run counts for them.
func TestS34OrdersMeetAndNamesComeAgain(t *testing.T) {
	f := fleet(t)
	here, there, before := f.pair(t)
	b := business(t, f)
	window := f.openCallee(t)
	plan := f.runbook(t, "Ordered", window.hook("BeforeRun", v1alpha1.HookPause))
	must(t)(f.create(t, scripted, monthly, plan, here, there))
	window.awaitCalls(t, f, 1)

	if again := f.order(t, "switchover", application, "--to", there, "--plan", plan, "--pause-limit", "1m"); again != monthly {
		t.Errorf("the same order is run %s, want %s", again, monthly)
	}
	_, err := f.create(t, scripted, "opposite", "", there, here)
	saysError(t, err, "Conflict", "run "+monthly)
	_, err = f.Tripodctl(t.Context(), "switchover", application, "--to", remoteCenter)
	saysError(t, err, "exit status 2", "run "+monthly)
	_, err = f.Tripodctl(t.Context(), "failover", application, "--to", "nowhere")
	saysError(t, err, "has no replica", there)
	f.cannotBeDeleted(t, monthly)
	says(t, must(t)(f.Tripodctl(t.Context(), "run", "abort", monthly)), "Aborted")
	must(t)(f.atHub(t, "delete", "recoveryrun", monthly))

	window.answer(http.StatusOK)
	for _, way := range [][2]string{{here, there}, {there, here}} {
		f.settled(t, here, there)
		must(t)(f.create(t, scripted, monthly, plan, way[0], way[1]))
		f.comesTo(t, monthly, v1alpha1.RunCompleted)
		noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
		if verified, err := f.verifyEvidence(t.Context(), monthly); err != nil || !verified {
			t.Errorf("the evidence of the move to %s is verified: %t %v", way[1], verified, err)
		}
		must(t)(f.atHub(t, "delete", "recoveryrun", monthly))
	}
	window.askedFor(t, 3)
	if d := f.settled(t, here, there); d.Status.Primary != here || d.Status.Epoch != before.Status.Epoch+2 {
		t.Errorf("the primary is %s at epoch %d, want %s at %d", d.Status.Primary, d.Status.Epoch, here, before.Status.Epoch+2)
	}
	audit(t, b)
}

// S34: a drill has the name of a deleted one, which the agent has stopped.
func TestS34ADrillsNameComesAgain(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	for range 2 {
		run := must(t)(f.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: RecoveryRun, metadata: {name: weekly},
spec: {action: Drill, application: {namespace: pay, name: ledger}, from: {cluster: %s}, to: {cluster: %s}}}`, primary, standby))
		f.awaitDrill(t, standby)
		f.comesTo(t, run, v1alpha1.RunCompleted)
		must(t)(f.atHub(t, "delete", "recoveryrun", run))
	}
}

// circle is two applications of another team that depend on each other, with a dataset
// that has no pods.
const circle = `{apiVersion: v1, kind: Namespace, metadata: {name: s35}}
---
{apiVersion: tripod.dev/v1alpha1, kind: Dataset, metadata: {name: empty, namespace: s35},
spec: {driver: postgresql, protection: Asynchronous, members: [{cluster: %s}, {cluster: %s}]}}
---
{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: one, namespace: s35}, spec: {datasets: [empty], dependsOn: [{namespace: s35, name: two}]}}
---
{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: two, namespace: s35}, spec: {datasets: [empty], dependsOn: [{namespace: s35, name: one}]}}`

// S35: the evacuation of a center is ordered twice, its run is given an owner that does
// not exist, and another team's applications there depend on each other. One run moves the
// ledger, and the garbage collector takes that run only after its end.
func TestS35AnEvacuationBesideACircle(t *testing.T) {
	f := fleet(t)
	primary, standby, _ := f.pair(t)
	b := business(t, f)
	t.Cleanup(func() { drop(t, f, "hub", "namespace/s35") })
	must(t)(f.create(t, circle, primary, standby))
	must(t)(f.atHub(t, "-n", "s35", "wait", "dataset/empty", "--for", "jsonpath={.status.primary}="+primary))
	notice := f.openCallee(t)
	plan := f.runbook(t, "Ordered", notice.hook("BeforePlan", v1alpha1.HookPause))
	must(t)(f.atHub(t, "patch", "recoveryplan", plan, "--type", "merge", "-p",
		`{"spec":{"applications":{"names":[{"namespace":"pay","name":"ledger"},{"namespace":"s35","name":"one"},{"namespace":"s35","name":"two"}]}}}`))
	must(t)(f.atHub(t, "wait", "recoveryplan/"+plan, "--for", "jsonpath={.status.observedGeneration}=2"))
	for range 2 {
		f.order(t, "switchover", "--from-center", primary, "--plan", plan)
	}
	run := f.onlyRunOf(t, plan)
	notice.awaitCalls(t, f, 1)
	// The finalizer keeps the run readable after the collector has deleted it.
	must(t)(f.atHub(t, "patch", "recoveryrun", run, "--type", "merge", "-p",
		`{"metadata":{"finalizers":["example.test/read"],"ownerReferences":[{"apiVersion":"v1","kind":"Namespace","name":"gone","uid":"1"}]}}`))
	noError(t, f.Throughout(t.Context(), leaseTTL, "the collector leaves the run alone", func(ctx context.Context) (string, error) {
		r, err := f.recoveryRun(ctx, run)
		if err == nil && r.DeletionTimestamp != nil {
			return "the run is deleted in " + string(r.Status.Phase), nil
		}
		return "", err
	}))
	notice.answer(http.StatusOK)
	f.awaitPrimary(t, standby)
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	f.comesTo(t, run, v1alpha1.RunCompleted, "dependency cycle", "s35/one")
	t.Log(must(t)(f.Tripodctl(t.Context(), "run", run)))
	must(t)(f.atHub(t, "wait", "recoveryrun/"+run, "--for", "jsonpath={.metadata.deletionTimestamp}", "--timeout", "2m"))
	must(t)(f.atHub(t, "patch", "recoveryrun", run, "--type", "merge", "-p", `{"metadata":{"finalizers":null}}`))
	notice.askedFor(t, 1)
	f.settled(t, primary, standby)
	audit(t, b)
}

func (f *Fleet) cannotBeDeleted(t *testing.T, run string) {
	t.Helper()
	_, err := f.atHub(t, "delete", "recoveryrun", run)
	saysError(t, err, "Forbidden", "tripodctl run "+run)
}

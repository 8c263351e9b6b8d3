package scenario

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestS150CloudNativePGRollsBackAndFailsOverWhileConnected(t *testing.T) {
	f, ctx := protectCloudNativePG(t, 1), t.Context()
	f.awaitHealthy(cnpgAway)
	b, w := f.startLedger(), f.newWorkload(150)
	f.switchoverWaitsForLag(b)

	// A target that receives no WAL holds the run before the epoch changes. One that replays none holds it afterwards.
	for _, c := range []struct {
		stall                func() (resume func())
		waitsAt, rollsBackBy string
	}{{f.stopWALReceiver, "catch-up", "reopen"}, {f.pauseReplay, "promote", "promote-back"}} {
		w.start(cnpgHome)
		f.rollBackDemotion(c.stall, c.waitsAt, c.rollsBackBy)
		noError(t, b.AwaitTransfers(ctx, 50, time.Minute))
		w.verify(cnpgHome, cnpgAway)
	}

	// The fence is a clean shutdown, which sends all WAL to the replica, so the audit can be strict.
	w.start(cnpgHome)
	f.order(t, "failover", cnpgApplication, "--to", cnpgAway)
	f.finish(f.approveFailover(), v1alpha1.RunCompleted)
	f.requireStopped(cnpgHome)
	f.awaitDataset("the former primary is diverged", func(d *v1alpha1.Dataset) bool { return stateIs(d, cnpgHome, v1alpha1.StateDiverged) })
	f.awaitPrimary(cnpgAway)
	w.verify(cnpgAway)

	f.removeProtection(cnpgAway, cnpgHome+" is a former primary, and remains fenced")
	noError(t, b.AwaitTransfers(ctx, 50, time.Minute))
	f.auditLedger(b, cnpgHome)
	f.requireStopped(cnpgHome)
}

func (f *cnpgFleet) pauseReplay() (resume func()) {
	f.psql(cnpgAway, "SELECT pg_wal_replay_pause()")
	return func() { f.psql(cnpgAway, "SELECT pg_wal_replay_resume()") }
}

// stopWALReceiver freezes the replica's process. The primary reports it as streaming until wal_sender_timeout expires.
func (f *cnpgFleet) stopWALReceiver() (resume func()) {
	pid := f.psql(cnpgAway, "SELECT pid FROM pg_stat_wal_receiver")
	signal := func(name string) {
		f.in(cnpgAway, "exec", "orders-1", "-c", "postgres", "--", "sh", "-c", "kill -"+name+" "+pid)
	}
	signal("STOP")
	return func() { signal("CONT") }
}

// createLag writes 32 MiB of WAL while the replica is stalled, and waits until the Dataset reports that.
func (f *cnpgFleet) createLag(stall func() (resume func())) (catchUp func()) {
	resume := stall()
	f.psql(cnpgHome, "SELECT pg_logical_emit_message(true, 'lag', repeat('x', 1 << 20)) FROM generate_series(1, 32)")
	f.awaitDataset("the replica reports its lag", func(d *v1alpha1.Dataset) bool { return strings.Contains(memberOf(d, cnpgAway).Waits, "catching up") })
	return func() {
		resume()
		f.awaitReplay(cnpgHome, cnpgAway)
		f.awaitDataset("the replica has caught up", func(d *v1alpha1.Dataset) bool { return memberOf(d, cnpgAway).Waits == "" })
	}
}

func (f *cnpgFleet) switchoverWaitsForLag(b *Business) {
	catchUp := f.createLag(f.stopWALReceiver) // Only the primary's position reveals this lag.
	catchUp()
	started := f.psql(cnpgHome, cnpgStartTime)
	catchUp = f.createLag(f.pauseReplay)
	run := f.order(f.t, "switchover", cnpgApplication, "--to", cnpgAway, "--pause-limit", "1m")
	f.comesTo(f.t, run, v1alpha1.RunPreflight, "must catch up first")
	noError(f.t, b.AwaitTransfers(f.t.Context(), 50, time.Minute))
	if f.abortRun(run); f.psql(cnpgHome, cnpgStartTime) != started {
		f.t.Error("the waiting switchover stopped the primary")
	}
	catchUp()
}

// rollBackDemotion aborts a switchover that has demoted its source and is waiting for a stalled target.
func (f *cnpgFleet) rollBackDemotion(stall func() (resume func()), waitsAt, rollsBackBy string) {
	const timeline = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	before := f.psql(cnpgHome, timeline)
	resume := stall()
	run := f.order(f.t, "switchover", cnpgApplication, "--to", cnpgAway, "--pause-limit", "2m")
	f.awaitStep(run, waitsAt)
	f.abortRun(run)
	f.awaitStep(run, rollsBackBy)
	resume()
	if f.awaitStreaming(cnpgHome, cnpgAway); f.psql(cnpgHome, timeline) == before {
		f.t.Error("the source is on its old timeline, so the operator had not demoted it")
	}
}

func (f *cnpgFleet) awaitStep(name, step string) {
	f.eventually(name+" has reached step "+step, func(ctx context.Context) (string, error) {
		run, err := f.recoveryRun(ctx, name)
		if err != nil || slices.ContainsFunc(run.Status.Steps, func(s v1alpha1.RunStep) bool { return s.Name == step }) {
			return "", err
		}
		return "it is " + string(run.Status.Phase) + ": " + run.Status.Message, nil
	})
}

func (f *cnpgFleet) abortRun(run string) {
	must(f.t)(f.Tripodctl(f.t.Context(), "run", "abort", run, "--timeout", "2m"))
	f.finish(run, v1alpha1.RunAborted)
}

func (f *cnpgFleet) requireStopped(center string) {
	f.t.Helper()
	if f.workloadDB(center).PingContext(f.t.Context()) == nil {
		f.t.Fatalf("the former primary in %s accepts connections", center)
	}
}

// removeProtection requires that the command prints a note, changes no Cluster's spec, and keeps the primary running behind its Service.
func (f *cnpgFleet) removeProtection(primary, note string) {
	t := f.t
	ofBoth := func(path string) string {
		return f.in(cnpgHome, "get", cnpgObject, "-o", "jsonpath="+path) + f.in(cnpgAway, "get", cnpgObject, "-o", "jsonpath="+path)
	}
	specs, started := ofBoth("{.spec}"), f.psql(primary, cnpgStartTime)
	planned := must(t)(f.Tripodctl(t.Context(), "remove", "protection", cnpgApplication))
	done := must(t)(f.Tripodctl(t.Context(), "remove", "protection", cnpgApplication, "--yes", "--timeout", "1m"))
	if t.Log(done); !strings.HasPrefix(planned, done) || !strings.Contains(done, note) {
		t.Errorf("the output lacks %q, or differs from the plan:\n%s", note, planned)
	}
	if left := must(t)(f.atHub(t, "-n", "shop", "get", "datasets,applications", "-o", "name")); left != "" {
		t.Errorf("the hub still has %s", left)
	}
	f.eventually("Service orders-primary selects the primary", func(context.Context) (string, error) {
		if !strings.Contains(f.in(primary, "get", "endpointslices", "-l", "kubernetes.io/service-name=orders-primary", "-o", "jsonpath={..targetRef.kind}"), "Pod") {
			return "it selects no pod", nil
		}
		return "", nil
	})
	address := f.in(primary, "get", "service/orders-primary", "-o", "jsonpath={.spec.clusterIP}")
	answer := f.in(primary, "exec", "service/orders-rw", "-c", "postgres", "--", "psql", "-Atc", cnpgStartTime,
		"user=postgres connect_timeout=10 host="+address+" password="+f.passwords["postgres"])
	if answer != started || ofBoth("{.spec}") != specs {
		t.Error("the removal restarted the primary or changed the spec of a Cluster")
	}
	if annotations := ofBoth("{.metadata.annotations}"); strings.Contains(annotations, "tripod.dev/") {
		t.Errorf("the Clusters still have the annotations %s", annotations)
	}
}

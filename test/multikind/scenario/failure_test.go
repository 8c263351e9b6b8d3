package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

// withoutStandIn makes the ledger's writes wait for its standby until the test ends.
func (f *Fleet) withoutStandIn(t *testing.T) {
	t.Helper()
	patch := func(ctx context.Context, policy string) (string, error) {
		return f.Kubectl(ctx, nil, "--context", "hub", "-n", ledger.Namespace, "patch", "dset", "ledger-db", "--type",
			"merge", "-p", `{"spec":{"standIn":`+policy+`}}`)
	}
	must(t)(patch(t.Context(), `"Never"`))
	t.Cleanup(func() {
		noError(t, f.await(context.WithoutCancel(t.Context()), time.Minute, "stand-ins are allowed again", func(ctx context.Context) (string, error) {
			_, err := patch(ctx, "null")
			return "", err
		}))
	})
	noError(t, f.AwaitQuorum(t.Context()))
}

func (f *Fleet) injector(t *testing.T, what fault.Fault) func() (fault.Effect, error) {
	return func() (fault.Effect, error) { return f.Inject(t.Context(), what) }
}

// losesStandby fails the standby with a fault, and then undoes that with another.
func (b *Business) losesStandby(t *testing.T, faults func(primary, standby string) (inject, undo fault.Fault)) {
	f := b.fleet
	primary, standby, before := f.pair(t)
	inject, undo := faults(primary, standby)
	result, err := b.surviveFailure(t.Context(), standby, f.injector(t, inject))
	noError(t, err)
	if !slices.Equal(result.SyncSet, []string{primary, remoteCenter}) {
		t.Errorf("after %s the sync set is %v", inject, result.SyncSet)
	}
	f.inject(t, undo)
	noError(t, f.Repair(t.Context()))
	noError(t, f.awaitStandInGone(t.Context(), primary, standby))
	if wrong, err := unmoved(f, before)(t.Context()); err != nil || wrong != "" {
		t.Errorf("after %s: %s %v", inject, wrong, err)
	}
}

func standbysCenter(_, standby string) (inject, undo fault.Fault) {
	return fault.Fault{Kind: fault.PowerOff, Center: standby}, fault.Fault{Kind: fault.PowerOn, Center: standby}
}

func TestS88TheStandbysCenterIsLost(t *testing.T) {
	b := business(t, fleet(t))
	b.losesStandby(t, standbysCenter)
	audit(t, b)
}

func TestS88TheStandbysLinkOrDatabaseFails(t *testing.T) {
	b := business(t, fleet(t))
	b.losesStandby(t, func(primary, standby string) (inject, undo fault.Fault) {
		return fault.Fault{Kind: fault.Cut, Center: primary, Peer: standby}, fault.Fault{Kind: fault.Heal}
	})
	b.losesStandby(t, func(_, standby string) (inject, undo fault.Fault) {
		return fault.Fault{Kind: fault.Stop, Process: "postgres", Center: standby}, fault.Fault{Kind: fault.Cont, Process: "postgres", Center: standby}
	})
	audit(t, b)
}

func TestS88MariaDBLosesItsStandby(t *testing.T) {
	b := mariadbBusiness(t, mariadbFleet(t), false)
	b.losesStandby(t, standbysCenter)
	audit(t, b)
}

// primaryFails breaks the primary, and expects a failover for the reason and with the proof.
func (b *Business) primaryFails(t *testing.T, reason v1alpha1.FaultReason, proof v1alpha1.FenceProof,
	inject func(primary string) (fault.Effect, error)) (from, to string) {
	f := b.fleet
	primary, standby, _ := f.pair(t)
	_, err := b.surviveFailure(t.Context(), primary, func() (fault.Effect, error) { return inject(primary) })
	noError(t, err)
	result := Result{Lost: primary}
	noError(t, b.fleet.describeRun(t.Context(), &result))
	d, err := f.Dataset(t.Context())
	noError(t, err)
	t.Logf("%+v", result)
	if last := d.Status.LastFailure; d.Status.Primary != standby || last == nil || last.Reason != reason ||
		d.Status.FenceProof != proof || !result.EvidenceVerified {
		t.Errorf("%s is the primary after the failure %+v, fenced by %s; want %s, %s and %s", d.Status.Primary, last, d.Status.FenceProof, standby, reason, proof)
		t.Log(must(t)(f.atHub(t, "-n", d.Namespace, "get", "recoveryrun", result.Run, "-o", "jsonpath={.status.steps}")))
	}
	return primary, standby
}

func (b *Business) rejoins(t *testing.T, from, to string) {
	noError(t, b.fleet.awaitStandInGone(t.Context(), from, to))
	noError(t, b.fleet.forgetLastFailure(t.Context(), "pay", "ledger-db"))
	audit(t, b)
}

func (b *Business) hangs(t *testing.T, process string) {
	from, to := b.primaryFails(t, v1alpha1.FaultUnresponsive, v1alpha1.FenceAcknowledged, func(primary string) (fault.Effect, error) {
		return b.fleet.Inject(t.Context(), fault.Fault{Kind: fault.Stop, Process: process, Center: primary})
	})
	b.rejoins(t, from, to)
}

func TestS89ThePrimaryHangs(t *testing.T) { business(t, fleet(t)).hangs(t, "postgres") }

func TestS89MariaDBHangs(t *testing.T) {
	mariadbBusiness(t, mariadbFleet(t), false).hangs(t, "mariadb")
}

// stopInsideACommit stops a session until it has caught it under the lock WALWrite. With commit_delay, a session sleeps under that lock.
const stopInsideACommit = `export PGHOST=/var/lib/tripod-db/run PGUSER=postgres
PGAPPNAME=stopped PGOPTIONS='-c commit_siblings=0 -c commit_delay=100000' psql -X >/dev/null 2>&1 </dev/null \
	-c "DO \$\$BEGIN LOOP PERFORM pg_logical_emit_message(true, 'test', 'commit'); COMMIT; END LOOP; END\$\$" &
for attempt in $(seq 20); do
	pid=$(psql -XAtc "SELECT pid FROM pg_stat_activity WHERE application_name = 'stopped'") && kill -STOP $pid || continue
	flushed=$(psql -XAtc "SELECT pg_current_wal_flush_lsn()") && sleep 1
	[ "$(psql -XAtc "SELECT pg_current_wal_flush_lsn() = '$flushed' FROM pg_stat_activity WHERE wait_event = 'WALWrite' LIMIT 1")" != t ] || exit 0
	kill -CONT $pid
done
exit 1`

func TestS89ThePrimarysCommitsHang(t *testing.T) {
	b := business(t, fleet(t))
	from, to := b.primaryFails(t, v1alpha1.FaultCommitsHang, v1alpha1.FenceAcknowledged, func(primary string) (fault.Effect, error) {
		effect := fault.Effect{Monotonic: time.Duration(traffic.Monotonic())}
		_, err := b.fleet.execInDatabase(t.Context(), primary, "sh", "-c", stopInsideACommit)
		return effect, err
	})
	b.rejoins(t, from, to)
}

func (b *Business) cannotStart(t *testing.T) (from, to string) {
	return b.primaryFails(t, v1alpha1.FaultCannotStart, v1alpha1.FenceAcknowledged, func(primary string) (fault.Effect, error) {
		return b.fleet.damageDatabase(t.Context(), primary)
	})
}

func TestS89ThePrimaryCannotStart(t *testing.T) {
	b := business(t, fleet(t))
	from, to := b.cannotStart(t)
	noError(t, b.fleet.repairDatabase(t.Context(), from))
	b.rejoins(t, from, to)
}

func TestS89ThePrimaryCrashesAgainAndAgain(t *testing.T) {
	b := business(t, fleet(t))
	from, to := b.primaryFails(t, v1alpha1.FaultCrashLoop, v1alpha1.FenceAcknowledged, func(primary string) (effect fault.Effect, err error) {
		for crash := 1; crash <= 3 && err == nil; crash++ {
			if effect, err = b.fleet.Inject(t.Context(), fault.Fault{Kind: fault.Kill, Process: "postgres", Center: primary}); err == nil && crash < 3 {
				err = b.awaitAfter(t.Context(), effect.Monotonic, time.Minute)
			}
		}
		return effect, err
	})
	b.rejoins(t, from, to)
}

func (f *Fleet) direct(t *testing.T, center string, arguments ...string) {
	t.Helper()
	must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, append([]string{"--context", "direct-" + center, "-n", ledger.Namespace}, arguments...)...))
}

func TestS89ThePrimarysPodCannotBeScheduled(t *testing.T) {
	f := fleet(t)
	b := business(t, f)
	from, to := b.primaryFails(t, v1alpha1.FaultPodMissing, v1alpha1.FenceElapsed, func(primary string) (fault.Effect, error) {
		return f.keepPodPending(t, primary), nil
	})
	f.direct(t, from, "taint", "node", from, "broken-")
	b.rejoins(t, from, to)
}

// keepPodPending deletes the database's pod, and taints its node. A cordon would start a switchover.
func (f *Fleet) keepPodPending(t *testing.T, center string) fault.Effect {
	f.direct(t, center, "taint", "node", center, "broken:NoSchedule")
	effect := f.heal(t) // for its time
	f.direct(t, center, "delete", "pod", "ledger-db-0")
	return effect
}

func TestS89AManualFailoverNeedsNoPodAndNoAttestation(t *testing.T) {
	f := fleet(t)
	b := business(t, f)
	setPolicy := func(mode v1alpha1.FailoverMode) {
		must(t)(f.Kubectl(context.WithoutCancel(t.Context()), nil, "--context", "hub", "-n", ledger.Namespace, "patch", "application", "ledger",
			"--type", "merge", "-p", fmt.Sprintf(`{"spec":{"failover":{"withinRegion":%q}}}`, mode)))
	}
	setPolicy(v1alpha1.FailoverManual)
	defer setPolicy(v1alpha1.FailoverAutomatic)
	from, to, before := f.pair(t)
	approver := f.people(t, "ann")[0]
	_, err := b.surviveFailure(t.Context(), from, func() (fault.Effect, error) {
		effect := f.keepPodPending(t, from)
		noError(t, f.Throughout(t.Context(), disturbance, "the role waits for a person", unmoved(f, before)))
		run := f.order(t, "failover", application)
		f.comesTo(t, run, v1alpha1.RunAwaitingApproval, "withinRegion")
		must(t)(f.Tripodctl(t.Context(), "approve", run, "--kubeconfig", approver))
		f.comesTo(t, run, v1alpha1.RunCompleted)
		return effect, nil
	})
	noError(t, err)
	d, err := f.Dataset(t.Context())
	noError(t, err)
	if d.Status.Primary != to || d.Status.FenceProof != v1alpha1.FenceElapsed {
		t.Errorf("%s is the primary, fenced by %s; want %s and %s", d.Status.Primary, d.Status.FenceProof, to, v1alpha1.FenceElapsed)
	}
	f.direct(t, from, "taint", "node", from, "broken-")
	b.rejoins(t, from, to)
}

func TestS89AFaultFollowsTheRole(t *testing.T) {
	f := fleet(t)
	b := business(t, f)
	from, to := b.cannotStart(t)
	noError(t, f.repairDatabase(t.Context(), from))
	noError(t, f.awaitStandInGone(t.Context(), from, to))
	before, err := f.Dataset(t.Context())
	noError(t, err)
	_, err = f.damageDatabase(t.Context(), to)
	noError(t, err)
	f.awaitNotReady(t, "the same fault occurred on the previous primary in cluster "+from)
	noError(t, f.Throughout(t.Context(), 2*leaseTTL, "the role stays", unmoved(f, before)))
	noError(t, f.repairDatabase(t.Context(), to))
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	b.rejoins(t, from, to)
}

// disturbance lasts longer than every default threshold that it could be mistaken for.
const disturbance = 3 * leaseTTL

// slowReplay gives PostgreSQL's startup process 10 ms in every $1 seconds, for $0 seconds. It fails if that process ends
// earlier. The short pause is a read that times out, because starting sleep takes longer than the pause.
const slowReplay = `until pid=$(pgrep -f '^postgres: .*startup'); do :; done
SECONDS=0; while ((SECONDS < $0)); do kill -STOP $pid; sleep $1; kill -CONT $pid; read -rt 0.01 <> <(:) || true; done`

// crashAndRecoverSlowly kills the primary, and slows its crash recovery down for a time. wait fails if the recovery ends earlier.
func (f *Fleet) crashAndRecoverSlowly(t *testing.T, primary string, lasts time.Duration) (_ fault.Effect, wait func() error) {
	f.checkpointAndRun(t, primary, "CREATE TABLE replayed (n int PRIMARY KEY); INSERT INTO replayed SELECT generate_series(1, 1000000)")
	ctx, cancel := context.WithTimeout(t.Context(), lasts+time.Minute)
	t.Cleanup(cancel)
	slow, err := f.Lab.Command(ctx, primary, "bash", "-ec", slowReplay, fmt.Sprint(int(lasts.Seconds())), fmt.Sprint(lasts.Seconds()/40))
	noError(t, err)
	noError(t, slow.Start())
	effect, err := f.Inject(ctx, fault.Fault{Kind: fault.Kill, Process: "postgres", Center: primary})
	noError(t, err)
	return effect, slow.Wait
}

func (f *Fleet) checkpointAndRun(t *testing.T, center, statement string) {
	must(t)(f.execInDatabase(t.Context(), center, "psql", "-qAt", "-h", "/var/lib/tripod-db/run", "-U", "postgres", "-c", "CHECKPOINT", "-c", statement))
}

func TestS90ARecoveryWithinItsLimitIsNoFailure(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	b := business(t, f)
	_, wait := f.crashAndRecoverSlowly(t, primary, disturbance)
	if err := wait(); err != nil {
		t.Errorf("the recovery did not last for %s: %v", disturbance, err)
	}
	noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
	noError(t, f.Throughout(t.Context(), leaseTTL, "the primary keeps its role", unmoved(f, before)))
	f.checkpointAndRun(t, primary, "DROP TABLE replayed")
	noError(t, f.awaitStandInGone(t.Context(), primary, standby))
	audit(t, b)
}

func TestS176ALongRecoveryYieldsToTheStandby(t *testing.T) {
	b := business(t, fleet(t))
	var wait func() error
	from, to := b.primaryFails(t, v1alpha1.FaultRecovering, v1alpha1.FenceAcknowledged, func(primary string) (effect fault.Effect, _ error) {
		effect, wait = b.fleet.crashAndRecoverSlowly(t, primary, 2*time.Minute)
		return effect, nil
	})
	_ = wait() // the fence has ended the recovery
	b.fleet.checkpointAndRun(t, to, "DROP TABLE replayed")
	b.rejoins(t, from, to)
}

func TestS90WhatIsNoFailure(t *testing.T) {
	f := fleet(t)
	primary, standby, before := f.pair(t)
	b := business(t, f)
	sessions := func(n int, statement string) func(*testing.T) {
		return func(t *testing.T) { // a session that finds no free connection fails, and that is expected
			script := fmt.Sprintf(
				`for i in $(seq %d); do psql -qAt -h /var/lib/tripod-db/run -U postgres -c "SET statement_timeout = %d" -c "$0" >/dev/null 2>&1 & done; wait`,
				n, disturbance.Milliseconds())
			began := time.Now()
			if must(t)(f.execInDatabase(t.Context(), primary, "sh", "-c", script, statement)); time.Since(began) < disturbance {
				t.Errorf("no session ran %q until its timeout", statement)
			}
		}
	}
	stopped := func(process string) func(*testing.T) {
		return func(t *testing.T) {
			f.inject(t, fault.Fault{Kind: fault.Stop, Process: process, Center: primary})
			noError(t, f.outlive(t.Context(), disturbance))
			f.inject(t, fault.Fault{Kind: fault.Cont, Process: process, Center: primary})
		}
	}
	for _, tc := range []struct {
		name    string
		disturb func(*testing.T)
	}{
		{"a quick restart", func(t *testing.T) { f.inject(t, fault.Fault{Kind: fault.Kill, Process: "postgres", Center: primary}) }},
		{"a new pod", func(t *testing.T) { f.direct(t, primary, "delete", "pod", "ledger-db-0") }},
		{"a slow query", sessions(1, "SELECT pg_sleep(60)")},
		{"a full connection pool", sessions(150, "SELECT pg_sleep(60)")},
		{"overload", sessions(20, "DO 'BEGIN LOOP END LOOP; END'")},
		{"a dead agent", stopped("agent")},
		{"a dead API server", stopped("apiserver")},
	} {
		t.Run(strings.ReplaceAll(tc.name, " ", "_"), func(t *testing.T) {
			noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
			tc.disturb(t)
			noError(t, f.Throughout(t.Context(), leaseTTL, "the primary keeps its role", unmoved(f, before)))
			noError(t, b.AwaitTransfers(t.Context(), 50, time.Minute))
			noError(t, f.awaitStandInGone(t.Context(), primary, standby))
		})
	}
	audit(t, b)
}

// The primary's own agent and its clients still reach it, so only the standbys can tell that it has failed.
func TestS173NoStandbyReachesThePrimary(t *testing.T) {
	b := business(t, fleet(t))
	f, unblock := b.fleet, func() {}
	from, to := b.primaryFails(t, v1alpha1.FaultStandbysDisconnected, v1alpha1.FenceAcknowledged, func(primary string) (fault.Effect, error) {
		others := f.others(primary)
		effect := fault.Effect{Monotonic: time.Duration(traffic.Monotonic())}
		unblock = f.dropPodTraffic(t, primary, fmt.Sprintf("ct original ip saddr { %s, %s } tcp dport 5432", f.address(others[0]), f.address(others[1])))
		return effect, nil
	})
	unblock()
	b.rejoins(t, from, to)
}

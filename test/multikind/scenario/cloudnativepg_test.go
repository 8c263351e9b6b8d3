package scenario

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/traffic"
)

func TestS146CloudNativePGSwitchesOver(t *testing.T) {
	f, ctx := protectCloudNativePG(t, 2), t.Context()
	f.awaitHealthy(cnpgAway)
	b, w := f.startLedger(), f.newWorkload(146)
	w.start(cnpgHome)

	since := traffic.Monotonic()
	f.finish(f.order(t, "switchover", cnpgApplication, "--to", cnpgAway, "--pause-limit", "1m"), v1alpha1.RunCompleted)
	f.awaitStreaming(cnpgAway, cnpgHome)
	noError(t, b.AwaitTransfers(ctx, 50, time.Minute))
	pauses, err := b.pauses(since)
	noError(t, err)
	t.Logf("the longest times without an acknowledged transfer were %v", pauses[:3])
	if f.in(cnpgAway, "get", cnpgObject, "-o", "jsonpath={.status.lastPromotionToken}") == "" {
		t.Error("the operator promoted the Cluster without a token")
	}

	// No demotion finishes within a second, so this switchover must roll back.
	rolledBack := f.order(t, "switchover", cnpgApplication, "--to", cnpgHome, "--pause-limit", "1s")
	f.finish(rolledBack, v1alpha1.RunAborted)
	if run, err := f.recoveryRun(ctx, rolledBack); err != nil || run.Status.Timeline.ClosingAt == nil {
		t.Fatalf("the switchover %+v ended before it blocked writes, so it had nothing to roll back: %v", run, err)
	}
	f.awaitStreaming(cnpgAway, cnpgHome)
	noError(t, b.AwaitTransfers(ctx, 50, time.Minute))
	f.auditLedger(b)
	w.verify(cnpgAway, cnpgHome)

	f.psql(cnpgHome, "CHECKPOINT") // Otherwise pg_basebackup waits for a spread restartpoint.
	f.finish(f.order(t, "drill", cnpgApplication, "--in", cnpgHome), v1alpha1.RunCompleted)
	if left := f.in(cnpgHome, "get", "clusters.postgresql.cnpg.io,pvc", "-o", "name"); strings.Contains(left, "drill") {
		t.Errorf("the drill left objects behind: %s", left)
	}

	f.removeProtection(cnpgAway, cnpgHome+" remains a replica cluster")
	w.start(cnpgAway)
	w.verify(cnpgAway, cnpgHome)
	f.protectAgain(cnpgAway, cnpgHome)
}

// protectAgain follows the manual's steps for a database whose protection was removed.
func (f *cnpgFleet) protectAgain(primary, replica string) {
	must(f.t)(f.atHub(f.t, "-n", "shop", "delete", "globalservice", "orders"))
	f.in(primary, "delete", "service/orders-primary")
	protect := func(ctx context.Context) (string, error) {
		_, err := f.Tripodctl(ctx, "protect", cnpgApplication, "--cluster", primary, "--to", replica, "--protection", "Asynchronous",
			"--allow-from", "0.0.0.0/0", "--yes")
		return "", err
	}
	f.eventually("the Cluster is protected again", protect)
	f.awaitStreaming(primary, replica)
}

func TestS147CloudNativePGFailsOverAfterAttestation(t *testing.T) {
	f, ctx := protectCloudNativePG(t, 1), t.Context()
	noError(t, f.LeadFrom(ctx, cnpgAway))
	// An asynchronous replica may lose the latest writes. The clients pause until it has all, so that the audit can be strict.
	b, w := f.startLedger(), f.newWorkload(147)
	w.start(cnpgHome)
	w.stop()
	noError(t, b.Stop())
	f.awaitReplay(cnpgHome, cnpgAway)
	oldVolume := f.in(cnpgHome, "get", "pvc/orders-1", "-o", "jsonpath={.spec.volumeName}")

	f.inject(t, fault.Fault{Kind: fault.PowerOff, Center: cnpgHome})
	run := f.approveFailover()
	f.awaitRunReason(t, run, v1alpha1.RunPaused, v1alpha1.ReasonFenceUnproven, cnpgHome)
	if f.psql(cnpgAway, "SELECT pg_is_in_recovery()") != "t" {
		t.Fatal("the replica was promoted without an attestation")
	}
	for _, person := range f.approvers {
		f.as(person, "attest", run, "--powered-off", cnpgHome)
	}
	f.finish(run, v1alpha1.RunCompleted)
	noError(t, f.startLedger().Stop())
	_, err := f.Tripodctl(ctx, "remove", "protection", cnpgApplication, "--yes", "--hub", f.address(cnpgAway))
	if err == nil || !strings.Contains(err.Error(), "may accept writes") {
		t.Fatalf("the removal returned %v while the former primary was not fenced", err)
	}

	noError(t, f.Repair(ctx))
	d := f.awaitDataset("the former primary is diverged", func(d *v1alpha1.Dataset) bool { return stateIs(d, cnpgHome, v1alpha1.StateDiverged) })
	db := f.workloadDB(cnpgHome)
	f.eventually("the former primary is stopped", func(ctx context.Context) (string, error) {
		if db.PingContext(ctx) == nil {
			return "it accepts connections", nil
		}
		return "", nil
	})
	f.psql(cnpgAway, "CHECKPOINT") // Otherwise pg_basebackup waits for a spread checkpoint.
	f.as(f.approvers[0], "approve", d.RecloneSubject(cnpgHome))
	f.awaitStreaming(cnpgAway, cnpgHome)
	if kept := f.in(cnpgHome, "get", "pv", "-l", "tripod.dev/diverged-dataset=orders", "-o", "name"); kept != "persistentvolume/"+oldVolume {
		t.Errorf("the retained volumes are %q, want %s", kept, oldVolume)
	}

	f.awaitHealthy(cnpgHome)
	w.verify(cnpgAway, cnpgHome)
	w.start(cnpgAway)
	b = f.startLedger()
	f.finish(f.order(t, "failback", cnpgApplication, "--pause-limit", "1m"), v1alpha1.RunCompleted)
	f.awaitStreaming(cnpgHome, cnpgAway)
	noError(t, b.AwaitTransfers(ctx, 50, time.Minute))
	f.auditLedger(b)
	w.verify(cnpgHome, cnpgAway)
}

// startLedger starts clients that find the primary through the hub's DNS. The audit covers the clients of all calls.
func (f *cnpgFleet) startLedger() *Business {
	b := &Business{fleet: f.Fleet, ledger: traffic.New(traffic.Config{Host: cnpgHost, Port: cnpgPort, Resolvers: f.Resolvers(),
		User: "teller", Password: f.passwords["teller"], Database: "ledger",
		Dir: filepath.Join(f.Lab.Folder(""), "journals"), Run: fmt.Sprint("cnpg", time.Now().UnixMilli())})}
	f.eventually("the ledger is open", func(ctx context.Context) (string, error) { return "", b.ledger.Open(ctx) })
	b.Start(f.t.Context())
	f.t.Cleanup(func() { noError(f.t, b.Stop()) })
	noError(f.t, b.AwaitTransfers(f.t.Context(), 50, time.Minute))
	return b
}

func (f *cnpgFleet) auditLedger(b *Business, stopped ...string) {
	f.eventually("the running replicas can be audited", func(ctx context.Context) (string, error) {
		_, err := b.Audit(ctx, append(stopped, remoteCenter)...)
		return "", err
	})
	f.t.Logf("audit: %+v", *b.audited)
	shared.played.measure(b.longest, b.audited)
	noError(f.t, b.audited.Err())
}

func (f *cnpgFleet) workloadDB(center string) *sql.DB {
	config, err := pgx.ParseConfig(fmt.Sprintf("host=%s port=%s user=postgres dbname=workload connect_timeout=5", f.address(center), cnpgPort))
	noError(f.t, err)
	config.Password, config.DefaultQueryExecMode = f.passwords["postgres"], pgx.QueryExecModeSimpleProtocol
	db := stdlib.OpenDB(*config)
	f.t.Cleanup(func() { db.Close() })
	return db
}

func (f *cnpgFleet) awaitReplay(primary, replica string) {
	position := f.psql(primary, "SELECT pg_current_wal_insert_lsn()")
	f.psql(primary, "CHECKPOINT")
	f.eventually(replica+" has replayed "+position, func(context.Context) (string, error) {
		return f.psql(replica, fmt.Sprintf("SELECT 'it is behind' WHERE pg_last_wal_replay_lsn() < '%s'", position)), nil
	})
}

// approveFailover accepts the data loss of the only run that was not aborted, and returns its name.
func (f *cnpgFleet) approveFailover() string {
	var runs v1alpha1.RecoveryRunList
	f.eventually("a failover awaits approval", func(ctx context.Context) (string, error) {
		api, err := f.API(cnpgHome)
		if err == nil {
			err = api.List(ctx, &runs)
		}
		runs.Items = slices.DeleteFunc(runs.Items, func(run v1alpha1.RecoveryRun) bool { return run.Status.Phase == v1alpha1.RunAborted })
		if err != nil || len(runs.Items) == 1 && runs.Items[0].Status.Phase == v1alpha1.RunAwaitingApproval {
			return "", err
		}
		return fmt.Sprintf("the runs are %+v", runs.Items), nil
	})
	run := runs.Items[0]
	if loss := run.Status.Loss; loss == nil || !loss.Possible || loss.Extent == v1alpha1.LossUnknown {
		f.t.Fatalf("the run shows no bound for the data loss: %+v", loss)
	}
	f.as(f.approvers[0], "approve", run.Name, "--accept-loss", fmt.Sprint(run.Status.Loss.Seconds))
	return run.Name
}

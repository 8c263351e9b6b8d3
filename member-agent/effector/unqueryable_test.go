package effector_test

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// openBatchJob leaves a transaction with 100 subtransactions open on north-1, and has both standbys create a
// restartpoint after it. If they restart, they accept no connections until the transaction ends.
func (f *fleet) openBatchJob() (commit func()) {
	f.t.Helper()
	conn := f.enter("north-1")
	f.t.Cleanup(func() { conn.Close(context.Background()) })
	_, err := conn.Exec(f.t.Context(), `BEGIN; DO $$ BEGIN FOR i IN 1..100 LOOP
		BEGIN INSERT INTO bulk VALUES (i, 'batch'); EXCEPTION WHEN unique_violation THEN NULL; END;
	END LOOP; END $$`)
	must(f.t, err)
	f.superuser("north-1", "CHECKPOINT")
	position := f.superuser("north-1", "SELECT pg_current_wal_flush_lsn()")
	for _, name := range []string{"north-2", "south-1"} {
		f.answers(name, "SELECT (pg_last_wal_replay_lsn() >= '"+position+"')::text", "true")
		f.superuser(name, "CHECKPOINT")
	}
	return func() {
		_, err := conn.Exec(f.t.Context(), "COMMIT")
		must(f.t, err)
	}
}

func (f *fleet) mustRefuseConnections(name string) {
	f.t.Helper()
	const cannotConnectNow = "57P03"
	_, err := f.connect(name)
	if refused, ok := errors.AsType[*pgconn.PgError](err); !ok || refused.Code != cannotConnectNow {
		f.t.Fatalf("connecting to %s returns %v", name, err)
	}
}

// reportsPosition waits until a standby is reported as streaming, with the primary's current position and timeline.
func (f *fleet) reportsPosition(standby, primary string) {
	f.t.Helper()
	position := f.position(primary)
	f.until(standby, "it reports the primary's position", func(o *agentv1.DatasetObservation) bool {
		return o.GetRole() == agentv1.Role_ROLE_REPLICA && o.GetState() == "Streaming" && o.GetCopy() == "Whole" && o.GetFault() == nil &&
			o.GetPositionBytes() >= position && o.GetTimeline() == f.observed(primary).GetTimeline()
	})
}

func TestAStandbyThatAcceptsNoConnectionsIsReportedAndPromoted(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f, l := newFleet(t, "north-1", "north-2", "south-1"), &ledger{}
	f.form()
	f.openBatchJob()
	f.superuser("north-2", "ALTER SYSTEM SET log_error_verbosity = verbose") // it changes the lines that the guard parses
	f.off("north-2")
	f.comeBack("north-2")
	f.reportsPosition("north-2", "north-1")
	f.mustRefuseConnections("north-2")

	postmaster := func() string {
		content, err := os.ReadFile(f.volume("north-2", "data", "postmaster.pid"))
		must(t, err)
		return string(content)
	}
	before := postmaster()
	f.start(l, "north-1")
	f.must("north-2", agentv1.Verb_VERB_FOLLOW, nil)
	f.reportsPosition("north-2", "north-1")
	if postmaster() != before {
		t.Error("the streaming standby was restarted")
	}

	f.powerOff("north-1")
	<-l.done
	f.failOver("north-2")
	f.mustHold("north-2", l.acknowledged())
	f.answers("north-2", "SELECT count(*)::text FROM bulk", "0")
}

func TestAStandbyAcceptsConnectionsAfterTheBatchJob(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	commit := f.openBatchJob()
	f.off("north-2")
	f.comeBack("north-2")
	f.reportsPosition("north-2", "north-1")
	if f.check("north-2", "CollationPending") == nil {
		t.Error("a standby whose collations cannot be inspected has no pending check")
	}
	commit()
	f.superuser("north-1", "CHECKPOINT")
	f.answers("north-2", "SELECT count(*)::text FROM bulk", "100")
	f.until("north-2", "the driver queries it again", func(o *agentv1.DatasetObservation) bool {
		return o.GetMessage() == "" && o.LagBytes != nil && f.check("north-2", "CollationPending") == nil
	})
}

// compareAndPromote fails over to north-2, which must first fetch WAL from south-1.
func (f *fleet) compareAndPromote() {
	f.t.Helper()
	near := f.must("north-2", agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes()
	remote := f.must("south-1", agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes()
	if again := f.must("south-1", agentv1.Verb_VERB_DETACH, nil).GetObservation().GetPositionBytes(); near <= 0 || near >= remote || again != remote {
		f.t.Fatalf("north-2 is at %d, and south-1 is at %d and then at %d", near, remote, again)
	}
	f.fetch("north-2", "south-1", remote)
	f.commit(func() { f.primary, f.fencing, f.syncSet = "north-2", false, []string{"north-2"} })
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
}

func (f *fleet) fetch(name, source string, position int64) {
	f.t.Helper()
	f.must(name, agentv1.Verb_VERB_FETCH, func(d *agentv1.Directive) {
		d.Role.Primary, d.Role.PrimaryAddress, d.PositionBytes = source, f.centers[source].address, position
	})
}

func TestAQuorumFailsOverAfterABlackoutDuringABatchJob(t *testing.T) {
	exhaustive.Only(t)
	f, l := formedQuorum(t), &ledger{}
	f.openBatchJob()
	f.start(l, "north-1")
	f.off("north-2")
	f.superuser("north-1", "SELECT pg_switch_wal()")
	f.exec("north-1", eightMegabytes)
	f.goesOn(l, "with north-2 off")
	f.powerOff("north-1")
	f.off("south-1")
	<-l.done

	f.commit(func() { f.primary, f.epoch, f.fencing = "", 2, true })
	f.comeBack("north-2")
	f.comeBack("south-1")
	f.must("south-1", agentv1.Verb_VERB_DETACH, nil)
	f.mustRefuseConnections("south-1")
	f.compareAndPromote()
	f.mustHold("north-2", l.acknowledged())
	f.answers("north-2", "SELECT count(*)::text FROM bulk", "8000")
	f.answers("south-1", "SELECT count(*)::text FROM bulk", "8000")
	f.reportsPosition("south-1", "north-2")
}

// A standby that was streaming reports a position in the middle of a record, which the other one must reach too.
func TestAStandbyThatAcceptsNoConnectionsFetchesAnIncompleteRecord(t *testing.T) {
	exhaustive.Only(t)
	f, l := formedQuorum(t), &ledger{}
	f.openBatchJob()
	stop := f.start(l, "north-1")
	f.off("north-2")
	f.goesOn(l, "with north-2 off")
	close(stop)
	<-l.done
	f.leaveUnacknowledgedTail("north-1", "south-1")
	f.powerOff("north-1")
	f.freeze("south-1", syscall.SIGCONT)
	f.waitState("south-1", "Detached")

	f.commit(func() { f.primary, f.epoch, f.fencing = "", 2, true })
	f.comeBack("north-2")
	f.must("north-2", agentv1.Verb_VERB_DETACH, nil)
	f.mustRefuseConnections("north-2")
	f.compareAndPromote()
	f.mustHold("north-2", l.acknowledged())
}

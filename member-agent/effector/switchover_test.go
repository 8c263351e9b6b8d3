package effector_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// decide commits a state and returns what a directive of that decision carries.
func (f *fleet) decide(change func()) func(*agentv1.Directive) {
	f.t.Helper()
	f.commit(change)
	f.mu.Lock()
	defer f.mu.Unlock()
	revision := f.revision
	return func(d *agentv1.Directive) { d.Revision = revision }
}

// closeDown closes a primary under load and proves that the target has all of it.
func (f *fleet) closeDown(source, target string, l *ledger) {
	f.t.Helper()
	started := time.Now()
	r := f.must(source, agentv1.Verb_VERB_CLOSE, f.decide(func() {}))
	final := r.GetObservation()
	f.t.Logf("closed %s in %v at %s", source, time.Since(started), final.GetPosition())
	select {
	case <-l.done:
	case <-time.After(5 * time.Second):
		f.t.Fatal("a session outlived the close")
	}
	if final.GetState() != "Closed" || final.GetPositionBytes() <= 0 {
		f.t.Fatalf("closed: %v", final)
	}
	f.must(target, agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = final.GetPositionBytes() })
	if r := f.direct(target, agentv1.Verb_VERB_CATCH_UP, 100*time.Millisecond, func(d *agentv1.Directive) {
		d.PositionBytes = final.GetPositionBytes() + 1
	}); r.GetOutcome() != failed {
		f.t.Errorf("%s says that it holds what was never written: %v %s", target, r.GetOutcome(), r.GetMessage())
	}
	f.mustHold(target, l.acknowledged())
}

// takeOver fences the source and promotes the target, which waits for the source.
func (f *fleet) takeOver(source, target string) {
	f.t.Helper()
	f.must(source, agentv1.Verb_VERB_FENCE, f.decide(func() { f.primary, f.epoch, f.fencing = target, f.epoch+1, true }))
	stamp := f.decide(func() { f.fencing = false })
	r := f.must(target, agentv1.Verb_VERB_PROMOTE, func(d *agentv1.Directive) {
		stamp(d)
		d.Role.SyncSet = []string{target, source}
	})
	f.t.Logf("promoted %s in %d ms", target, r.GetElapsedMillis())
}

// openAlone lets a promoted target answer without its source.
func (f *fleet) openAlone(target string) {
	f.t.Helper()
	stamp := f.decide(func() { f.syncSet = []string{target} })
	f.must(target, agentv1.Verb_VERB_SET_SYNC_SET, func(d *agentv1.Directive) { stamp(d); d.Role.SyncSet = []string{target} })
}

// After a return the target has a timeline of its own, and PostgreSQL has removed the files of
// the one before: its divergence must be counted without them.
func TestAPlannedSwitchoverLosesNothingWhetherItReturnsOrNot(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	l := &ledger{}
	f.start(l, "north-1")

	t.Run("a return before the epoch opens the source, which waits for whom it did", func(t *testing.T) {
		f.closeDown("north-1", "north-2", l)
		// Nothing but a later decision starts it, whatever its grant says.
		if r := f.direct("north-1", agentv1.Verb_VERB_PROMOTE, time.Second, func(d *agentv1.Directive) { d.Revision = 1 }); r.GetOutcome() != refused {
			t.Errorf("an earlier decision: %v %s", r.GetOutcome(), r.GetMessage())
		}
		stamp := f.decide(func() {})
		f.must("north-1", agentv1.Verb_VERB_PROMOTE, func(d *agentv1.Directive) { stamp(d); d.Role.SyncSet = []string{"north-1"} })
		f.waitState("north-1", "Running")
		f.waitState("north-2", "Streaming")
		if o := f.observed("north-1"); o.GetEpoch() != 1 || !slices.Equal(o.GetAcknowledges(), []string{"north-2"}) {
			t.Errorf("it runs at epoch %d and waits for %v", o.GetEpoch(), o.GetAcknowledges())
		}
		f.mustHold("north-1", l.acknowledged())
		f.start(l, "north-1")
	})
	t.Run("a return after the promotion loses nothing, because nothing was acknowledged", func(t *testing.T) {
		f.closeDown("north-1", "north-2", l)
		f.commit(func() { f.mayReturnTo = "north-1" })
		f.takeOver("north-1", "north-2")
		f.writeInVain("north-2")
		f.must("north-2", agentv1.Verb_VERB_FENCE, f.decide(func() { f.primary, f.epoch, f.fencing = "north-1", f.epoch+1, true }))
		stamp := f.decide(func() { f.fencing = false })
		f.must("north-1", agentv1.Verb_VERB_PROMOTE, func(d *agentv1.Directive) { stamp(d); d.Role.SyncSet = []string{"north-1"} })
		f.commit(func() { f.syncSet, f.mayReturnTo = []string{"north-1"}, "" })
		f.waitState("north-2", "Streaming") // taken back without a person
		f.waitState("south-1", "Streaming")
		f.mustHold("north-1", l.acknowledged())
		f.grow("north-1", "north-1", "north-2")
	})
	t.Run("done, the target has everything and the source follows", func(t *testing.T) {
		f.start(l, "north-1")
		started := time.Now()
		f.closeDown("north-1", "north-2", l)
		f.takeOver("north-1", "north-2")
		f.openAlone("north-2")
		t.Logf("from the order to open: %v", time.Since(started))
		stop := f.start(l, "north-2")
		f.waitState("north-1", "Streaming")
		f.waitState("south-1", "Streaming")
		f.grow("north-2", "north-2", "north-1")
		close(stop)
		<-l.done
		f.mustHold("north-2", l.acknowledged())
	})
}

// A replica connects by itself to the former primary's address, and receives the new primary's
// log from there until the moment at which it is stopped. That log is no divergence.
func TestAReplicaThatReceivesUntilItIsStoppedIsNotAhead(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	l := &ledger{}
	f.start(l, "north-1")
	f.silence("south-1", true)
	f.closeDown("north-1", "north-2", l)
	f.takeOver("north-1", "north-2")
	f.openAlone("north-2")
	stop := f.start(l, "north-2")
	promoted := f.position("north-2")
	wait(t, 30*time.Second, "south-1 receives through north-1", func() bool { return f.received("south-1") > promoted })

	f.silence("south-1", false)
	f.grow("north-2", "north-2", "south-1")
	close(stop)
	<-l.done
	f.mustHold("south-1", l.acknowledged())
}

// writeInVain shows that a primary that is not open acknowledges nothing.
func (f *fleet) writeInVain(name string) {
	f.t.Helper()
	f.query(name, func(conn *pgx.Conn) error {
		ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		defer cancel()
		if _, err := conn.Exec(ctx, "INSERT INTO bulk VALUES (-1, 'never acknowledged')"); err == nil {
			f.t.Errorf("%s acknowledged a write before it was opened", name)
		}
		return nil
	})
}

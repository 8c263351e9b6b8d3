package effector_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var allCellTests = flag.Bool("cells", false, "move slots between real guards, as `make test-cells` does")

// guardedCell is a cell of three replicas. Two cells share the committed state of their KeySpace.
type guardedCell struct {
	*fleet
	name     string
	keySpace *cellcommand.Request
}

func newGuardedCell(t *testing.T, name string, keySpace *cellcommand.Request) guardedCell {
	c := guardedCell{newFleet(t, "north-1", "north-2", "south-1"), name, keySpace}
	c.commit(func() {
		c.parameters = map[string]string{"wal_level": "logical", parameters.Rules: "hostssl ledger ledger all scram-sha-256\nhost all all all reject\n"}
	})
	c.form()
	c.until(cellcommand.Sync, cellcommand.Done)
	return c
}

func (c guardedCell) directive(step cellcommand.Step) func(*agentv1.Directive) {
	request := *c.keySpace
	request.Cell, request.Step, request.Protocol = c.name, step, cellcommand.Protocol
	for name := range c.centers {
		if name != c.primary {
			request.Replicas = append(request.Replicas, name)
		}
	}
	return func(d *agentv1.Directive) { d.Cell, _ = json.Marshal(request) }
}

// until repeats a step until it has the outcome, and until its problems contain the phrase if one is given.
func (c guardedCell) until(step cellcommand.Step, outcome cellcommand.Outcome, phrase ...string) cellcommand.Response {
	c.t.Helper()
	for began := time.Now(); ; {
		var r cellcommand.Response
		must(c.t, json.Unmarshal(c.must(c.primary, agentv1.Verb_VERB_CELL, c.directive(step)).GetCell(), &r))
		if r.Outcome == outcome && strings.Contains(fmt.Sprint(r.Problems), strings.Join(phrase, "")) {
			return r
		}
		if r.Outcome != cellcommand.Pending || time.Since(began) > time.Minute {
			c.t.Fatalf("%s in cell %s is %s %q, want %s %q", step, c.name, r.Outcome, r.Problems, outcome, phrase)
		}
	}
}

func (c guardedCell) copyTo(target guardedCell) {
	c.t.Helper()
	k := c.keySpace
	k.Epoch++
	k.Move = &cellcommand.Move{ID: k.Epoch, Slots: k.Slots, From: c.name, To: target.name}
	target.until(cellcommand.Delete, cellcommand.Done)
	k.SourceAddress, k.Password = c.centers[c.primary].address, c.until(cellcommand.Publish, cellcommand.Done).Password
	target.until(cellcommand.Subscribe, cellcommand.Done)
	target.until(cellcommand.Hold, cellcommand.Done)
	if ours, theirs := c.until(cellcommand.Digest, cellcommand.Done), target.until(cellcommand.Digest, cellcommand.Done); !reflect.DeepEqual(ours, theirs) {
		c.t.Fatalf("the source has %v, but the target has %v", ours, theirs)
	}
}

// assign commits that the cell owns the slots.
func (c guardedCell) assign(movingTo string) {
	k := c.keySpace
	k.Epoch++
	k.Ranges = slots.Assign(k.Slots, slots.Range{Cell: c.name, MovingTo: movingTo, Epoch: k.Epoch})
	if movingTo == "" {
		k.Move = nil
	}
}

func (c guardedCell) awaitTrue(replica, condition string) {
	c.t.Helper()
	c.query(replica, func(conn *pgx.Conn) error {
		wait(c.t, 30*time.Second, condition+" in cell "+c.name, func() (met bool) {
			must(c.t, conn.QueryRow(c.t.Context(), "SELECT "+condition).Scan(&met))
			return met
		})
		return nil
	})
}

func TestCellsRequireAGuardedPostgreSQL(t *testing.T) {
	r := newFleet(t, "north-1").direct("north-1", agentv1.Verb_VERB_CELL, time.Second, func(d *agentv1.Directive) { d.Role.Driver = "hook" })
	if r.GetOutcome() != agentv1.Outcome_OUTCOME_REFUSED || !strings.Contains(r.GetMessage(), "requires PostgreSQL") {
		t.Errorf("got %v", r)
	}
}

func TestCellsKeepOneOwnerAcrossChangesOfPrimary(t *testing.T) {
	if !*allCellTests {
		t.Skip("`make test-cells` runs it")
	}
	keySpace := &cellcommand.Request{KeySpace: "pay/ledger", Database: "ledger", Scheme: slots.Scheme{Slots: 10}, Epoch: 1, Comparison: 1,
		Layout: cellcommand.Layout{Tables: []cellcommand.Table{{Schema: "public", Name: "transfer", Key: "id"}}, LocalTables: []cellcommand.Table{{Name: "*"}}},
		Slots:  slots.Set{{Last: 9}}, Ranges: slots.Map{{Last: 9, Cell: "a", Epoch: 1}}}
	a, b := newGuardedCell(t, "a", keySpace), newGuardedCell(t, "b", keySpace)
	if r := a.direct("north-2", agentv1.Verb_VERB_CELL, time.Minute, a.directive(cellcommand.Read)); !strings.Contains(r.GetMessage(), "not running as the primary") {
		t.Errorf("a standby answered %v", r)
	}
	a.awaitTrue("south-1", "to_regclass('tripod.slots') IS NOT NULL")
	a.awaitTrue("south-1", "tripod.enter(3) = 3 AND tripod.owner(3) = 'a'")
	a.awaitTrue("south-1", "current_setting('wal_receiver_timeout') = '5s'")

	t.Log("The slots move under load, and the apply worker does not wait for the target's standby.")
	var l ledger
	a.start(&l, "north-1")
	a.copyTo(b)
	if observed := a.observed("north-1").String(); strings.Contains(observed, "tripod_move") {
		t.Errorf("the source's status mentions the move's replication: %s", observed)
	}
	b.freeze("north-2", syscall.SIGSTOP)
	b.awaitTrue("north-1", fmt.Sprint("max(id) > ", l.count()+20, " FROM transfer"))
	b.freeze("north-2", syscall.SIGCONT)
	began := time.Now()
	a.assign("b")
	a.until(cellcommand.Close, cellcommand.Done)
	b.until(cellcommand.Seal, cellcommand.Done)
	b.assign("")
	b.until(cellcommand.Sync, cellcommand.Done)
	t.Logf("writes paused for %v", time.Since(began))
	<-l.done
	b.mustHold("north-1", l.acknowledged())

	t.Log("A frozen target does not delay a switchover of the source, and neither new primary continues the copy.")
	b.start(&l, "north-1")
	b.copyTo(a)
	a.freeze("north-1", syscall.SIGSTOP)
	began = time.Now()
	b.closeDown("north-1", "north-2", &l)
	if elapsed := time.Since(began); elapsed > 4*time.Second {
		t.Errorf("the source's shutdown took %v", elapsed)
	}
	b.takeOver("north-1", "north-2")
	b.openAlone("north-2")
	a.powerOff("north-1")
	a.failOver("north-2")
	for _, c := range []guardedCell{a, b} {
		c.awaitTrue("north-2", "tripod_cell.confirmed()") // a promoted standby does not count as restored
		c.awaitTrue("north-2", "current_setting('wal_receiver_timeout') = '1min'")
	}
	a.comeBack("north-1")
	b.assign("a")
	b.until(cellcommand.Close, cellcommand.Refused, "primary of cell b changed")
	a.until(cellcommand.Seal, cellcommand.Refused, "primary of cell a changed")
	if r := a.direct("north-2", agentv1.Verb_VERB_CELL, time.Minute, func(d *agentv1.Directive) { d.Epoch = 1 }); !strings.Contains(r.GetMessage(), "is stale") {
		t.Errorf("a command for the former primary got %v", r)
	}
	b.assign("")
	b.until(cellcommand.Sync, cellcommand.Done)

	t.Log("The close and the seal wait for the asynchronous replicas, and survive their promotion.")
	a.waitState("north-1", "Streaming")
	b.waitState("north-1", "Streaming")
	b.start(&l, "north-2")
	b.copyTo(a)
	b.assign("a")
	for i, c := range []guardedCell{b, a} {
		step := []cellcommand.Step{cellcommand.Close, cellcommand.Seal}[i]
		c.freeze("south-1", syscall.SIGSTOP)
		c.until(step, cellcommand.Pending, "south-1")
		c.freeze("south-1", syscall.SIGCONT)
		c.until(step, cellcommand.Done)
	}
	<-l.done
	for _, c := range []guardedCell{a, b} {
		c.powerOff("north-1")
		c.powerOff("north-2")
		c.failOver("south-1")
		c.awaitTrue("south-1", "NOT tripod.owns(1) AND NOT EXISTS (SELECT subname FROM pg_subscription)")
	}
	a.assign("")
	a.until(cellcommand.Sync, cellcommand.Done)
	b.until(cellcommand.Delete, cellcommand.Done)
	close(a.start(&l, "south-1"))
	<-l.done
	a.mustHold("south-1", l.acknowledged())
	b.awaitTrue("south-1", "count(*) = 0 FROM transfer")
}

func (c guardedCell) execute(statements string) {
	c.t.Helper()
	c.query(c.primary, func(conn *pgx.Conn) error {
		_, err := conn.Exec(c.t.Context(), statements)
		return err
	})
}

func TestCellsCopyTheSchemaAndTheReferenceTablesThroughFailovers(t *testing.T) {
	if !*allCellTests {
		t.Skip("`make test-cells` runs it")
	}
	k := &cellcommand.Request{KeySpace: "pay/ledger", Database: "ledger", Scheme: slots.Scheme{Slots: 10}, Epoch: 1, Comparison: 1, Slots: slots.Set{{Last: 9}},
		Ranges: slots.Map{{Last: 9, Cell: "a", Epoch: 1}}, Layout: cellcommand.Layout{Tables: []cellcommand.Table{{Schema: "public", Name: "transfer", Key: "id"}},
			ReferenceTables: []cellcommand.Table{{Schema: "public", Name: "rates"}}, LocalTables: []cellcommand.Table{{Name: "*"}}, ReferenceCell: "a"}}
	a, b := newGuardedCell(t, "a", k), newGuardedCell(t, "b", k)
	a.execute("CREATE TABLE rates (id int PRIMARY KEY); CREATE TYPE state AS ENUM ('open'); ALTER TABLE transfer ADD state state")
	b.execute("DROP TABLE transfer, bulk")
	k.Dump = a.until(cellcommand.Export, cellcommand.Done).Dump
	b.until(cellcommand.Import, cellcommand.Done)
	for i, failing := range []*guardedCell{nil, &a, &b} {
		if failing != nil {
			failing.powerOff("north-1")
			failing.failOver("north-2")
		}
		ours := a.until(cellcommand.Maintain, cellcommand.Done)
		k.SourceAddress, k.Password = a.centers[a.primary].address, ours.Password
		if theirs := b.until(cellcommand.Maintain, cellcommand.Done); !reflect.DeepEqual(ours.Schema, theirs.Schema) || len(theirs.Findings) > 0 {
			t.Fatalf("the reference cell has %q, and the new cell %q with the findings %q", ours.Schema, theirs.Schema, theirs.Findings)
		}
		a.execute(fmt.Sprintf("INSERT INTO rates VALUES (%d)", i))
		b.awaitTrue(b.primary, fmt.Sprint("count(*) > ", i, " FROM rates"))
	}

	t.Log("The guard finds the apply worker's error in the server's log.")
	a.copyTo(b)
	a.execute("ALTER TYPE state ADD VALUE 'frozen'")
	a.execute("INSERT INTO transfer VALUES (1, 'frozen')")
	a.assign("b")
	b.until(cellcommand.Seal, cellcommand.Refused, `"frozen"`)
}

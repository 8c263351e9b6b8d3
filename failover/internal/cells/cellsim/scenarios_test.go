package cellsim

import (
	"math"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

var firstMove = v1alpha1.SlotMove{Slots: "0-1", From: "c0", To: "c1"}

// readyWorld has three cells with four slots each, and no faults.
func readyWorld(t *testing.T) *world {
	w := newWorld(1, 3, 12)
	w.await(t, "the KeySpace is ready", w.settled)
	w.pass(50)
	return w
}

func (w *world) pass(ticks int) {
	for range ticks {
		w.tick()
	}
}

func (w *world) await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	if !w.runUntil(condition) || w.violation != "" {
		t.Fatalf("waited in vain until %s: %s\n%+v\n%+v", what, w.violation, w.keySpace.Status, w.keySpace.Status.Move)
	}
}

func (w *world) awaitPhase(t *testing.T, phase v1alpha1.SlotMovePhase) {
	t.Helper()
	w.await(t, "the move is "+string(phase), func() bool { return w.phase() == phase })
}

func (w *world) expectEnd(t *testing.T, phase v1alpha1.RunPhase, message string) {
	t.Helper()
	w.await(t, "the run has ended", w.runEnded)
	if st := w.run.Status; st.Phase != phase || !strings.Contains(st.Message, message) {
		t.Fatalf("the run is %s with %q, want %s with %q", st.Phase, st.Message, phase, message)
	}
}

func (w *world) expectSlots(t *testing.T, want ...string) {
	t.Helper()
	w.await(t, "the KeySpace has settled", w.settled)
	for i, set := range want {
		if got := keyspaces.Map(w.keySpace).OwnedBy(w.databases[i].name).String(); got != set {
			t.Errorf("cell c%d owns slots %q, want %q", i, got, set)
		}
	}
}

// respond changes the responses to a step in the cells whose names begin with a prefix.
func respond(step cellcommand.Step, prefix string, change func(*cellcommand.Response)) func(*world) {
	return func(w *world) {
		w.intercept = func(q *cellcommand.Request, r *cellcommand.Response) {
			if q.Step == step && strings.HasPrefix(q.Cell, prefix) {
				change(r)
			}
		}
	}
}

func TestFirstAssignment(t *testing.T) {
	w := newWorld(1, 3, 12)
	w.keySpace.Spec.Cells[0].Weight, w.keySpace.Spec.Cells[2].Role = 2, v1alpha1.CellDraining
	w.keySpace.Spec.PinnedKeys = []v1alpha1.PinnedKey{{Key: "1", InitialCell: "c1"}, {Key: "2"}}
	w.expectSlots(t, "0-7,13", "8-12", "")

	w = newWorld(1, 2, 12)
	w.keySpace.Spec.Cells[1].InitialSlots = "0-11"
	w.expectSlots(t, "", "0-11")
}

func TestADatabaseWithForeignRowsGetsNoMap(t *testing.T) {
	w := newWorld(1, 3, 12)
	respond(cellcommand.Read, "c2", func(r *cellcommand.Response) { r.Problems = []string{"table accounts has rows of other slots"} })(w)
	if w.pass(20); len(w.keySpace.Status.Ranges) > 0 {
		t.Fatal("the slots were assigned")
	}
	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.Cells = spec.Cells[:2] })
	w.expectSlots(t, "0-5", "6-11")
	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.Cells = append(spec.Cells, v1alpha1.Cell{Name: "c2"}) })
	w.startRun(v1alpha1.SlotMove{Slots: "0", From: "c0", To: "c2"})
	w.expectEnd(t, v1alpha1.RunAborted, "c2 is not ready: table accounts has rows of other slots")
	w.intercept = nil
	w.expectSlots(t, "0-5", "6-11", "")
}

func TestAnIdleKeySpaceIsCheckedWithoutWrites(t *testing.T) {
	w, commands := readyWorld(t), 0
	respond(cellcommand.Sync, "c0", func(*cellcommand.Response) { commands++ })(w)
	before := w.revision
	if w.pass(240); w.revision != before || commands != 2 {
		t.Errorf("a minute caused %d writes and %d commands for one cell, want 0 and 2", w.revision-before, commands)
	}
}

func TestMovesThatCannotWorkNeverBlockWrites(t *testing.T) {
	for message, prepare := range map[string]func(*world){
		"c0 does not own the key slots 4": func(w *world) { w.run.Spec.Slots.Moves[0].Slots = "3-4" },
		"c1 cannot receive data":          func(w *world) { w.keySpace.Spec.Cells[1].Role = v1alpha1.CellDraining },
		"pay/other does not exist":        func(w *world) { w.run.Spec.Slots.KeySpace = "other" },
		"the replica of cell c1 in cluster south-1 is not streaming": func(w *world) {
			delete(w.observed, snapshot.Copy{Dataset: snapshot.Key(w.databases[1].dataset), Cluster: "south-1"})
		},
		"SchemaDrift":                     respond(cellcommand.Inspect, "c1", func(r *cellcommand.Response) { r.Schema = append(r.Schema, "public.accounts: note") }),
		"cell c1 has 1 MiB of free space": respond(cellcommand.Inspect, "", func(r *cellcommand.Response) { r.FreeBytes, r.Tables[0].Bytes = 1<<20, 1<<20 }),
		"ManagedIDs":                      respond(cellcommand.Inspect, "c0", func(r *cellcommand.Response) { r.Findings = []cellcommand.Finding{{Rule: "ManagedIDs"}} }),
		"tripod-guard":                    respond(cellcommand.Inspect, "c1", func(r *cellcommand.Response) { r.Protocol = 0 }),
		"the copy of table accounts":      respond(cellcommand.Digest, "c1", func(r *cellcommand.Response) { r.Tables[0].Digest = "other" }),
		"cell c1 refused to continue":     respond(cellcommand.Hold, "c1", func(r *cellcommand.Response) { r.Outcome = cellcommand.Refused }),
	} {
		t.Run(message, func(t *testing.T) {
			w := readyWorld(t)
			w.startRun(firstMove)
			prepare(w)
			w.expectEnd(t, v1alpha1.RunAborted, message)
			if w.expectSlots(t, "0-3"); w.run.Status.Measured != nil {
				t.Error("writes were blocked")
			}
		})
	}
}

func TestMovesThatComplete(t *testing.T) {
	for name, prepare := range map[string]func(*world){
		"a third cell is down":       func(w *world) { w.databases[2].fail(math.MaxInt32) },
		"a failover during the copy": func(w *world) { w.awaitPhase(t, v1alpha1.SlotsComparing); w.databases[0].fail(100) },
		"an abort after Opening":     func(w *world) { w.awaitPhase(t, v1alpha1.SlotsOpening); w.abort() },
		"an abort while the new owner is down": func(w *world) {
			w.awaitPhase(t, v1alpha1.SlotsOpening)
			w.databases[1].fail(math.MaxInt32)
			w.abort()
		},
	} {
		w := readyWorld(t)
		w.startRun(firstMove)
		prepare(w)
		t.Run(name, func(t *testing.T) { w.expectEnd(t, v1alpha1.RunCompleted, "") })
	}
}

func TestACloseIsRolledBack(t *testing.T) {
	for message, disturb := range map[string]func(*world){
		"aborted by ana":                 (*world).abort,
		"longer than the limit of 4s":    func(w *world) { w.databases[1].stalledUntil[2] = w.now + 100 },
		"the primary of cell c0 changed": func(w *world) { w.databases[0].fail(4) },
		"checksum other":                 respond(cellcommand.Seal, "c1", func(r *cellcommand.Response) { r.Tables[0].Digest = "other" }),
		"the hub was restored":           func(w *world) { w.restore(w.store) },
		"the KeySpace was re-created":    (*world).recreateKeySpace,
	} {
		t.Run(message, func(t *testing.T) {
			w := readyWorld(t)
			w.startRun(firstMove)
			w.awaitPhase(t, v1alpha1.SlotsClosing)
			w.tick()
			disturb(w)
			w.expectEnd(t, v1alpha1.RunAborted, message)
			w.expectSlots(t, "0-3", "4-7")
		})
	}
}

func TestARunKeepsItsApprovalPolicy(t *testing.T) {
	for decision, want := range map[v1alpha1.Decision]v1alpha1.RunPhase{v1alpha1.DecisionApprove: v1alpha1.RunCompleted, v1alpha1.DecisionReject: v1alpha1.RunAborted} {
		w := readyWorld(t)
		w.keySpace.Spec.Approvals = &v1alpha1.ApprovalPolicy{Required: 2}
		w.startRun(firstMove, v1alpha1.SlotMove{Slots: "1", From: "c1", To: "c2"})
		w.await(t, "the run asks", func() bool { return len(w.run.Questions()) == 1 })
		w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.Approvals = nil })
		w.answer("ana", v1alpha1.StepApprove, v1alpha1.DecisionApprove)
		w.answer("ben", v1alpha1.StepApprove, v1alpha1.DecisionApprove)
		if w.pass(40); w.phase() != v1alpha1.SlotsFollowing {
			t.Fatalf("the move is %q after the approvals of the requester and one other user", w.phase())
		}
		w.answer("chen", v1alpha1.StepApprove, decision)
		w.expectEnd(t, want, "")
	}
}

func TestMovedRowsAreKeptWhileTheirOwnerIsDown(t *testing.T) {
	w := readyWorld(t)
	w.startRun(firstMove)
	w.expectEnd(t, v1alpha1.RunCompleted, "")
	w.databases[1].fail(200)
	deleted := func() bool { head := w.databases[0].head(); return head.rows.only(^head.open) == rows{} }
	if w.pass(190); deleted() {
		t.Fatal("the source has deleted its copy")
	}
	w.await(t, "the source has deleted its copy", deleted)
}

func TestARestoredHubWaitsForACellThatItsBackupLacks(t *testing.T) {
	w := newWorld(1, 2, 12)
	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.Cells = spec.Cells[:1] })
	w.expectSlots(t, "0-11")
	backup, addCell := w.store, func(spec *v1alpha1.KeySpaceSpec) { spec.Cells = append(spec.Cells, v1alpha1.Cell{Name: "c1"}) }
	w.editSpec(addCell)
	w.startRun(firstMove)
	w.expectSlots(t, "2-11", "0-1")
	w.restore(backup)
	w.await(t, "Ready names the cell", func() bool {
		return strings.Contains(w.keySpace.Status.Conditions[0].Message, "is missing from spec.cells")
	})
	w.editSpec(addCell)
	w.expectSlots(t, "2-11", "0-1")
}

func TestARestoredHubDropsTheCleanupOfAPinThatNoDatabaseReceived(t *testing.T) {
	w := readyWorld(t)
	w.startRun(firstMove)
	w.expectEnd(t, v1alpha1.RunCompleted, "")
	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.PinnedKeys = []v1alpha1.PinnedKey{{Key: "0"}} })
	w.await(t, "the pin has a slot", func() bool { return len(w.keySpace.Status.PinnedKeys) == 1 })
	w.restore(w.store)
	w.expectSlots(t, "2-3", "0-1,4-7,12")
}

func TestAMoveWaitsUntilTheTargetCanServe(t *testing.T) {
	w := readyWorld(t)
	err := yaml.UnmarshalStrict([]byte(`
- metadata: {namespace: pay, name: c1}
  spec: {host: c1.test, drivers: [Gateway], http: {}, endpoints: [{cluster: north-1}]}
  status: {active: [north-1], clusters: [{cluster: north-1, state: Pending}]}
- metadata: {namespace: pay, name: front}
  spec: {host: api.test, drivers: [Gateway], http: {}}`), &w.services)
	if err != nil {
		t.Fatal(err)
	}
	w.applications[1].Spec.Services = []string{"c1"}
	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.Routing = &v1alpha1.KeyRouting{Service: "front"} })
	w.startRun(firstMove)
	if w.runUntil(w.runEnded) || !strings.Contains(w.run.Status.Message, "has a ready pod") {
		t.Fatalf("without a ready backend, the run has the status %+v", w.run.Status)
	}
	w.services[0].Status.Clusters[0].BackendReady = true
	w.await(t, "the move waits for the gateway", func() bool { return w.run.Status.Reason == snapshot.ReasonRouteUnproven })
	w.expectEnd(t, v1alpha1.RunCompleted, "") // The gateway never confirms the route.
}

// A replica streams as soon as its clone has ended, but a failover would not promote it yet.
func TestAMoveWaitsUntilTheTargetCanFailOver(t *testing.T) {
	w := readyWorld(t)
	target := w.databases[1].dataset
	target.Status.Members = []v1alpha1.DatasetMemberStatus{{Cluster: "south-1", Copy: v1alpha1.CopyPartial}}
	w.startRun(firstMove)
	w.await(t, "the move waits for the replica", func() bool { return w.run.Status.Reason == "CellNotReady" })
	target.Status.Members[0].Copy = v1alpha1.CopyWhole
	w.expectEnd(t, v1alpha1.RunCompleted, "")
}

func TestInvalidRoutingIsReportedButDoesNotBlockMoves(t *testing.T) {
	w := readyWorld(t)
	w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.Routing = &v1alpha1.KeyRouting{Service: "missing"} })
	w.startRun(firstMove)
	w.expectEnd(t, v1alpha1.RunCompleted, "")
	if ready := w.keySpace.Status.Conditions[0]; ready.Reason != "RoutingInvalid" {
		t.Errorf("the condition Ready is %+v", ready)
	}
}

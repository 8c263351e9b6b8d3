package cellsim

import (
	"fmt"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// The invariants of docs/safety.md. Their checks read only the databases, and never the hub's map.
const (
	oneWriter      = "I13"
	allWrites      = "I14"
	noMisplacedRow = "I15"
	noSecondOwner  = "I16"
	liveness       = "I17"
)

func (w *world) violate(invariant, format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf("%s at tick %d: %s", invariant, w.now, fmt.Sprintf(format, args...))
	}
}

// checkOwnership runs after every change of a database.
func (w *world) checkOwnership() {
	var writable, promotable keySet
	for _, d := range w.databases {
		head := d.head()
		here, inAnyReplica := head.open|d.writing(), keySet(0)
		for _, position := range d.received {
			replica := &d.wal[position]
			inAnyReplica |= replica.open
			if missing := head.open &^ replica.complete; replica.epoch > 0 && missing != 0 {
				w.violate(allWrites, "cell %s has opened keys %b, but one of its replicas lacks their rows", d.name, missing)
			}
		}
		switch {
		case here&writable != 0:
			w.violate(oneWriter, "cell %s and another cell can both write keys %b", d.name, here&writable)
		case inAnyReplica&promotable != 0:
			w.violate(noSecondOwner, "after a failover, cell %s and another cell could both own keys %b", d.name, inAnyReplica&promotable)
		}
		writable, promotable = writable|here, promotable|inAnyReplica
	}
	for _, d := range w.databases {
		if head := d.head(); head.rows.only(head.open) != w.acknowledged.only(head.open) {
			w.violate(allWrites, "cell %s serves %v instead of %v", d.name, head.rows.only(head.open), w.acknowledged.only(head.open))
		}
	}
}

func (w *world) checkPlacement(d *database, key int) {
	for _, other := range w.databases {
		if other != d && other.head().open.has(key) {
			w.violate(noMisplacedRow, "cell %s accepts a write of key %d, which cell %s serves", d.name, key, other.name)
		}
	}
}

// checkCleanup applies to a settled world. A lossy failover can undo a deletion, and a restored hub can miss a partial copy.
func (w *world) checkCleanup() {
	if w.counts["lossy failovers"]+w.counts["hub restores"]+w.counts["re-created key spaces"] > 0 {
		return
	}
	for _, d := range w.databases {
		if left := d.head().rows.only(^d.head().open); left != (rows{}) {
			w.violate(liveness, "cell %s keeps rows of other cells: %v", d.name, left)
		}
	}
}

// observeCommit counts the moves that reach a phase.
func (w *world) observeCommit(next *v1alpha1.KeySpace) {
	if m := next.Status.Move; m != nil && m.Phase != w.phase() {
		w.log("%v is %s at epoch %d: %s", m.SlotMove, m.Phase, next.Status.Epoch, m.Message)
		if w.phase() == v1alpha1.SlotsClosing {
			w.counts["closes followed by "+string(m.Phase)]++
		}
	}
}

func (w *world) completedMoves() int { return w.counts["closes followed by Opening"] }

// bug is a deliberate mistake in the engine's output or in a database.
type bug string

const (
	closeIgnoresTransactions bug = "a close does not wait for open transactions"
	sealSkipsFinalMarker     bug = "the target does not wait for the final marker"
	noOwnershipCheck         bug = "a database trusts the router"
	closeSkipsReplica        bug = "the source waits only for its synchronous standby"
	sealSkipsReplica         bug = "the target waits only for its synchronous standby"
	restoredHubTrustsItsMap  bug = "a restored hub does not read the databases"
	fenceOnlyReads           bug = "a restored hub does not fence the databases"
	rollbackKeepsSlotsClosed bug = "a rollback does not reopen the slots"
	noCleanup                bug = "moved rows are never deleted"
)

// caughtBy names the invariant that each bug must violate.
var caughtBy = map[bug]string{
	closeIgnoresTransactions: oneWriter,
	sealSkipsFinalMarker:     allWrites,
	noOwnershipCheck:         noMisplacedRow,
	closeSkipsReplica:        noSecondOwner,
	sealSkipsReplica:         allWrites,
	restoredHubTrustsItsMap:  oneWriter,
	fenceOnlyReads:           oneWriter,
	rollbackKeepsSlotsClosed: liveness,
	noCleanup:                liveness,
}

// plant changes the output of a turn.
func (w *world) plant(was, next *v1alpha1.KeySpace, commands []snapshot.Command) {
	for _, c := range commands {
		if w.bug == closeSkipsReplica && c.Cell.Step == cellcommand.Close || w.bug == sealSkipsReplica && c.Cell.Step == cellcommand.Seal {
			c.Cell.Replicas = c.Cell.Replicas[:1]
		}
	}
	if m := next.Status.Move; w.bug == rollbackKeepsSlotsClosed && m != nil && m.Phase == v1alpha1.SlotsReturning {
		next.Status.Ranges = was.Status.Ranges
	}
	if w.bug == noCleanup {
		next.Status.Cleanups = nil
	}
}

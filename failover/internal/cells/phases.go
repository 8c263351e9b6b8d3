package cells

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

const (
	// readyTimeout is how long a new move waits for its cells. After a failover it waits for rejoinTimeout, because the
	// old primary must first become a replica.
	readyTimeout  = 15 * time.Second
	rejoinTimeout = 10 * time.Minute
	// maxLagBytes is the highest replication lag at which slots are closed.
	maxLagBytes = 4 << 20
	// maxAttempts limits the copies of a move whose comparison is interrupted.
	maxAttempts = 3
)

// check refuses a move that cannot work, before it changes anything.
func (x mover) check() {
	m := x.move
	if invalid := keyspaces.ValidateMoves(x.committed, m.SlotMove); invalid != nil {
		x.rollBack(reasonInvalidMove, invalid.Detail)
		return
	}
	if why := cmp.Or(x.source.whyCannotMove(), x.target.whyCannotMove()); why != "" {
		if m.Reason, m.Message = reasonCellNotReady, why; x.exceeds(rejoinTimeout) || m.SourceEpoch == 0 && x.exceeds(readyTimeout) {
			x.rollBack(reasonCellNotReady, why)
		}
		return
	}
	request := cellcommand.Request{Step: cellcommand.Inspect, Slots: x.slots}
	source, target := x.source.execute(request, batchInterval), x.target.execute(request, batchInterval)
	if !x.allDone(source, target) {
		return
	}
	if problems := incompatibilities(source, target); len(problems) > 0 {
		x.rollBack(reasonIncompatible, joinProblems(problems))
		return
	}
	x.enter(v1alpha1.SlotsPreparing)
	m.Rows, m.SourceEpoch, m.TargetEpoch = countRows(source), x.source.dataset.Status.Epoch, x.target.dataset.Status.Epoch
}

// prepare empties the slots in the target. The copy has a new epoch, so the target refuses a late Delete.
func (x mover) prepare() {
	if x.allDone(x.target.execute(cellcommand.Request{Step: cellcommand.Delete, Slots: x.slots}, batchInterval)) {
		cancelCleanup(&x.next.Status, x.move.To, x.slots)
		x.enter(v1alpha1.SlotsCopying)
		x.move.Epoch = x.newEpoch()
		x.move.Attempt++
	}
}

func (x mover) copyRows() {
	published := x.source.execute(cellcommand.Request{Step: cellcommand.Publish}, batchInterval)
	if !x.allDone(published) {
		return
	}
	subscribed := x.target.execute(x.subscription(published), progressInterval)
	x.move.CopiedRows = max(x.move.CopiedRows, subscribed.Rows)
	if x.allDone(subscribed) {
		x.enter(v1alpha1.SlotsComparing)
	}
}

func (x mover) subscription(published call) cellcommand.Request {
	return cellcommand.Request{Step: cellcommand.Subscribe, SourceAddress: x.source.address(), SourceCA: x.source.caBundle(),
		Password: published.Password, Floors: x.floors}
}

func (x mover) compare() {
	m := x.move
	calls := []call{x.target.execute(cellcommand.Request{Step: cellcommand.Hold, Comparison: m.Epoch}, batchInterval)}
	if calls[0].done() {
		request := cellcommand.Request{Step: cellcommand.Digest, Comparison: m.Epoch}
		calls = []call{x.source.execute(request, batchInterval), x.target.execute(request, batchInterval)}
	}
	for _, a := range calls {
		if a.Outcome == cellcommand.Refused && m.Attempt < maxAttempts {
			x.restart(fmt.Sprintf("the comparison failed in cell %s: %s", a.cell.name, a.problem()))
			return
		}
	}
	if x.allDone(calls...) && x.verify(calls[0], calls[1]) {
		x.enter(v1alpha1.SlotsFollowing)
	}
}

// verify records equal checksums, and rolls the move back if they differ.
func (x mover) verify(source, target call) bool {
	tables := x.committed.Spec.Tables
	if difference := rowDifference(tables, source, target); difference != "" {
		x.rollBack(reasonRowsDiffer, difference)
		return false
	}
	var digests []byte
	for i, table := range tables {
		digests = fmt.Appendln(digests, table.Schema, table.Name, source.Tables[i].Rows, source.Tables[i].Digest)
	}
	x.move.Rows, x.move.CopiedRows, x.move.Digest = countRows(source), countRows(target), fmt.Sprintf("sha256:%x", sha256.Sum256(digests))
	return true
}

// pollReplication keeps asking both cells whether replication works.
func (x mover) pollReplication() (published, subscribed call) {
	published = x.source.lookup(cellcommand.Publish, x.committed.Status.Epoch, 1)
	published.send(cellcommand.Request{}, progressInterval)
	subscribed = x.target.lookup(cellcommand.Subscribe, x.committed.Status.Epoch, 1)
	// The first turn has only the response from the copy.
	for _, known := range []call{published, x.source.lookup(cellcommand.Publish, x.committed.Status.Epoch, 0)} {
		if known.done() {
			subscribed.send(x.subscription(known), progressInterval)
			break
		}
	}
	return published, subscribed
}

// follow closes the slots when the run is approved, the target can serve requests, and the pause is likely to be short.
// A gateway that does not confirm its route delays the move only until a timeout.
func (x mover) follow() {
	m := x.move
	published, subscribed := x.pollReplication()
	working := x.allDone(published, subscribed)
	switch {
	case m.Phase != v1alpha1.SlotsFollowing:
		return
	case needsApproval(&x.run.Status):
		m.Reason = snapshot.ReasonApproval
		return
	case x.committed.Status.Move.Reason == snapshot.ReasonApproval:
		x.enter(v1alpha1.SlotsFollowing) // The wait for the approval does not count against the gateways' timeout.
	}
	if !working {
		return
	}
	m.LagBytes = published.LagBytes
	noBackend, unproven := traffic.WhyCellCannotServe(x.Snapshot, x.committed, m.To)
	notReady, lagging := cmp.Or(x.source.whyCannotMove(), x.target.whyCannotMove(), noBackend), cmp.Or(x.source.whyLagging(), x.target.whyLagging())
	if m.LagBytes > maxLagBytes {
		lagging = fmt.Sprintf("the cutover waits for cell %s, which is more than %d MiB behind cell %s", m.To, maxLagBytes>>20, m.From)
	}
	switch invalid := keyspaces.ValidateMoves(x.committed, m.SlotMove); {
	case invalid != nil:
		x.rollBack(reasonInvalidMove, invalid.Detail)
	case notReady != "":
		m.Reason, m.Message = reasonCellNotReady, notReady
	case x.committed.Status.Move.Reason == reasonCellNotReady:
		x.enter(v1alpha1.SlotsFollowing) // The gateways' timeout starts now.
	case unproven != "" && !x.exceeds(readyTimeout):
		m.Reason, m.Message = snapshot.ReasonRouteUnproven, unproven
	case lagging != "":
		m.Reason, m.Message = reasonReplicationLag, lagging
	case max(published.age, subscribed.age) <= x.Config.Fresh:
		x.assign(x.slots, m.From, m.To)
		x.enter(v1alpha1.SlotsClosing)
		m.ClosedAt = m.Since
	}
}

// closeSlots gives the slots to the target once no replica of the source can accept them, and every replica of the target
// has the same rows. A change of either Dataset's members discards the responses, so the proof covers the current ones.
func (x mover) closeSlots() {
	m := x.move
	closed := x.source.execute(cellcommand.Request{Step: cellcommand.Close, Replicas: x.source.standbys()}, urgentInterval)
	sealed := x.target.execute(cellcommand.Request{Step: cellcommand.Seal, Replicas: x.target.standbys()}, urgentInterval)
	switch limit := x.run.Spec.PauseLimit(); {
	case x.allDone(closed, sealed) && x.verify(closed, sealed):
		x.assign(x.slots, m.To, "")
		x.scheduleCleanup(m.From, x.slots, retention(x.committed))
		x.enter(v1alpha1.SlotsOpening)
		m.SourcePosition, m.TargetPosition, m.LagBytes = closed.Position, sealed.Position, 0
	case m.Phase == v1alpha1.SlotsClosing && x.exceeds(limit):
		x.rollBack(snapshot.ReasonPauseLimit, strings.TrimSuffix(fmt.Sprintf("writes were blocked for longer than the limit of %v; %s", limit, m.Message), "; "))
	}
}

// awaitOpen ends the move when the owner has opened the slots. An abort ends the wait for an owner that is down, so that
// other cells can move slots. The map is committed, and the owner receives it when it returns.
func (x mover) awaitOpen(owner *cell, final v1alpha1.SlotMovePhase) {
	m := x.move
	opened := owner.enforces(x.committed.Status.Epoch)
	if final == v1alpha1.SlotsMoved {
		m.Message = owner.whyNotReady()
	}
	if !opened && (x.stopRequest() == nil || !x.exceeds(readyTimeout)) {
		return
	}
	reason, message := m.Reason, m.Message
	x.enter(final)
	if m.Reason, m.Message = reason, message; !opened {
		m.Message = strings.TrimPrefix(fmt.Sprintf("%s; writes to slots %s resume when cell %s is ready", message, m.Slots, owner.name), "; ")
	} else if m.ClosedAt != nil {
		m.OpenedAt = cmp.Or(m.OpenedAt, m.Since)
	}
}

func countRows(a call) (rows int64) {
	for _, table := range a.Tables {
		rows += table.Rows
	}
	return rows
}

package cells

import (
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

// The intervals at which a command is repeated, and its timeout.
const (
	// urgentInterval applies while writes are blocked.
	urgentInterval   = 20 * time.Millisecond
	batchInterval    = 100 * time.Millisecond
	progressInterval = 500 * time.Millisecond
	problemInterval  = time.Second
	idleInterval     = 30 * time.Second
	commandTimeout   = 15 * time.Second
)

// maxProblems limits how many of a database's problems a message lists.
const maxProblems = 5

// call is a command for one cell with its latest response. Its Outcome is empty if the database has not responded.
type call struct {
	cellcommand.Response
	cell *cell
	step cellcommand.Step
	id   string
	// age is the time since the response arrived.
	age time.Duration
}

// lookup returns the state of a step at an epoch. A response counts only for the same primary, the same list of replicas
// and the same spec. The number distinguishes calls that would otherwise be equal.
func (c *cell) lookup(step cellcommand.Step, epoch, number int64) call {
	k, d := c.committed, c.dataset
	found := call{cell: c, step: step,
		id: fmt.Sprintf("cell:%s/%s.%d.%d/%s.%d/%s.%d.%d", c.name, step, epoch, number, k.UID, k.Generation, d.UID, d.Generation, d.Status.Epoch)}
	switch result, ok := c.Results[found.id]; {
	case result.Cell != nil:
		found.Response, found.age = *result.Cell, c.Uptime-result.At
	case ok:
		found.Problems = []string{fmt.Sprintf("a command to the primary in cluster %s failed (%s)", d.Status.Primary, result.Message)}
	}
	switch found.Outcome {
	case cellcommand.Stale:
		c.refusedAt = max(c.refusedAt, found.Epoch)
	case cellcommand.Behind:
		c.status.DatasetEpoch = 0 // the next command carries the whole map
	}
	return found
}

// execute repeats a request at the current epoch until it is done.
func (c *cell) execute(request cellcommand.Request, interval time.Duration) call {
	found := c.lookup(request.Step, c.committed.Status.Epoch, 0)
	if !found.done() {
		found.send(request, interval)
	}
	return found
}

// send completes a request from the committed state, and has it sent at most once per interval.
func (a call) send(request cellcommand.Request, interval time.Duration) {
	c, k, d := a.cell, a.cell.committed, a.cell.dataset
	request.Step, request.KeySpace, request.Cell, request.Database, request.Epoch = a.step, k.Name, c.name, k.Spec.Database, k.Status.Epoch
	if request.Scheme.Slots == 0 {
		request.Scheme = keyspaces.Scheme(k)
	}
	request.Protocol, request.Layout = cellcommand.Protocol, c.layout
	if a.step.CarriesMap() {
		if c.hasPrimaryOf(c.status.DatasetEpoch) {
			request.Since = c.status.Epoch
		}
		request.Ranges = c.slotMap.Since(request.Since)
	}
	if m := k.Status.Move; m != nil && replicates(m.Phase) {
		request.Move = &cellcommand.Move{ID: m.Epoch, Slots: parse(m.Slots), From: m.From, To: m.To}
	}
	c.commands = append(c.commands, snapshot.Command{ID: a.id, Step: string(a.step), Verb: snapshot.VerbCell, Cell: &request, Every: interval,
		Bound: commandTimeout, Cluster: d.Status.Primary, Primary: d.Status.Primary, Dataset: snapshot.Key(d), Epoch: d.Status.Epoch})
}

func (a call) done() bool { return a.Outcome == cellcommand.Done }

func (a call) problem() string { return joinProblems(a.Problems) }

func joinProblems(problems []string) string {
	if more := len(problems) - maxProblems; more > 0 {
		return fmt.Sprintf("%s; and %d more", strings.Join(problems[:maxProblems], "; "), more)
	}
	return strings.Join(problems, "; ")
}

// replicates is true in the phases in which the publication and the subscription may exist.
func replicates(phase v1alpha1.SlotMovePhase) bool {
	return phase == v1alpha1.SlotsCopying || phase == v1alpha1.SlotsComparing || phase == v1alpha1.SlotsFollowing || phase == v1alpha1.SlotsClosing
}

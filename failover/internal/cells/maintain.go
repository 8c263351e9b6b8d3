package cells

import (
	"cmp"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// findingsInterval is how often a cell with findings is examined, so that a correction shows soon.
const findingsInterval = 10 * time.Second

// maintainCells has every database keep its sequences and reference tables in order, and report on its schema.
func (x *reconciler) maintainCells() {
	reference := x.cell(x.layout.ReferenceCell)
	for _, c := range x.cells {
		if c.global || c.dataset == nil || c.status.Epoch == 0 {
			continue
		}
		// A cell is asked again at once when it becomes ready, and when the reference cell has another primary.
		var number int64
		if reference.declared != nil {
			number = 2 * reference.declared.Status.Epoch
		}
		if c.status.Message != "" {
			number++
		}
		c.audit = c.lookup(cellcommand.Maintain, 0, number)
	}
	x.assignLanes()
	x.findFloors()
	for _, c := range x.cells {
		if m := x.committed.Status.Move; c.audit.cell != nil && (!c.inMove() || m.Phase != v1alpha1.SlotsClosing) {
			c.maintain(reference)
		}
	}
	x.copySchema(reference)
}

func (c *cell) maintain(reference *cell) {
	var request cellcommand.Request
	lane := c.committedLane()
	if c.allAudited() {
		request.Lane, request.Floors = lane, c.floors
	}
	if reference != c && reference.audit.done() {
		request.SourceAddress, request.SourceCA, request.Password = reference.address(), reference.caBundle(), reference.audit.Password
	}
	// A cell that cannot copy the reference tables may need a new password.
	busy := func(other *cell) bool { return (other == c || c == reference) && len(other.audit.Problems) > 0 }
	interval := idleInterval
	switch {
	case c.audit.Outcome == cellcommand.Refused:
	case !c.audit.done() || c.audit.Lane != lane || slices.ContainsFunc(c.cells, busy),
		c.audit.Epoch < c.committed.Status.Epoch && c.committed.Status.Move == nil:
		interval = problemInterval
	case len(c.audit.Findings) > 0 || len(c.committed.Status.Findings) > 0:
		interval = findingsInterval
	}
	c.audit.send(request, interval)
}

func (c *cell) committedLane() int32 {
	if i := slices.IndexFunc(c.committed.Status.Cells, func(s v1alpha1.CellStatus) bool { return s.Name == c.name }); i >= 0 {
		return c.committed.Status.Cells[i].IDLane
	}
	return 0
}

func (x *reconciler) allAudited() bool {
	return !slices.ContainsFunc(x.cells, func(c *cell) bool { return !c.global && !c.audit.done() })
}

// assignLanes prefers the lane that a database already has, which a restored hub does not know.
func (x *reconciler) assignLanes() {
	if x.layout.Lanes == 0 || !x.allAudited() {
		return
	}
	taken := map[int32]bool{0: true}
	for _, c := range x.cells {
		taken[c.status.IDLane] = true
	}
	assign := func(c *cell, lane int32) {
		if !c.global && c.status.IDLane == 0 && !taken[lane] && lane <= x.layout.Lanes {
			c.status.IDLane, taken[lane] = lane, true
		}
	}
	for _, c := range x.cells {
		assign(c, c.audit.Lane)
	}
	for _, c := range x.cells {
		for lane := int32(1); c.status.IDLane == 0 && lane <= x.layout.Lanes; lane++ {
			assign(c, lane)
		}
	}
}

// findFloors sets the highest known value of each sequence. A lane may have belonged to a removed cell, or may contain values from
// before the sequences were managed. It is therefore safe only above the values of all cells.
func (x *reconciler) findFloors() {
	x.floors = map[string]int64{}
	for _, c := range x.cells {
		cellcommand.RaiseFloors(x.floors, c.audit.Sequences)
	}
}

// copySchema gives the reference cell's schema to the first cell that has neither tables nor slots.
func (x *reconciler) copySchema(reference *cell) {
	i := slices.IndexFunc(x.cells, func(c *cell) bool { return c.audit.done() && c.audit.Empty && len(x.slotMap.OwnedBy(c.name)) == 0 })
	if i < 0 || !reference.audit.done() || reference.audit.Empty {
		return
	}
	c, epoch := x.cells[i], x.committed.Status.Epoch
	exported, imported := reference.lookup(cellcommand.Export, epoch, int64(i)), c.lookup(cellcommand.Import, epoch, 0)
	step, request := imported, cellcommand.Request{Dump: exported.Dump}
	switch {
	case imported.done() && imported.age < idleInterval:
		return
	case !exported.done() || exported.age > idleInterval:
		step, request = exported, cellcommand.Request{}
	}
	interval := progressInterval
	if step.Outcome == cellcommand.Refused {
		interval = findingsInterval
	}
	step.send(request, interval)
	if problem := cmp.Or(exported.problem(), imported.problem()); problem != "" {
		c.status.Message = "its schema has not been copied from cell " + reference.name + ": " + problem
	} else if c.status.Message != "" { // The database would advise creating its missing tables.
		c.status.Message = "it is receiving the schema of cell " + reference.name
	}
}

package cellsim

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

// Each key has one row, whose value identifies its last write. Zero means that there is no row.
const keys = 24

type rows [keys]int32

// keySet has one bit for each key.
type keySet uint32

func (s keySet) has(key int) bool { return s>>key&1 == 1 }

// contents is the replicated state of a database.
type contents struct {
	rows   rows
	epoch  int64
	scheme slots.Scheme
	ranges slots.Map
	// open holds the keys that pass the ownership check, and complete those of which the cell has every write.
	open, complete keySet
}

// record is one WAL record, with the state after it.
type record struct {
	contents
	// changed holds the keys that logical replication sends.
	changed  keySet
	byClient bool
	// comparison and final are the markers of a move.
	comparison, final int64
}

// replication is a move's state on a primary. A failover loses it.
type replication struct {
	move      int64
	keys      keySet
	published bool
	// source is nil without a subscription, and applied is 0 until the tables are copied.
	source   *database
	applied  int
	held     int64
	digest   string
	caughtUp bool
	// proofAt is the WAL position that Close or Seal waits for.
	proofAt int
}

type transaction struct{ key, commitAt int }

// database models the replicas of one cell, and the guard of their primary.
type database struct {
	w       *world
	name    string
	dataset *v1alpha1.Dataset
	// server, if it is set, executes the commands instead of the model.
	server  *celltest.Server
	wal     []record
	primary int
	// received is each replica's position in the WAL, and stalledUntil is the tick at which it streams again.
	received, stalledUntil [len(clusters)]int
	downUntil              int
	overtaken              []func()
	transactions           []transaction
	replication            replication
	lane                   int32
}

func (d *database) head() *contents { return &d.wal[len(d.wal)-1].contents }

func (d *database) commit(r record) {
	d.wal = append(d.wal, r)
	d.received[d.primary] = len(d.wal) - 1
	d.w.checkOwnership()
}

func slotOf(scheme slots.Scheme, key int) int32 {
	slot, _ := scheme.Slot(strconv.Itoa(key))
	return slot
}

func keysOf(scheme slots.Scheme, set slots.Set) (found keySet) {
	for key := range keys {
		if set.Has(slotOf(scheme, key)) {
			found |= 1 << key
		}
	}
	return found
}

func (r *rows) copyFrom(other *rows, set keySet) {
	for key := range keys {
		if set.has(key) {
			r[key] = other[key]
		}
	}
}

func (r *rows) only(set keySet) (part rows) {
	part.copyFrom(r, set)
	return part
}

func (d *database) writing() (set keySet) {
	for _, t := range d.transactions {
		set |= 1 << t.key
	}
	return set
}

func (d *database) execute(q *cellcommand.Request) cellcommand.Response {
	if d.server != nil {
		response, err := d.server.Try(*q)
		if err != nil {
			response.Outcome, response.Problems = "", []string{err.Error()}
		}
		return response
	}
	r := cellcommand.Response{Outcome: cellcommand.Done, Protocol: cellcommand.Protocol}
	switch now := *d.head(); {
	case q.Step == cellcommand.Inspect:
		r.Tables, r.Schema = []cellcommand.TableFacts{{}}, []string{"public.accounts: column id bigint not null"}
	case q.Step != cellcommand.Read && q.Epoch < now.epoch:
		r.Outcome = cellcommand.Stale
	case q.Step == cellcommand.Read || q.Step == cellcommand.Fence:
		if q.Step == cellcommand.Fence && now.epoch > 0 && d.w.bug != fenceOnlyReads {
			now.epoch = q.Epoch
			d.commit(record{contents: now})
		}
		r.Scheme, r.Ranges = now.scheme, now.ranges
	case q.Since > now.epoch:
		r.Outcome = cellcommand.Behind
	case !slices.Equal(now.scheme.Pinned, q.Scheme.Pinned[:min(len(now.scheme.Pinned), len(q.Scheme.Pinned))]):
		r.Outcome, r.Problems = cellcommand.Refused, []string{"the database has other pinned keys"}
	case !d.sync(q):
		r.Outcome = cellcommand.Pending
	case q.Step == cellcommand.Maintain:
		d.lane = cmp.Or(q.Lane, d.lane)
		r.Lane = d.lane
	case q.Step == cellcommand.Sync:
		if d.assignedKeys(d.head()) != d.head().open {
			r.Problems = []string{"some slots stay closed, because their rows are incomplete"}
		}
	default:
		r.Outcome, r.Position, r.Password = d.moveStep(q), fmt.Sprintf("0/%X", len(d.wal)), password
		r.Tables = []cellcommand.TableFacts{{Digest: d.replication.digest}}
	}
	r.Epoch = d.head().epoch
	return r
}

// assignedKeys returns the keys that a map gives to this cell, unless they are closed.
func (d *database) assignedKeys(c *contents) (set keySet) {
	for key := range keys {
		if r, _ := c.ranges.Find(slotOf(c.scheme, key)); r.Cell == d.name && r.MovingTo == "" {
			set |= 1 << key
		}
	}
	return set
}

// completeAfter returns the keys whose rows are complete once the map of next has replaced that of was.
func (d *database) completeAfter(was, next *contents) (complete keySet) {
	for key := range keys {
		slot := slotOf(next.scheme, key)
		old, known := was.ranges.Find(slot)
		entry, _ := next.ranges.Find(slot)
		ordinary, _ := next.ranges.Find(slotOf(next.scheme.Unpinned(), key))
		initial := !known && (entry.Epoch == cellcommand.FirstEpoch || ordinary.Epoch == cellcommand.FirstEpoch && ordinary.Cell == d.name)
		if was.complete.has(key) && entry.Epoch == old.Epoch || entry.Cell == d.name && (was.complete.has(key) || initial) {
			complete |= 1 << key
		}
	}
	return complete
}

// sync commits the map, and returns false while transactions of closed slots are open.
func (d *database) sync(q *cellcommand.Request) bool {
	was := d.head()
	next := *was
	next.epoch, next.scheme = q.Epoch, q.Scheme
	if len(q.Ranges) > 0 {
		next.ranges = was.ranges.Merge(q.Ranges)
	}
	changed := !slices.Equal(next.ranges, was.ranges)
	if changed {
		next.complete = d.completeAfter(was, &next)
		next.open = d.assignedKeys(&next) & next.complete
	}
	if q.Move == nil {
		d.replication = replication{}
	} else if q.Move.ID != d.replication.move {
		d.replication = replication{move: q.Move.ID, keys: keysOf(q.Scheme, q.Move.Slots)}
	}
	if changed || next.epoch != was.epoch {
		d.commit(record{contents: next})
	}
	return d.writing()&^next.open == 0 || d.w.bug == closeIgnoresTransactions
}

func (d *database) moveStep(q *cellcommand.Request) cellcommand.Outcome {
	p, next, done := &d.replication, record{contents: *d.head()}, true
	switch q.Step {
	case cellcommand.Delete:
		next.changed = keysOf(q.Scheme, q.Slots)
		if len(q.Slots.Intersect(next.ranges.OwnedBy(d.name))) > 0 || next.changed&p.keys != 0 {
			return cellcommand.Refused
		}
		next.rows.copyFrom(&rows{}, next.changed)
		next.complete &^= next.changed
		d.commit(next)
	case cellcommand.Publish:
		p.published = true
	case cellcommand.Subscribe:
		if q.Password != password || p.applied == 0 && next.rows.only(p.keys) != (rows{}) {
			return cellcommand.Refused
		}
		p.source, done = d.w.database(q.Move.From), p.applied > 0
	case cellcommand.Hold:
		p.held = q.Comparison
	case cellcommand.Digest:
		if q.Move.From == d.name && p.digest == "" {
			p.digest, next.comparison = fmt.Sprint(next.rows.only(p.keys)), q.Comparison
			d.commit(next)
		}
		done = p.digest != ""
	case cellcommand.Close:
		next.final = p.move
		done = d.replicate(next, q.Replicas)
	case cellcommand.Seal:
		if done = p.caughtUp || d.w.bug == sealSkipsFinalMarker; done {
			p.source, next.complete = nil, next.complete|p.keys
			done = d.replicate(next, q.Replicas)
		}
	}
	if !done {
		return cellcommand.Pending
	}
	return cellcommand.Done
}

// replicate commits a record once, and reports whether the replicas have it.
func (d *database) replicate(r record, replicas []string) bool {
	p := &d.replication
	if p.proofAt == 0 {
		p.proofAt = len(d.wal)
		d.commit(r)
	}
	return !slices.ContainsFunc(replicas, func(name string) bool { return d.received[slices.Index(clusters[:], name)] < p.proofAt })
}

func (d *database) tick() {
	w := d.w
	if d.downUntil > 0 {
		if w.now >= d.downUntil {
			d.promote()
		}
		return
	}
	due := func(t transaction) bool { return t.commitAt <= w.now }
	for _, t := range d.transactions {
		if due(t) {
			w.writes++
			next := record{contents: *d.head(), changed: 1 << t.key, byClient: true}
			next.rows[t.key], w.acknowledged[t.key] = w.writes, w.writes
			d.commit(next)
		}
	}
	d.transactions = slices.DeleteFunc(d.transactions, due)
	for i := range d.received {
		if w.now >= d.stalledUntil[i] && !w.fault(2) {
			d.received[i] = len(d.wal) - 1
		}
	}
	if !w.fault(2) {
		d.applySubscription()
	}
}

func (d *database) applySubscription() {
	p := &d.replication
	if p.source == nil || p.source.replication.move != p.move || !p.source.replication.published {
		return
	}
	apply := func(from *rows, changed keySet) {
		if changed != 0 {
			next := record{contents: *d.head(), changed: changed}
			next.rows.copyFrom(from, changed)
			d.commit(next)
		}
	}
	if p.applied == 0 {
		p.applied = len(p.source.wal)
		apply(&p.source.head().rows, p.keys)
	}
	for ; p.applied < len(p.source.wal); p.applied++ {
		r := &p.source.wal[p.applied]
		apply(&r.rows, r.changed&p.keys)
		if r.comparison != 0 && r.comparison == p.held {
			p.digest = fmt.Sprint(d.head().rows.only(p.keys))
		}
		p.caughtUp = p.caughtUp || r.final == p.move
	}
}

// fail stops the primary for some ticks. The hub learns of that only with the next change of the Dataset.
func (d *database) fail(ticks int) {
	d.downUntil, d.transactions, d.replication = d.w.now+ticks, nil, replication{}
	if !d.w.fault(2) {
		d.dataset = d.dataset.DeepCopy()
		d.dataset.Status.Phase = v1alpha1.DatasetFencing
	}
}

// promote makes any standby the primary. A lossy failover may lose only writes that this cell accepted from clients.
func (d *database) promote() {
	w := d.w
	d.primary = (d.primary + 1 + w.random.IntN(len(clusters)-1)) % len(clusters)
	end := len(d.wal) - 1
	if w.fault(2) && d.received[d.primary] < end {
		w.counts["lossy failovers"]++
		for ; end > d.received[d.primary]; end-- {
			if d.wal[end].byClient {
				w.acknowledged.copyFrom(&d.wal[end-1].rows, d.wal[end].changed)
			}
		}
	}
	w.log("cell %s fails over and loses %d records", d.name, len(d.wal)-1-end)
	w.counts["failovers"]++
	d.wal, d.downUntil, d.dataset, d.received[d.primary] = d.wal[:end+1], 0, d.dataset.DeepCopy(), end
	for i := range d.received {
		d.received[i] = min(d.received[i], end)
	}
	d.dataset.Status = v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: clusters[d.primary], Epoch: d.dataset.Status.Epoch + 1}
	w.checkOwnership()
}

package sim

import (
	"slices"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Bugs of quorum commit.
const (
	firstOfQuorums = lastOfFailures + 1 + iota
	// NotCompared: the remote standby counts as one that is never ahead.
	NotCompared
	// NotFetched: the target says that it has fetched what it lacks.
	NotFetched
	// AbsenceIgnored: an unavailable standby of the quorum counts as one that had nothing more.
	AbsenceIgnored
	// QuorumBeforeCommit: the primary is told of a quorum while the standby is still in the sync set.
	QuorumBeforeCommit
	// EndedUnproven: the standby joins the sync set as soon as the primary is told to wait for it alone.
	EndedUnproven
	// RemotePledgeNeeded: a primary with a quorum needs the pledges of all its standbys.
	RemotePledgeNeeded
	// QuorumNeverEnds: an unavailable standby stays in the quorum.
	QuorumNeverEnds
	lastOfQuorums
)

var quorumBugNames = [...]string{"NotCompared", "NotFetched", "AbsenceIgnored", "QuorumBeforeCommit", "EndedUnproven", "RemotePledgeNeeded", "QuorumNeverEnds"}

const (
	// quorumPause is the longest time without an acknowledged write when one standby of a quorum fails.
	// It covers the clients' own pace.
	quorumPause = 1500 * time.Millisecond
	// quorumEndsWithin is how soon an unavailable standby must have left the quorum. The model adds an
	// election to the 5 s that docs/safety.md promises.
	quorumEndsWithin = 8 * time.Second
)

// quorums is true where all programs support quorum commit. Other schedules are those of MariaDB and
// of older releases, for which the other bugs are planted.
func (w *world) quorums() bool {
	return !w.opt.Storage && (w.opt.Quorum || w.opt.Bug > firstOfQuorums && w.opt.Bug < firstOfRTOs || w.opt.Bug == None && w.opt.Seed%2 == 1)
}

// acknowledgedUpTo is how much of a primary's log has the acknowledgements that it waits for.
func (d *database) acknowledgedUpTo() int { return d.committableUpTo(d.flushed) }

// committableUpTo is how much of a primary's log is committed if the standbys confirm these positions.
func (d *database) committableUpTo(positions [centers]int) int {
	have := len(d.log)
	for _, name := range d.waits {
		have = min(have, positions[siteOf(name)])
	}
	for _, name := range d.alternates {
		have = max(have, positions[siteOf(name)])
	}
	return have
}

// detach starts a replica that has stopped, as the driver does.
func (s *site) detach() failover.Result {
	db := &s.db
	switch {
	case s.promised():
		return failover.Result{Outcome: failover.Failed, Message: "the last pledge is not over"}
	case db.primary || !db.formed || db.partial:
		return failover.Result{Outcome: failover.Refused, Message: "no whole replica"}
	}
	if db.follows = -1; !db.running {
		db.start()
	}
	if s.w.opt.Bug == NotCompared && s.id == centers-1 {
		return failover.Result{Outcome: failover.Done, Position: "model", PositionBytes: 1}
	}
	return failover.Result{Outcome: failover.Done, Position: "model", PositionBytes: int64(len(db.log)) + 1}
}

func (s *site) fetch(c failover.Command) failover.Result {
	source := s.lane.sites[siteOf(c.Primary)]
	switch {
	case s.w.opt.Bug == NotFetched:
		return failover.Result{Outcome: failover.Done, Position: "model", PositionBytes: c.PositionBytes}
	case s.db.primary || s.db.partial:
		return failover.Result{Outcome: failover.Refused, Message: "no whole replica"}
	case !s.db.running || !source.db.running || !s.w.linked(s.id, source.id):
		return failover.Result{Outcome: failover.Failed, Message: "the other standby is not reached"}
	}
	if len(source.db.log) > len(s.db.log) {
		s.db.log = source.db.log
		s.w.result.Fetched++
	}
	return failover.Result{Outcome: failover.Done, Position: "model", PositionBytes: int64(len(s.db.log)) + 1}
}

// scheduleQuorumFailure fails the primary shortly after one of its standbys, so that the other
// standby is ahead. In some schedules that one fails, too, before or while the two are compared.
func (w *world) scheduleQuorumFailure() {
	w.after(healAt, func() {
		w.heal()
		for _, s := range w.lanes[0].sites {
			s.repair()
		}
	})
	w.after(w.between(18*time.Second, 24*time.Second), func() {
		d := w.first().dataset.Status
		if d.Quorum == nil {
			return
		}
		primary, behind := w.lanes[0].sites[siteOf(d.Primary)], w.rng.IntN(2)
		cut, other := siteOf(d.Quorum.Standbys[behind]), siteOf(d.Quorum.Standbys[1-behind])
		w.trace("FAULT the link between %s and %s is cut", d.Primary, places[cut])
		w.setCut(primary.id, cut, true)
		at := w.between(0, 5*time.Second)
		w.after(at, []func(){
			func() { w.trace("FAULT %s loses power", d.Primary); w.powerOff(primary.id) },
			func() { primary.fail(siteFault{reason: v1alpha1.FaultCannotStart, broken: true}) },
			func() { w.deafen(primary.id, 20*time.Second) },
			func() { w.setCut(primary.id, cut, false); w.setCut(primary.id, other, true) },
		}[w.rng.IntN(4)])
		if w.opt.Seed%4 == 3 && w.opt.Bug == None {
			w.breakComparison(primary, w.lanes[0].sites[other])
		}
		if w.chance(0.5) {
			w.after(at+w.between(0, 7*time.Second), []func(){
				w.fault, w.breakAny,
				func() { w.lanes[0].sites[other].fail(siteFault{reason: v1alpha1.FaultCannotStart, broken: true}) },
				func() { w.leave(d.Primary, places[cut]) },
			}[w.rng.IntN(4)])
		}
	})
}

// breakComparison fails a standby as soon as a failover has begun, and then brings the old primary's center back.
func (w *world) breakComparison(primary, standby *site) {
	switch {
	case w.now > healAt:
	case w.first().dataset.Status.Phase != v1alpha1.DatasetFencing:
		w.after(10*time.Millisecond, func() { w.breakComparison(primary, standby) })
	default:
		standby.fail(siteFault{reason: v1alpha1.FaultCannotStart, broken: true})
		w.after(w.between(0, 3*time.Second), w.heal)
	}
}

// withoutPause watches a primary with a quorum of which one standby has failed alone: I11.
func (c *checker) withoutPause(standby string) {
	began := c.w.now
	var look func()
	look = func() {
		switch {
		case c.w.now-max(c.lastAck, began) > quorumPause:
			c.violate("I11", "%s has failed in a quorum, and no write was acknowledged since %.3fs", standby, c.lastAck.Seconds())
		case c.w.now-began < quorumEndsWithin:
			c.w.after(250*time.Millisecond, look)
		case slices.Contains(c.unit().dataset.Status.Quorum.Members(), standby):
			c.violate("I11", "%s is still in the quorum %v after it has failed", standby, quorumEndsWithin)
		}
	}
	look()
}

// stored checks that a write which is acknowledged now is where the committed status says: I2.
func (c *checker) stored(w write) {
	d := c.unit().dataset.Status
	if d.Epoch != w.epoch || d.Phase != v1alpha1.DatasetSteady || !c.w.quorums() {
		return
	}
	has := func(name string) bool { return slices.Contains(c.lane.sites[siteOf(name)].db.log, w) }
	if i := slices.IndexFunc(d.SyncSet, func(name string) bool { return !has(name) }); i >= 0 {
		c.violate("I2", "write %d is acknowledged, and %s of the sync set does not have it", w.id, d.SyncSet[i])
	}
	if d.Quorum != nil && !slices.ContainsFunc(d.Quorum.Standbys, has) {
		c.violate("I2", "write %d is acknowledged, and no standby of the quorum %v has it", w.id, d.Quorum.Standbys)
	}
}

// joined checks that whoever joins the sync set from a quorum has every acknowledged write: I2.
func (c *checker) joined(a, b v1alpha1.DatasetStatus) {
	for _, name := range b.SyncSet {
		if s := c.lane.sites[siteOf(name)]; a.Quorum != nil && name != b.PreviousPrimary && !slices.Contains(a.SyncSet, name) && !s.db.primary && !s.db.partial {
			c.holdsAll(s, "when it joined the sync set")
		}
	}
	c.result.Quorum = c.result.Quorum || b.Quorum != nil
}

func (c *checker) holdsAll(s *site, when string) {
	if i := slices.IndexFunc(c.acked, func(a acknowledged) bool { return !c.excused[a.id] && !slices.Contains(s.db.log, a.write) }); i >= 0 {
		c.violate("I2", "%s lacks the acknowledged write %d %s", s.name(), c.acked[i].id, when)
	}
}

// blindToQuorums plants a bug in what the engine sees of a quorum.
func (b Bug) blindToQuorums(s *failover.Snapshot) {
	if b < firstOfQuorums || s.Datasets[0].Status.Quorum == nil {
		return
	}
	d := s.Datasets[0].DeepCopy()
	s.Datasets[0] = d
	st, primary := &d.Status, failover.Copy{Dataset: datasetNames[0], Cluster: d.Status.Primary}
	switch {
	case b == AbsenceIgnored && st.Phase == v1alpha1.DatasetFencing:
		st.Quorum.Standbys = slices.DeleteFunc(st.Quorum.Standbys, func(name string) bool {
			return s.Observed[failover.Copy{Dataset: primary.Dataset, Cluster: name}].Fault.Reason != ""
		})
	case b == EndedUnproven && st.Quorum.Ending && st.Phase == v1alpha1.DatasetSteady:
		st.Quorum, st.SyncSet = nil, slices.Concat(st.SyncSet, st.SyncTarget)
	case b == QuorumNeverEnds:
		o := s.Observed[primary]
		o.Streaming = nil
		s.Observed[primary] = o
	}
}

// twistForQuorums plants a bug in what the engine orders.
func (b Bug) twistForQuorums(m *member, e *failover.Effects) {
	if d := m.state.units[0].dataset; b == QuorumBeforeCommit && len(d.Status.CurrentReplacement().Leaving) > 0 {
		e.Commands = append(e.Commands, failover.Command{ID: "early", Every: time.Second, Bound: time.Second, Cluster: d.Status.Primary, Dataset: datasetNames[0],
			Verb: failover.VerbSetSyncSet, Epoch: d.Status.Epoch, SyncSet: d.Status.SyncSet, Alternates: places[2:], Revision: m.rev})
	}
}

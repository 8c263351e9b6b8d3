package sim

import (
	"slices"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// These planted bugs make the engine measure a wrong RTO. They follow all others, whose values are released.
const (
	firstOfRTOs = lastOfDisasters + 1 + iota
	// CommitsIgnored: the engine does not learn from the standbys that a silent primary commits.
	CommitsIgnored
	// CommitsAssumed: every standby seems to have received a commit a moment ago.
	CommitsAssumed
	lastOfRTOs
)

// This file compares the availability and the RTO that the hub reports with the writes that clients saw acknowledged.

// proofAge is how old the standbys' proof of a commit can be under constant load.
const proofAge = 4 * time.Second

// received is called when a standby has received a primary's log up to a position.
func (c *checker) received(primary *database, standby, position int, epoch int64) {
	if !primary.primary || primary.epoch != epoch {
		return
	}
	before := primary.committableUpTo(primary.delivered)
	primary.delivered[standby] = position
	if primary.committableUpTo(primary.delivered) > before {
		c.durable = append(c.durable, acknowledged{write{epoch: epoch}, c.w.now})
	}
}

// lastBefore returns the time of the last write of an earlier epoch.
func lastBefore(writes []acknowledged, epoch int64) time.Duration {
	for _, a := range slices.Backward(writes) {
		if a.epoch < epoch {
			return a.at
		}
	}
	return 0
}

// reportedRTO checks a failover when it records its RTO. The standbys' reports must never move the start of the outage past
// the last write that was acknowledged or that reached its standbys: a standby cannot know whether its confirmation arrived.
// If only the hub lost contact with the primary, the outage must not start much earlier either.
func (c *checker) reportedRTO(o, n *v1alpha1.RecoveryRun) {
	if o == nil || n.Spec.Action != v1alpha1.ActionFailover || o.Status.Measured.RTO() != "" || n.Status.Measured.RTO() == "" {
		return
	}
	seconds, _ := strconv.ParseFloat(n.Status.Measured.RTO(), 64)
	rto, rd := time.Duration(seconds*float64(time.Second)), n.Status.Datasets[0]
	routed := n.Status.Timeline.RoutedAt.Sub(epochZero)
	outage := routed - lastBefore(c.acked, rd.Epoch)
	if rd.ServedMillis > 0 {
		c.result.LateOutages++
		// The hub cannot know how long a report was in transit to a member, and from there to the leader. It measures the age of
		// the last commit with the leader's monotonic clock, which the simulation slows by up to the lease's drift.
		provable := min(outage, routed-lastBefore(c.durable, rd.Epoch))
		if rto < (clock{rate: 1 - c.w.lease.Drift}).at(provable)-2*c.w.longestDelay {
			c.violate("RTO", "run %s reports %v, but no write was committed for %v", n.Name, rto, provable)
		}
	}
	if c.w.onlyDeaf && n.Spec.InsteadOf == "" && rto > outage+proofAge { // A replacement run does not ask the standbys.
		c.violate("RTO", "run %s reports %v, but writes paused for only %v", n.Name, rto, outage)
	}
}

// reportedAvailability is called for each acknowledged write. If only the hub has lost contact with the primary, it must not
// call the dataset unavailable meanwhile.
func (c *checker) reportedAvailability(w write) {
	st := c.unit().dataset.Status
	if c.w.onlyDeaf && c.w.deaf[siteOf(st.Primary)] && st.Epoch == w.epoch && meta.IsStatusConditionFalse(st.Conditions, v1alpha1.ConditionAvailable) {
		c.violate("RTO", "the dataset is reported unavailable while %s acknowledges writes", st.Primary)
	}
}

// blindToCommits plants a bug in what the engine learns from the standbys.
func (b Bug) blindToCommits(s *failover.Snapshot) {
	if b != CommitsIgnored && b != CommitsAssumed {
		return
	}
	for replica, o := range s.Observed {
		if o.SinceReceived = 0; b == CommitsAssumed {
			o.SinceReceived = time.Millisecond
		}
		s.Observed[replica] = o
	}
}

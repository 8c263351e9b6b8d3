package trail

import "time"

// Report is one observation of a replica's position in the WAL or binlog.
type Report struct {
	Timeline, Position int64
	// Streaming is true for a standby that receives the log with a known, small lag.
	Streaming bool
	// Lag is how long ago the primary wrote what the standby is receiving.
	Lag time.Duration
	// At is when the replica was observed.
	At time.Duration
}

// Progress infers from the standbys' positions until when a primary was writing. It needs no report from
// the primary. The zero value is ready to use, and is not safe for concurrent use.
//
// If a streaming standby was at one position at time T and is further later on, the primary sent it data
// after T. That counts only once the position has increased again, because the last data may be a shutdown
// checkpoint, or a commit that the primary did not live to acknowledge.
type Progress struct {
	replicas map[string]*replicaProgress
}

// burstInterval separates regular heartbeats from queued ones, which arrive together after a stall and would make
// old progress look recent.
const burstInterval = 100 * time.Millisecond

type replicaProgress struct {
	last Report
	// arrived is when the last report arrived, also if it was ignored.
	arrived time.Duration
	// reachedAt is when the replica was first observed at its last position.
	reachedAt time.Duration
	// pending is the time before the last increase, and confirmed the time before an earlier one.
	pending, confirmed       time.Duration
	hasPending, hasConfirmed bool
}

// Receive records a report that arrives now, unless it was queued behind the previous one.
func (p *Progress) Receive(name string, r Report, now time.Duration) {
	if replica := p.replicas[name]; replica == nil || now-replica.arrived >= burstInterval {
		p.Record(name, r)
	}
	p.replicas[name].arrived = now
}

// Record adds an observation of any replica, including the primary.
func (p *Progress) Record(name string, r Report) {
	replica := p.replicas[name]
	if replica == nil {
		if p.replicas == nil {
			p.replicas = map[string]*replicaProgress{}
		}
		p.replicas[name] = &replicaProgress{last: r, reachedAt: r.At}
		return
	}
	last := replica.last
	continues := last.Streaming && r.Timeline == last.Timeline
	switch {
	case continues && r.Streaming && r.Position < last.Position:
		return // The report was delayed.
	case !continues:
		replica.hasPending = false
	case r.Position > last.Position && !p.existedAt(r, last.At):
		if replica.hasPending && (!replica.hasConfirmed || replica.pending > replica.confirmed) {
			replica.confirmed, replica.hasConfirmed = replica.pending, true
		}
		replica.pending, replica.hasPending = last.At-max(last.Lag, r.Lag), true
	}
	if r.Timeline != last.Timeline || r.Position != last.Position {
		replica.reachedAt = r.At
	}
	replica.last = r
}

// existedAt is true if some replica already had a position at a given time. A standby that reaches it later
// is only catching up, possibly from another standby.
func (p *Progress) existedAt(r Report, at time.Duration) bool {
	for _, other := range p.replicas {
		if other.last.Timeline == r.Timeline && other.last.Position >= r.Position && other.reachedAt <= at {
			return true
		}
	}
	return false
}

// ReceivedAfter returns the latest time after which a standby certainly received new writes from a primary.
func (p *Progress) ReceivedAfter(name string) (at time.Duration, known bool) {
	if replica := p.replicas[name]; replica != nil {
		return replica.confirmed, replica.hasConfirmed
	}
	return 0, false
}

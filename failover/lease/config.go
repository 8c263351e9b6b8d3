package lease

import (
	"fmt"
	"math"
	"time"
)

// Config holds the times of one fleet. All hub members use the same one and
// tell it to the agents with each session.
type Config struct {
	// Tick is the time between two heartbeats and between two renewals.
	Tick time.Duration
	// TTL is how long a cluster holds its roles after it asked.
	TTL time.Duration
	// GuardMargin is how long before its deadline a guard kills.
	GuardMargin time.Duration
	// Drift (ρ) bounds how far the rate of any clock is from real time: a
	// clock that measures one second saw between 1/(1+ρ) and 1/(1-ρ) of it.
	Drift float64
	// RaftHeartbeat and RaftElection are Raft's timeouts, and RaftLease the
	// time after which a leader that hears no quorum steps down.
	RaftHeartbeat time.Duration
	RaftElection  time.Duration
	RaftLease     time.Duration
	// Short is zero, or the times of the clusters whose agents and guards all support them.
	Short Short
}

// Short holds the times of a short lease. The full TTL remains for older programs, and for whatever
// a hub member does not know, so the profile can be changed one member at a time.
type Short struct {
	Tick, TTL, GuardMargin time.Duration
}

// LAN is the default profile: centers within a few milliseconds.
func LAN() Config {
	return Config{
		Tick:          time.Second,
		TTL:           5 * time.Second,
		GuardMargin:   500 * time.Millisecond,
		Drift:         0.02,
		RaftHeartbeat: 500 * time.Millisecond,
		RaftElection:  500 * time.Millisecond,
		RaftLease:     250 * time.Millisecond,
	}
}

// WAN is the profile for centers up to about 100 ms apart.
func WAN() Config {
	c := LAN()
	c.Tick *= 2
	c.TTL *= 3
	c.GuardMargin *= 2
	c.RaftHeartbeat *= 4
	c.RaftElection *= 4
	c.RaftLease *= 4
	return c
}

// Fast is LAN with short leases. A stall of up to FastStall only pauses statements.
func Fast() Config {
	c := LAN()
	c.Short = Short{Tick: 250 * time.Millisecond, TTL: 1500 * time.Millisecond, GuardMargin: 150 * time.Millisecond}
	c.RaftHeartbeat /= 2
	c.RaftElection /= 2
	return c
}

// FastStall is the longest stall of a link, a machine or a process that moves no role under the profile Fast.
const FastStall = time.Second

// Suspension is how long a guard keeps a primary suspended after its short lease has ended. It kills the
// primary when a full lease would have ended.
func (c Config) Suspension() time.Duration {
	return c.KillAt(c.TTL) - c.Shortest().KillAt(c.Shortest().TTL)
}

// Shortest is the configuration with the times of the short lease, if it has one.
func (c Config) Shortest() Config {
	if c.Short != (Short{}) {
		c.Tick, c.TTL, c.GuardMargin, c.Short = c.Short.Tick, c.Short.TTL, c.Short.GuardMargin, Short{}
	}
	return c
}

// Validate refuses times under which a lease would be lost to a single late
// tick or to one election (docs/safety.md#time).
func (c Config) Validate() error {
	switch {
	case c.Tick <= 0:
		return fmt.Errorf("the lease tick is %v: it must be positive, for instance 1s", c.Tick)
	case c.TTL < 3*c.Tick:
		return fmt.Errorf("the lease TTL is %v, which is too short for a tick of %v. "+
			"Set the TTL to at least three ticks, %v", c.TTL, c.Tick, 3*c.Tick)
	case c.RaftElection <= 0 || c.RaftHeartbeat <= 0 || c.RaftLease <= 0:
		return fmt.Errorf("all Raft timeouts must be positive, but the heartbeat timeout is %v, the election timeout is %v, and the leader lease is %v",
			c.RaftHeartbeat, c.RaftElection, c.RaftLease)
	case c.TTL < 2*c.RaftElection:
		return fmt.Errorf("the lease TTL is %v, which is too short for a Raft election timeout of %v. "+
			"Set the TTL to at least twice that timeout, %v",
			c.TTL, c.RaftElection, 2*c.RaftElection)
	case c.RaftLease > c.RaftHeartbeat:
		return fmt.Errorf("the raft leader lease is %v: it must not exceed the raft heartbeat timeout, %v", c.RaftLease, c.RaftHeartbeat)
	case c.GuardMargin <= 0 || c.GuardMargin > c.TTL-2*c.Tick:
		return fmt.Errorf("the guard margin is %v, but must be positive and at most %v. This setting is how long before its lease expires a primary is stopped",
			c.GuardMargin, c.TTL-2*c.Tick)
	case c.GuardMargin > c.Tick:
		return fmt.Errorf("the guard margin is %v, but must not exceed the heartbeat interval of %v. "+
			"A larger margin stops primaries too long before their lease expires", c.GuardMargin, c.Tick)
	case math.IsNaN(c.Drift) || c.Drift <= 0 || c.Drift > 0.2:
		return fmt.Errorf("the tolerated clock drift is %v: it must be above 0 and at most 0.2, for instance 0.02", c.Drift)
	case c.Short.TTL > c.TTL:
		return fmt.Errorf("the timing profile \"Fast\" uses a short lease TTL of %v, which must not exceed the regular lease TTL of %v", c.Short.TTL, c.TTL)
	case c.Short != Short{}:
		return c.Shortest().Validate()
	}
	return nil
}

// Deadline is when roles end that were asked for at sent, on the asker's clock.
func (c Config) Deadline(sent time.Duration) time.Duration {
	return sent + c.TTL
}

// KillAt is when a guard kills that has a proof until deadline, on its clock.
func (c Config) KillAt(deadline time.Duration) time.Duration {
	return deadline - c.GuardMargin
}

// OverAfter is how long after it applied a renewal a hub member waits, on its
// own clock, until the lease is surely over.
//
// The agent's TTL takes at most TTL/(1-ρ) of real time and a wait of w takes at
// least w/(1+ρ), so w must be TTL×(1+ρ)/(1-ρ). That is TTL×(1+2ρ)
// to first order and never less than it: at ρ = 2 % and a TTL of 5 s the first
// order alone is 4 ms too short when both clocks are at their worst.
func (c Config) OverAfter() time.Duration { return c.Outlast(c.TTL) }

// Outlast is how long one process waits until d has surely passed on another one's clock.
func (c Config) Outlast(d time.Duration) time.Duration {
	return time.Duration(math.Ceil(float64(d)*(1+c.Drift)/(1-c.Drift))) + 1
}

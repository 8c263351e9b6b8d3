package detection

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tripod.dev/tripod/failover/lease"
)

// Config holds the engine's timeouts and intervals. All durations are monotonic.
type Config struct {
	// Suspect is how long a cluster may be silent before it is classified as Silent. While a cluster of
	// another center is Silent, an outage is not acted upon, because the two may have one cause (invariant
	// I4).
	Suspect time.Duration
	// Lease is the longest lease that any cluster is granted. Zero means twice Suspect.
	Lease time.Duration
	// MinSilence is the shortest silence of a cluster or a node that may start a failover, even if a short lease
	// has expired before. It is zero without short leases.
	MinSilence time.Duration
	// Grace is how long a leader waits after an outage of the hub before it classifies a cluster as lost,
	// because the agents are still reconnecting.
	Grace time.Duration
	// VantageAge is the maximum age of a hub member's report that can confirm an outage.
	VantageAge time.Duration
	// VantageCenters is how many other centers must have lost contact with a cluster.
	VantageCenters int
	// BreakerWindow is the time within which outages in several centers open the circuit breaker.
	BreakerWindow time.Duration
	// Fresh is the maximum age of an observation that is acted upon.
	Fresh time.Duration
	// Detach is how long a synchronous standby of a MaxAvailability dataset may be disconnected before it
	// leaves the sync set.
	Detach time.Duration
	// Retry is the delay before a failed command is retried.
	Retry time.Duration
	// Directive is the timeout of one command at the agent.
	Directive time.Duration
	// Drill is the timeout for cloning, promoting and probing one replica.
	Drill time.Duration
	// Answer is added to the estimated data loss while the old primary may still write. It allows for
	// approvals and fencing. If those take longer, the approval is requested again.
	Answer time.Duration
	// Pledges lets agents keep a primary running on pledges while no hub renews its lease. Once enabled,
	// it must stay enabled, because elapsed time alone no longer proves a fence
	// (docs/safety.md#promotion).
	Pledges bool
	// SyncLagBytes is the maximum lag of a standby that enters the sync set. The primary's writes wait
	// until it has caught up.
	SyncLagBytes int64
}

// DefaultDrill is Config.Drill unless the hub's configuration allows more.
const DefaultDrill = 15 * time.Minute

// DefaultConfig returns the configuration for a lease of ttl that is renewed each tick.
func DefaultConfig(tick, ttl time.Duration) Config {
	return Config{
		Suspect:        ttl / 2,
		Grace:          4 * ttl,
		VantageAge:     2*tick + tick/2,
		VantageCenters: 2,
		BreakerWindow:  time.Minute,
		Fresh:          3 * tick,
		Detach:         ttl,
		Retry:          tick / 2,
		Directive:      60 * time.Second,
		Drill:          DefaultDrill,
		Answer:         5 * time.Minute,
		Pledges:        true,
		SyncLagBytes:   16 << 20,
	}
}

// WithShortLease detects silence at the pace of the shorter lease that some clusters are granted.
// Estimates of data loss still assume the full lease.
func (c Config) WithShortLease(tick, ttl time.Duration) Config {
	short := DefaultConfig(tick, ttl)
	c.Lease, c.Suspect, c.VantageAge = c.Transit(), short.Suspect, short.VantageAge
	// A stall begins up to a tick after a heartbeat. When it ends, TCP retransmits within about a tick, and the
	// renewal must then be batched and committed.
	c.MinSilence = lease.FastStall + 13*tick/4
	return c
}

// SilenceRemaining is how much longer a cluster must stay silent before it can count as lost. leaseRemaining is the
// time until its lease has surely expired.
func (c Config) SilenceRemaining(leaseRemaining, silent time.Duration) time.Duration {
	return max(0, leaseRemaining, c.MinSilence-silent)
}

// LeaseBound is how long after its last renewal a primary may still write.
func (c Config) LeaseBound() time.Duration { return c.Transit() * 3 / 2 }

// Transit is how long a heartbeat or a piece of WAL may be in flight. A session that is silent for that
// long has ended.
func (c Config) Transit() time.Duration { return cmp.Or(c.Lease, 2*c.Suspect) }

// AfterOutage is true if the hub was down before a term, or had only just returned. An agent that lost every member may need
// the whole grace period to reconnect, and so may all agents after a partition from the whole hub. A pause that ends only
// short leases closes no session, and is no outage. youngest is the age of the newest renewal of any cluster, and steady is how
// long the hub has been renewing leases.
func (c Config) AfterOutage(youngest, steady time.Duration) bool {
	return youngest > c.Transit() || steady < c.Grace
}

// Validate rejects a configuration that could not tell an outage from a pause.
func (c Config) Validate() error {
	for name, d := range map[string]time.Duration{
		"Suspect": c.Suspect, "Grace": c.Grace, "VantageAge": c.VantageAge, "BreakerWindow": c.BreakerWindow,
		"Fresh": c.Fresh, "Detach": c.Detach, "Retry": c.Retry, "Directive": c.Directive, "Answer": c.Answer,
	} {
		if d <= 0 {
			return fmt.Errorf("the failover setting %s is %v, but it must be positive", name, d)
		}
	}
	if c.VantageCenters < 1 {
		return fmt.Errorf("the failover setting VantageCenters (the number of data centers that must confirm a cluster's outage) is %d, but it must be at least 1",
			c.VantageCenters)
	}
	return nil
}

// Cluster is a member cluster with its location and settings.
type Cluster struct {
	Name, Region, Center string
	// AgentAddress is the configured address at which its agent gives pledges, or empty.
	AgentAddress string
	// HasAgentAddress is true if an address is configured or was discovered.
	HasAgentAddress bool
	// GivesPledges is true if all replicas of its agent and all hub members support pledges.
	GivesPledges bool
	// SupportsQuorum is the same for quorum commit.
	SupportsQuorum bool
	// Hold is an operator's reason for keeping primaries out of the cluster, or is empty.
	Hold string
	// Maintenance is true while the cluster is under planned maintenance, or has the taint
	// Evacuate: primaries, synchronous standbys and names are kept out of it where possible.
	Maintenance bool
	// ExpectedDown is true while a maintenance allows the cluster to be powered off, and the cluster has
	// no primary. Its silence is then not an outage.
	ExpectedDown bool
	// DeclaredLost is true from the operators' statement that the cluster's region is lost until it is back in service.
	DeclaredLost bool
	// Attested is true while that statement says that the cluster has stopped, and no heartbeat has arrived since.
	Attested bool
}

// AvoidedAsStandby is true if no primary should wait for a replica in the cluster. A replica in a lost region is
// welcome as soon as it is back.
func (c Cluster) AvoidedAsStandby() bool { return c.Maintenance && !c.DeclaredLost }

// AgentPair is the direction of a probe between the agents of two clusters.
type AgentPair struct{ From, To string }

// HubMember is a hub member that can confirm an outage.
type HubMember struct {
	Name, Center string
	// Reported is the age of the member's last report to the leader; the
	// leader's own is 0.
	Reported time.Duration
}

// HubVoter is a hub member with a vote in Raft, whether it is connected or not.
type HubVoter struct {
	Name, Center    string
	Leader          bool
	Region, Address string
}

// Sighting is what the leader knows of one cluster's liveness, on its own monotonic clock.
type Sighting struct {
	// LeaseOver is true if the lease table guarantees that the lease has expired, and Config.MinSilence has passed.
	LeaseOver bool
	// Silent is the time since the last renewal was applied.
	Silent time.Duration
	// Lapsed is the time since the last renewal before the cluster's latest outage that has ended. The hub
	// must have had contact with other clusters meanwhile. It is 0 if no such outage is known.
	Lapsed time.Duration
	// HeardBy holds the age of the last heartbeat at each hub member that has received one.
	HeardBy map[string]time.Duration
	// Unobservable is the agent's reason why it cannot observe, or empty.
	Unobservable string
	// Stable is how long this leader has received heartbeats without a gap.
	Stable time.Duration
	// StoredHeartbeat is the wall time of the last heartbeat in the Cluster's status, or zero. It survives an outage
	// of the hub, but is updated only once a minute. No decision may depend on it.
	StoredHeartbeat time.Time
}

// Fleet is the liveness of all accepted clusters.
type Fleet struct {
	Clusters []Cluster
	Members  []HubMember
	Voters   []HubVoter
	// NonVoters are the hub members that replicate without a vote.
	NonVoters []HubVoter
	Sightings map[string]Sighting
	// AgentProbes has the result of each reported probe; true means that it succeeds.
	AgentProbes map[AgentPair]bool
	// Watching is how long this leader has collected sightings in its term.
	Watching time.Duration
	// AfterOutage is true if the hub renewed no lease before this term, so that silence says nothing about
	// a cluster yet.
	AfterOutage bool
	// Prompt is how long this leader has been applying renewals soon after they were proposed. Earlier
	// renewals may be older than they seem: on a member that lagged or has just started, all leases seem
	// to expire together.
	Prompt time.Duration
}

// observedLongEnough is true once the leader has observed the fleet long enough for silence to count. A leader whose
// lease table is recent must observe a whole lease, to see which other clusters are silent.
func (f Fleet) observedLongEnough(c Config) bool {
	if f.AfterOutage {
		return f.Watching >= c.Grace
	}
	return f.Watching >= c.Suspect && f.Prompt >= c.LeaseBound()
}

// silenceCounts is true if a cluster's silence is evidence about that cluster. A new leader's lease table knows how
// long the silence has lasted. Only after an outage of the hub may the hub be the cause, and not if this
// leader has had a heartbeat from the cluster.
func (f Fleet) silenceCounts(c Config, cl Cluster) bool {
	if !f.AfterOutage || f.observedLongEnough(c) {
		return true
	}
	for _, age := range f.Sightings[cl.Name].HeardBy {
		if age < f.Watching {
			return true
		}
	}
	return false
}

// renewing is true if the hub has been renewing leases for the length of one. A stall of the hub ends all leases.
func (f Fleet) renewing(c Config) bool {
	return f.Prompt >= c.LeaseBound() && slices.ContainsFunc(f.Clusters, func(cl Cluster) bool { return !f.Sightings[cl.Name].LeaseOver })
}

// witnessExpectedDown is true when a maintenance has taken down the hub members of a center other than
// lost. The members in lost then confirm an outage instead. Otherwise no outage could be confirmed in a
// fleet of three centers.
func (f Fleet) witnessExpectedDown(c Config, lost string) bool {
	return slices.ContainsFunc(f.Clusters, func(cl Cluster) bool {
		return cl.ExpectedDown && cl.Center != lost && !slices.ContainsFunc(f.Members, func(m HubMember) bool {
			return m.Center == cl.Center && m.Reported <= c.VantageAge
		})
	})
}

// Reports is true for a hub member that has recently reported to the leader.
func (f Fleet) Reports(c Config, member string) bool {
	return slices.ContainsFunc(f.Members, func(m HubMember) bool { return m.Name == member && m.Reported <= c.VantageAge })
}

// Cluster returns a cluster by name.
func (f Fleet) Cluster(name string) (Cluster, bool) {
	for _, c := range f.Clusters {
		if c.Name == name {
			return c, true
		}
	}
	return Cluster{}, false
}

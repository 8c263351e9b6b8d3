// Package controller runs the failover engine on the hub's leader. It gathers the snapshot, calls
// failover.Turn, commits the writes and sends the commands. It decides nothing itself.
//
// Every member keeps the caches warm (Warm), so a new leader's first turn (Run) starts within
// milliseconds. All state is in the hub's API, so a new leader continues where the old one stopped.
package controller

import (
	"context"
	"crypto"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/driver/traits"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Leases is this member's record of applied renewals, on its own clock.
type Leases interface {
	// Fence reports whether every lease of the cluster that was renewed at a store revision below revision
	// has certainly expired, and returns the age of the last such renewal. Revision 0 means every lease.
	Fence(cluster string, revision int64) (over bool, age time.Duration)
	// FenceIn returns the time until Fence reports expiry, assuming no further renewal below revision. It
	// is 0 after the expiry.
	FenceIn(cluster string, revision int64) time.Duration
	// Steady returns how long the hub has renewed leases without a gap as long as a regular lease, as far as
	// this member knows.
	Steady() time.Duration
	// Prompt returns how long this member has applied every renewal without delay. It knows too little
	// about the time before that.
	Prompt() time.Duration
	// Lapsed returns the age of the cluster's newest renewal after which its lease expired and was renewed
	// again, while the hub renewed other leases. It is 0 if none is known.
	Lapsed(cluster string) time.Duration
}

// Sight is the leader's knowledge of one cluster's connections.
type Sight struct {
	// HeardBy is the age of the last heartbeat at each member that received one.
	HeardBy map[string]time.Duration
	// Unobservable is the agent's reason why it cannot observe, or empty.
	Unobservable string
	// Stable is how long the cluster has been connected to the leader without a gap.
	Stable time.Duration
	// Pledges is true if an agent is connected and every agent replica supports pledges.
	Pledges bool
	// Quorums is the same for quorum commit.
	Quorums bool
}

// Vantages reports the connections between members and clusters, on the leader's clock.
type Vantages interface {
	// Members returns all hub members with the age of their last report.
	Members() []failover.HubMember
	Sight(cluster string) Sight
}

// Report is an agent's newest observation of one replica.
type Report struct {
	Cluster string
	// Age is the observation's age on this member's clock, including its age at the agent.
	Age time.Duration
	// Held is the time since the last instant up to which the replica certainly has every acknowledged
	// write, on this member's clock. It is nil if unknown.
	Held *time.Duration
	// SinceReceived is an upper bound of the time since the replica last received new writes, or 0 if it is unknown.
	SinceReceived time.Duration
	// Runs is how long every report before this one showed the replica running. It is 0 if the replica is
	// not running.
	Runs    time.Duration
	Dataset *agentv1.DatasetObservation
}

// Observations keeps the newest report of each replica. Every hub member keeps its own, from the
// heartbeats that it receives. A new leader therefore has the last report of a center that failed together
// with the old leader.
type Observations interface {
	Reports() []Report
}

// Directives sends a directive to a cluster's active agent and returns the result. A disconnected agent
// gives OUTCOME_UNREACHABLE or an error.
type Directives interface {
	Direct(ctx context.Context, cluster string, d *agentv1.Directive) (*agentv1.DirectiveResult, error)
}

// Raft is the hub's own membership, which a maintenance needs.
type Raft interface {
	// Voters returns the voting members.
	Voters() []failover.HubVoter
	// TransferLeadership makes another member the leader.
	TransferLeadership(ctx context.Context, member string) error
}

// Statuses writes the status of an object, as an API server does.
type Statuses interface {
	// Update replaces the object's status at obj's resource version, and sets the new version in obj. Its
	// errors are those of an API client.
	Update(ctx context.Context, obj client.Object) error
}

// Feeds list and watch what the engine reads.
type Feeds interface {
	// Of returns the feed of obj's kind.
	Of(obj client.Object) (toolscache.ListerWatcher, error)
}

// Config configures the controller.
type Config struct {
	// Member names this hub member in the evidence.
	Member string
	// Traits are those of each dataset driver, by its name.
	Traits map[string]traits.Set
	// Rest reaches this member's own API server with full permissions.
	Rest *rest.Config
	// Statuses writes what the engine decides.
	Statuses Statuses
	// Feeds fill the controller's caches.
	Feeds Feeds
	// Incarnation and Term return the hub's current incarnation and this member's Raft term.
	Incarnation func() uint64
	Term        func() uint64

	// Applied returns the store revision that this member has applied. Leases knows all renewals below a
	// revision only after that revision is applied.
	Applied func() int64

	// ProofsOver is the leaser's answer for failover.Snapshot.ProofsOver, with the dataset as
	// NAMESPACE/NAME. Without it a silent guard is fenced by its cluster's lease.
	ProofsOver func(cluster, dataset string, revision int64) bool

	Leases       Leases
	Vantages     Vantages
	Observations Observations
	Directives   Directives
	// Raft may be nil, in which case a maintenance ignores the hub's members.
	Raft Raft
	// Membership may be nil, in which case an evacuation changes no hub member, and no region is assessed.
	Membership Membership
	// Clusters lets hooks create Jobs. If it is nil, they cannot.
	Clusters Clusters
	// Restorer may be nil, in which case no backup is restored beside its application.
	Restorer Restorer
	// StepDialer and JobKey are Dialer and SealKey of hook.Config.
	StepDialer net.Dialer
	JobKey     []byte
	// AuthorizeProbe returns an error for an address that an application's probe may not use. If it is nil, nothing is probed.
	AuthorizeProbe func(cluster string, address netip.AddrPort) error
	// HubPledges reports whether every hub member, now and in the future, knows that pledges may keep a
	// primary running. An older leader would take the expiry of a lease for a proof.
	HubPledges func() bool
	// HubQuorums reports the same for quorum commit. Without it no quorum is formed.
	HubQuorums func() bool
	// Signer signs the head of each run's evidence; nil leaves it unsigned.
	Signer crypto.Signer

	Engine failover.Config
	// Tick is the interval between turns when nothing wakes the engine and no lease expires.
	Tick time.Duration
	// IdleTick replaces Tick while the engine has nothing to do. Whoever sets it must call EndIdle when an observation changes.
	IdleTick time.Duration
	// WriteTimeout limits one write.
	WriteTimeout time.Duration
	Log          *slog.Logger
}

func (c *Config) defaults() {
	if c.Tick == 0 {
		c.Tick = 100 * time.Millisecond
	}
	if c.WriteTimeout == 0 {
		c.WriteTimeout = 2 * time.Second
	}
	if c.Engine == (failover.Config{}) {
		c.Engine = failover.DefaultConfig(time.Second, 5*time.Second)
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
}

// Validate returns an error if a required dependency is missing.
func (c *Config) Validate() error {
	switch {
	case c.Member == "":
		return missingField("Config.Member")
	case c.Leases == nil || c.Vantages == nil || c.Observations == nil || c.Directives == nil:
		return missingField("Config.Leases, Vantages, Observations or Directives")
	case c.Statuses == nil:
		return missingField("Config.Statuses")
	case c.Applied == nil:
		return missingField("Config.Applied")
	case c.Incarnation == nil || c.Term == nil:
		return missingField("Config.Incarnation or Config.Term")
	case c.HubPledges == nil:
		return missingField("Config.HubPledges")
	case !c.Engine.Pledges:
		return missingField("Config.Engine.Pledges")
	}
	return c.Engine.Validate()
}

// missingField reports a required field of Config that the caller has not set.
func missingField(name string) error {
	return fmt.Errorf("the failover controller cannot start because of a bug in Tripod. Please report it (%s is not set)", name)
}

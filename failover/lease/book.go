package lease

import (
	"slices"
	"time"
)

// Renewal is one application of a LeaseRenewal for one cluster.
type Renewal struct {
	// Revision of the store when the renewal was applied. Renewals create no
	// revision, so several may share one.
	Revision int64
	// AppliedAt is on this hub member's clock.
	AppliedAt time.Duration
}

// Book is one hub member's account of all leases, on its own clock. It is fed
// in log order by every renewal the member applies, leader or not, and answers
// for any leader, present or next. It is not safe for concurrent use.
type Book struct {
	config   Config
	wait     time.Duration
	floor    time.Duration
	accounts map[string]*account
	// full is nil unless leases may be short. It then counts those that were not, and whatever was
	// renewed before this book began, while config and wait are the short lease's.
	full *Book
	// hasLapses is true if any account has a lapse.
	hasLapses bool

	steady   time.Duration // for how long the hub had been renewing at the newest renewal
	steadyAt time.Duration // when that was applied
	// carried is how long the hub had been renewing before steady restarted at a pause that ended only short leases.
	carried time.Duration
	pace    pace
	pause   pause
}

// NewBook starts an account at now: a member that has just started knows
// nothing of what was renewed before, so it counts every lease from its start.
func NewBook(c Config, now time.Duration) *Book {
	short := c.Shortest()
	b := &Book{config: short, wait: short.OverAfter(), floor: now, accounts: map[string]*account{}, pace: pace{since: now}}
	if short != c {
		c.Short = Short{}
		b.full = NewBook(c, now)
	}
	return b
}

// Restored says that the store's state was replaced by a snapshot at now. The
// renewals inside it were never applied one by one, so all leases count from
// now again.
func (b *Book) Restored(now time.Duration) {
	if b.full != nil {
		b.full.Restored(now)
	}
	b.floor = max(b.floor, now)
	b.steady, b.steadyAt, b.carried, b.pace, b.pause = 0, now, 0, pace{since: now}, pause{}
	for _, a := range b.accounts {
		a.steady = 0 // who was renewed inside has no gap
	}
}

// Applied notes that a renewal of clusters was applied at revision, whose
// proposer had seen the hub renew steadily for so long; 0 for one that is
// replayed from the log, because it says nothing about the time since.
func (b *Book) Applied(clusters []string, revision int64, steady, now time.Duration) {
	b.AppliedShort(clusters, nil, revision, steady, now)
}

// AppliedShort is Applied for a renewal that gave some of its clusters only the short lease.
func (b *Book) AppliedShort(clusters, short []string, revision int64, steady, now time.Duration) {
	if b.full != nil {
		b.full.Applied(slices.DeleteFunc(slices.Clone(clusters), func(name string) bool { return slices.Contains(short, name) }), revision, steady, now)
	}
	b.count(steady, now)
	b.pace.applied(steady, now, b.late(), b.config.Drift)
	paused := b.pause.applied(steady, b.late())
	for _, name := range clusters {
		a := b.accounts[name]
		if a == nil {
			a = &account{}
			b.accounts[name] = a
		}
		a.told(steady, paused, b.wait, b.late(), b.Prompt(now), now)
		a.applied(Renewal{Revision: revision, AppliedAt: now}, b.wait)
		b.hasLapses = b.hasLapses || a.ever
	}
	b.forgetLapses(now)
}

// Recovery is how long all clusters must have been back before their outages stop counting for the circuit breaker.
const Recovery = 10 * time.Second

// abandoned is the silence after which a cluster no longer delays the recovery of the others. It may have been removed.
const abandoned = 2 * time.Minute

// forgetLapses forgets all lapses once the fleet has recovered from them.
func (b *Book) forgetLapses(now time.Duration) {
	if !b.hasLapses || b.Prompt(now) < Recovery {
		return
	}
	for _, a := range b.accounts {
		last, _ := a.last(0)
		if silent := now - last.AppliedAt; silent > b.late() && silent < abandoned || a.ever && now-a.back < Recovery {
			return
		}
	}
	b.hasLapses = false
	for _, a := range b.accounts {
		a.ever = false
	}
}

// late is by how much a renewal may be applied later than another without being
// taken for a late one. The last ones of a dead leader are committed by the next, so
// it must be longer than an election, and Validate sees to that.
func (b *Book) late() time.Duration { return b.config.TTL / 2 }

// count advances the time for which the hub has been renewing. The proposer's count restarts at a pause of a short lease,
// which one slow election can cause. A member that was prompt before has measured that pause, and can tell it from an outage.
func (b *Book) count(steady, now time.Duration) {
	next := b.reckoned(steady, now)
	if next < b.steady {
		if b.full != nil && b.Prompt(now) > b.full.config.TTL {
			b.carried = max(0, b.Steady(now)-next)
		} else {
			b.carried = 0
		}
	}
	b.steady, b.steadyAt = next, now
}

// reckoned is for how long the hub has been renewing at now, when a renewal says that
// it was steady when that was proposed. The way of each renewal through the log
// would be lost from the count, if this member did not go on counting by itself.
func (b *Book) reckoned(steady, now time.Duration) time.Duration {
	own := b.ShortSteady(now) - drifted(now-b.steadyAt, b.config.Drift)
	if steady == 0 || own-steady > b.late() {
		return steady
	}
	return max(steady, own)
}

// Steady is for how long, as far as this member knows, the hub has been renewing
// leases, if only nobody's, without a pause of a regular TTL.
func (b *Book) Steady(now time.Duration) time.Duration {
	since := now - b.steadyAt
	if b.full == nil || since > b.full.config.TTL {
		return b.ShortSteady(now)
	}
	return b.carried + b.steady + since
}

// ShortSteady is Steady for the shortest lease of the profile. Each renewal carries it.
func (b *Book) ShortSteady(now time.Duration) time.Duration {
	since := now - b.steadyAt
	if since > b.config.TTL {
		return 0
	}
	return b.steady + since
}

// Prompt is for how long this member has applied every renewal about when it was
// proposed. What it applied before may be much older than it seems: a member that
// lagged, or has just started, does not see by its own account that a cluster was
// silent before, and must not conclude that none was.
func (b *Book) Prompt(now time.Duration) time.Duration { return now - b.pace.since }

// Last returns the newest renewal of a cluster since the book was started.
func (b *Book) Last(cluster string) (Renewal, bool) {
	return b.accounts[cluster].last(0)
}

// Lapsed is the instant of the newest renewal of a cluster after which its lease ran
// out, and it was renewed again, while the hub went on renewing others; false if
// that has not happened since the fleet last recovered. All members know it, so that the
// next leader does not forget whom the last one saw lost.
func (b *Book) Lapsed(cluster string) (time.Duration, bool) {
	a := b.accounts[cluster]
	if a == nil {
		return 0, false
	}
	return a.lapsed, a.ever
}

// Counted is the instant from which the lease of cluster is counted: when its
// newest renewal below revision was applied, of any revision if that is 0, or
// when the member started if it knows of none. Of a lease that is over it may be
// earlier than that, by a second or a thirty-second of the time since.
func (b *Book) Counted(cluster string, revision int64) time.Duration {
	if r, ok := b.accounts[cluster].last(revision); ok {
		return max(b.floor, r.AppliedAt)
	}
	return b.floor
}

// OverAt is the instant from which the lease of cluster is surely over, if
// nothing renews it before.
func (b *Book) OverAt(cluster string) time.Duration {
	return b.OverBeforeAt(cluster, 0)
}

// SurelyOver is true when the agents of cluster surely hold no lease at now.
func (b *Book) SurelyOver(cluster string, now time.Duration) bool {
	return now >= b.OverAt(cluster)
}

// OverBeforeAt is the instant from which no grant is valid that could have
// named a role which the commit at fencingRevision took away. Only renewals
// applied at a lower revision count: a grant is computed from committed state
// at or after its renewal, so a later one cannot name the role. Unlike OverAt
// it does not move while the cluster goes on being renewed. A fencingRevision
// of 0 counts all renewals.
func (b *Book) OverBeforeAt(cluster string, fencingRevision int64) time.Duration {
	over := b.Counted(cluster, fencingRevision) + b.wait
	if b.full != nil {
		return max(over, b.full.OverBeforeAt(cluster, fencingRevision))
	}
	return over
}

// OverBefore is true when OverBeforeAt has come.
func (b *Book) OverBefore(cluster string, fencingRevision int64, now time.Duration) bool {
	return now >= b.OverBeforeAt(cluster, fencingRevision)
}

// Clusters returns the names that were renewed since the start, unordered.
func (b *Book) Clusters() []string {
	names := make([]string, 0, len(b.accounts))
	for name := range b.accounts {
		names = append(names, name)
	}
	return names
}

package lease

import (
	"maps"
	"time"
)

// A guard's role can be over long before its cluster's lease is, for example when its node has
// died. The hub may rely on that only if it can account for every process that could have given
// that guard a proof (docs/safety.md#the-fence-of-one-guard). Issued is such a process's record,
// and Issuers is the leader's.

// Issued records the proofs of the primary role that one process has given. It is not safe for
// concurrent use.
type Issued[Dataset comparable] struct {
	config Config
	ends   map[issue[Dataset]]time.Duration
}

type issue[Dataset comparable] struct {
	dataset Dataset
	epoch   int64
}

// NewIssued returns an empty record. It uses only the configuration's drift.
func NewIssued[Dataset comparable](c Config) *Issued[Dataset] {
	return &Issued[Dataset]{config: c, ends: map[issue[Dataset]]time.Duration{}}
}

// Gave notes a proof for the remaining time, before it is sent. The guard counts from when it
// asked, which was no later than received, the time at which its question arrived.
func (i *Issued[Dataset]) Gave(dataset Dataset, epoch int64, received, remaining time.Duration) {
	role := issue[Dataset]{dataset, epoch}
	i.ends[role] = max(i.ends[role], received+i.config.Outlast(remaining))
}

// Void forgets the proofs below an epoch, because their guard has seen that epoch and runs no primary.
func (i *Issued[Dataset]) Void(dataset Dataset, below int64) {
	maps.DeleteFunc(i.ends, func(role issue[Dataset], _ time.Duration) bool { return role.dataset == dataset && role.epoch < below })
}

// Outstanding returns the datasets whose guard may still hold a proof of a role that the process no
// longer has. holds says whether its newest grant names the primary role at an epoch.
func (i *Issued[Dataset]) Outstanding(holds func(Dataset, int64) bool, now time.Duration) (datasets []Dataset) {
	for role, ends := range i.ends {
		switch {
		case now >= ends:
			delete(i.ends, role)
		case !holds(role.dataset, role.epoch):
			datasets = append(datasets, role.dataset)
		}
	}
	return datasets
}

// Statement is what a process says of its proofs. It stays true once it was made.
type Statement struct {
	// Revision is that of the process's newest grant. Zero states nothing.
	Revision int64
	// Outstanding are the datasets for which a proof of a role that has ended up to Revision may
	// still be valid. For all others, no such proof is valid or will be given.
	Outstanding map[string]bool
}

// Issuer identifies a process that asks for grants.
type Issuer struct {
	Cluster, Process string
	// Dataset is set if the process can prove no other, as a hub member that answers one guard.
	Dataset string
}

// Issuers is a leader's record, for one term, of the processes that it has heard. It is not safe
// for concurrent use.
type Issuers struct {
	wait, shortWait time.Duration
	began           time.Duration
	renewed         int64
	clusters        map[string]map[Issuer]heard
}

type heard struct {
	// expires is when every lease that the process has been granted is over.
	expires   time.Duration
	statement Statement
}

// NewIssuers begins a term at now, after the leader has applied all earlier entries.
func NewIssuers(c Config, now time.Duration) *Issuers {
	return &Issuers{wait: c.OverAfter(), shortWait: c.Shortest().OverAfter(), began: now, clusters: map[string]map[Issuer]heard{}}
}

// Heard notes a heartbeat, before it is answered.
func (i *Issuers) Heard(who Issuer, s Statement, now time.Duration) { i.note(who, s, now, i.wait) }

// HeardShort is Heard for a heartbeat that is answered with the short lease.
func (i *Issuers) HeardShort(who Issuer, s Statement, now time.Duration) {
	i.note(who, s, now, i.shortWait)
}

func (i *Issuers) note(who Issuer, s Statement, now, wait time.Duration) {
	all := i.clusters[who.Cluster]
	if all == nil {
		all = map[Issuer]heard{}
		i.clusters[who.Cluster] = all
	}
	last, known := all[who]
	if s.Revision < last.statement.Revision {
		s = last.statement // heartbeats take several paths, and overtake each other
	}
	all[who] = heard{expires: max(last.expires, now+wait), statement: s}
	if known {
		return
	}
	for other, h := range all {
		if now >= h.expires {
			delete(all, other)
		}
	}
}

// Renewed notes that a renewal of this term was applied at revision. No other leader can have
// granted anything between the beginning of the term and that revision.
func (i *Issuers) Renewed(revision int64) { i.renewed = max(i.renewed, revision) }

// Over is true when the guard of a dataset in a cluster surely holds no proof of a role that the
// commit at revision took away, and will get none.
func (i *Issuers) Over(cluster, dataset string, revision int64, now time.Duration) bool {
	if revision <= 0 || i.renewed < revision || now < i.began+i.wait {
		return false
	}
	for who, h := range i.clusters[cluster] {
		irrelevant := who.Dataset != "" && who.Dataset != dataset || now >= h.expires
		if !irrelevant && (h.statement.Revision < revision || h.statement.Outstanding[dataset]) {
			return false
		}
	}
	return true
}

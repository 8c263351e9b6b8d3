package mirror

import (
	"crypto/rand"
	"slices"
)

// Phase is a store's role in a dataset. It is empty for a store that the dataset has never used.
type Phase string

// Phases. Clients may write only in PhasePrimary.
const (
	PhaseReplica Phase = "Replica"
	// PhasePromoted is the target of a switchover that can still be rolled back.
	PhasePromoted Phase = "Promoted"
	PhasePrimary  Phase = "Primary"
	PhaseClosed   Phase = "Closed"
	PhaseFenced   Phase = "Fenced"
	// PhaseRevoked is a fenced primary whose leases are revoked. No mirror may read it, because its keys have placeholder leases.
	PhaseRevoked  Phase = "Revoked"
	PhaseDiverged Phase = "Diverged"
	// PhaseRetired is the store of a Kubernetes cluster that a failover has replaced.
	PhaseRetired Phase = "Retired"
)

// maxForks bounds State.Forks. A store that has missed more promotions counts as diverged.
const maxForks = 4

// Checkpoint is a position in a history, which is the sequence of revisions of one primary.
type Checkpoint struct {
	// History is a random ID, and Timeline is the epoch in which that history began.
	History  string `json:"history,omitempty"`
	Timeline int64  `json:"timeline,omitempty"`
	// Revision is the last source revision that was applied completely. No mirrored key has changed after the revision Changed.
	Revision int64 `json:"revision,omitempty"`
	Changed  int64 `json:"changed,omitempty"`
	// The remaining fields are facts about the source that a restore from a snapshot invalidates.
	ClusterID uint64 `json:"clusterID,omitempty"`
	Heartbeat Write  `json:"heartbeat,omitzero"`
	LastPut   Write  `json:"lastPut,omitzero"`
	Tail      Tail   `json:"tail,omitzero"`
	// IndexOffset is a lower bound for the source's Raft index minus its revision. See checkIndexOffset.
	IndexOffset int64 `json:"indexOffset,omitempty"`
}

// Write identifies one version of a key.
type Write struct {
	Key      []byte `json:"key"`
	Revision int64  `json:"revision"`
}

// Order identifies the newest command of the hub that a store has seen.
type Order struct {
	Incarnation uint64 `json:"incarnation"`
	Epoch       int64  `json:"epoch"`
	Revision    int64  `json:"revision"`
}

// State is the record that a store keeps beside a dataset's keys. Its JSON is a stored format.
type State struct {
	Order Order `json:"order"`
	Phase Phase `json:"phase"`
	Scope Scope `json:"scope"`
	// Origin is true if the history consists of this store's own revisions: the store is a primary, or was one and has not
	// mirrored anything since. The checkpoint then only names the history.
	Origin     bool       `json:"origin,omitempty"`
	Checkpoint Checkpoint `json:"checkpoint"`
	// Partial is true while the keys equal no single revision of the source.
	Partial bool `json:"partial,omitempty"`
	// Forks holds the checkpoints at which this history and its predecessors began, newest first.
	Forks []Checkpoint `json:"forks,omitempty"`
	// Owner identifies the only mirror that may write.
	Owner string `json:"owner,omitempty"`
	// CopyID changes whenever the replica is cloned.
	CopyID string `json:"copyID,omitempty"`
	// DiscardedAt is this store's revision when an unfinished re-clone began. Older values are saved before they are replaced.
	DiscardedAt int64 `json:"discardedAt,omitempty"`
	// ClosedAt is this store's revision after its last client write, in PhaseClosed and in the phases that follow it.
	ClosedAt int64 `json:"closedAt,omitempty"`
	// RevokedAt is a former primary's revision before its leased keys were moved to placeholders.
	RevokedAt int64 `json:"revokedAt,omitempty"`
	// Audited is the revision of this store up to which its mirrors have looked for writes of clients.
	Audited int64 `json:"audited,omitempty"`
	// Awaits names the source of the switchover in PhasePromoted.
	Awaits []string `json:"awaits,omitempty"`
	// Reason explains PhaseDiverged.
	Reason string `json:"reason,omitempty"`

	// StoreRevision is the store's revision when the record was read or written.
	StoreRevision int64 `json:"-"`
	modRevision   int64
	clusterID     uint64
}

// Whole reports whether the keys equal some revision of a primary.
func (s State) Whole() bool { return s.Checkpoint.History != "" && !s.Partial }

// IsSource reports whether mirrors may read from the store. A closed or fenced primary still serves its last revisions.
func (s State) IsSource() bool {
	return s.Origin && (s.Phase == PhasePrimary || s.Phase == PhaseClosed || s.Phase == PhaseFenced)
}

// BeginHistory makes the store the origin of a new history, unless it is an origin already.
func (s *State) BeginHistory() {
	if s.Origin {
		return
	}
	if s.Checkpoint.History != "" {
		s.Forks = slices.Concat([]Checkpoint{s.Checkpoint}, s.Forks[:min(len(s.Forks), maxForks-1)])
	}
	s.Origin, s.Checkpoint = true, Checkpoint{History: rand.Text(), Timeline: s.Order.Epoch}
}

// Discard forgets the store's history, so that a mirror compares every value and saves those that it replaces.
func (s *State) Discard() {
	if s.DiscardedAt == 0 {
		s.DiscardedAt = s.StoreRevision
	}
	s.Origin, s.RevokedAt, s.Checkpoint, s.Forks, s.Partial, s.CopyID = false, 0, Checkpoint{}, nil, true, rand.Text()
}

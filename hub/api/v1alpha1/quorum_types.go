package v1alpha1

import "slices"

// Quorum is a set of standbys of which at least one has each acknowledged write. A commit waits for whichever standby
// responds first, so none of them is in the sync set. A failover compares the positions of all of them.
type Quorum struct {
	// Standbys lists the standbys in the quorum, with the synchronous standby first.
	// +kubebuilder:validation:MinItems=2
	// +kubebuilder:validation:MaxItems=16
	Standbys []string `json:"standbys"`
	// Ending is true once the primary is configured to wait for the sync target only. The quorum applies until that
	// standby has joined the sync set.
	Ending bool `json:"ending,omitempty"`
}

// Members returns the standbys, or none of a nil quorum.
func (q *Quorum) Members() []string {
	if q == nil {
		return nil
	}
	return q.Standbys
}

// Synchronous returns the sync set, and the synchronous standby of a quorum unless that standby is
// being replaced. A failover to one of these loses nothing, if nothing else has failed.
func (s *DatasetStatus) Synchronous() []string {
	if standbys := s.Quorum.Members(); len(standbys) > 0 && slices.Contains(s.SyncTarget, standbys[0]) {
		return slices.Concat(s.SyncSet, standbys[:1])
	}
	return s.SyncSet
}

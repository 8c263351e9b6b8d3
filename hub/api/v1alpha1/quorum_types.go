package v1alpha1

import "slices"

// Quorum is a set of standbys of which at least one has each acknowledged write. A commit waits for
// whichever answers first, so none of them is in the sync set. A failover compares them all.
type Quorum struct {
	// Standbys begin with the synchronous standby.
	// +kubebuilder:validation:MinItems=2
	// +kubebuilder:validation:MaxItems=16
	Standbys []string `json:"standbys"`
	// Ending is true once the primary is told to wait for the sync target alone. The quorum holds
	// until that standby is in the sync set.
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

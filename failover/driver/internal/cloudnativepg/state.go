package cloudnativepg

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/order"
)

// phase is the role that the hub last requested. It is empty before the first request.
type phase string

const (
	phasePrimary phase = "Primary"
	// phasePrepared is the target of a switchover that can still roll back. It remains a replica cluster.
	phasePrepared phase = "Prepared"
	phaseClosed   phase = "Closed"
	phaseFenced   phase = "Fenced"
	// phaseAttaching lasts until the primary reports the replica's connection.
	phaseAttaching phase = "Attaching"
	phaseReplica   phase = "Replica"
	phaseDiverged  phase = "Diverged"
)

// state is stored in an annotation of the Cluster, so one update orders a request, records it and passes it to the operator.
// Its methods are pure, and return the state that follows a call.
type state struct {
	order.Mark
	Phase phase `json:"phase"`
	// Source is the member whose WAL this member last followed, or the member itself after a promotion.
	Source string `json:"source,omitempty"`
	// Token is the promotion token in phasePrepared.
	Token string `json:"token,omitempty"`
	// Reason explains phaseDiverged.
	Reason string `json:"reason,omitempty"`
}

func refuse(format string, values ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, values...), driver.ErrRefused)
}

func (s state) in(phases ...phase) bool { return slices.Contains(phases, s.Phase) }

// switchoverSource returns the member to which a switchover can still roll back. It is empty for other promotions.
func switchoverSource(c driver.Call) string {
	for _, name := range c.SyncSet {
		if name != c.Dataset.Cluster {
			return name
		}
	}
	return ""
}

func (s state) promote(c driver.Call, isReplica bool) (state, error) {
	mark, err := s.Admit(c)
	// To raise the epoch, the hub fences the primary and then promotes it in the same epoch.
	resumes := s.Phase == phaseFenced && s.Source == c.Dataset.Cluster && s.Precedes(c)
	switch {
	case err != nil:
		return s, err
	case s.Phase == "" && c.Epoch == 1 && isReplica:
		return s, refuse("the Cluster is a replica cluster. List the primary first in the Dataset's spec.members")
	case s.Phase == phaseDiverged || s.Source == "" && c.Epoch > 1:
		return s, refuse("the replica has diverged or has never replicated. Choose another cluster")
	case s.Phase == phaseClosed && mark == s.Mark:
		return s, refuse("a switchover has closed the primary, and only a later decision of the hub can reopen it")
	case s.in(phaseFenced, phaseAttaching, phaseReplica) && c.Epoch == s.Epoch && !resumes:
		return s, refuse("another cluster has the primary role")
	case s.in(phasePrimary, phasePrepared) && c.Epoch == s.Epoch:
		s.Mark = mark
		return s, nil
	case switchoverSource(c) != "":
		return state{Mark: mark, Phase: phasePrepared, Source: switchoverSource(c)}, nil
	}
	return state{Mark: mark, Phase: phasePrimary, Source: c.Dataset.Cluster}, nil
}

// asPrimary moves the primary of the call's epoch from one phase to another.
func (s state) asPrimary(c driver.Call, from, to phase) (state, error) {
	mark, err := s.Admit(c)
	if err == nil && (!s.in(from, to) || s.Epoch != c.Epoch) {
		err = refuse("this replica is not the primary")
	}
	return state{Mark: mark, Phase: to, Source: c.Dataset.Cluster}, err
}

func (s state) fence(c driver.Call) (_ state, err error) {
	if s.Mark, err = s.Admit(c); s.Phase != phaseDiverged {
		s.Phase, s.Token = phaseFenced, ""
	}
	return s, err
}

func (s state) follow(c driver.Call, isReplica bool) (state, error) {
	mark, err := s.Admit(c)
	switch {
	case err != nil:
		return s, err
	case c.Primary == "" || c.Primary == c.Dataset.Cluster || s.in(phasePrimary, phasePrepared, phaseClosed) && s.Epoch == c.Epoch:
		return s, refuse("this replica is the current primary, or the request names no other primary")
	case s.Phase == "" && !isReplica:
		return s, refuse("the Cluster is an independent primary. Re-create it as a replica cluster of %s", c.Primary)
	case s.Phase == phaseDiverged:
		s.Mark = mark
		return s, nil
	case !isReplica:
		return state{Mark: mark, Phase: phaseDiverged,
			Reason: "this former primary may have acknowledged writes that the new primary lacks, and CloudNativePG cannot rewind it"}, nil
	}
	return state{Mark: mark, Phase: phaseAttaching, Source: s.Source}, nil
}

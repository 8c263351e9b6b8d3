// Package plan decides which members of a group may be isolated. A group is the pods of one controller, or the nodes of
// a cluster. The package does no I/O.
package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Member is a pod or node that is not isolated.
type Member struct {
	Name string
	// Serving is true for a ready pod, and for a ready and schedulable node.
	Serving bool
	// Services names the Services that select a pod.
	Services []string
	// Irreplaceable says why no replacement could run beside this member, or is empty.
	Irreplaceable string
	// Signals has one entry for each fault signature, in the same order for all members.
	Signals []Signal
}

// Faulty is true when any signature matches.
func (m Member) Faulty() bool { return slices.ContainsFunc(m.Signals, Signal.Faulty) }

// Signal is what is known about one member and one fault signature. The zero value means that nothing is known.
type Signal struct {
	// Reason and Cause describe the fault. They are empty until the signature's threshold is reached.
	Reason, Cause string
	// Since is when the fault began.
	Since time.Time
	// Suspect is true if the member has recently shown the symptom, even below the threshold.
	Suspect bool
	// HealthyAt is the latest time at which the member is known to have been free of the symptom.
	HealthyAt time.Time
}

// Faulty is true when the signature's threshold is reached.
func (s Signal) Faulty() bool { return s.Reason != "" }

// Reasons for keeping a member in service.
const (
	NotReplaceable  = "NotReplaceable"
	LastServing     = "LastServing"
	Widespread      = "Widespread"
	Unconfirmed     = "Unconfirmed"
	BudgetExhausted = "BudgetExhausted"
)

// Obstacle is a safety rule that keeps a member in service.
type Obstacle struct{ Reason, Message string }

// Decision says to isolate a faulty member, unless it has an Obstacle.
type Decision struct {
	Name     string
	Fault    Signal
	Obstacle *Obstacle
}

// Budget returns how many of size members may be isolated.
func Budget(size int, percent int32) int { return max(1, size*int(percent)/100) }

// Decide returns a decision for each faulty member. At most remaining of them have no obstacle.
func Decide(members []Member, remaining int) (decisions []Decision) {
	for _, m := range members {
		signature := slices.IndexFunc(m.Signals, Signal.Faulty)
		if signature < 0 {
			continue
		}
		d := Decision{Name: m.Name, Fault: m.Signals[signature]}
		d.Obstacle = cmp.Or(checkSpread(members, signature), CheckRemoval(members, m), checkPeers(members, signature, d.Fault.Since))
		if d.Obstacle == nil {
			if remaining--; remaining < 0 {
				d.Obstacle = &Obstacle{BudgetExhausted, "the limit atMostPercent has been reached. To isolate more, use `tripodctl isolate`"}
			}
		}
		decisions = append(decisions, d)
	}
	return decisions
}

// CheckRemoval applies the rules that also bind a user's request. Faulty peers do not count as serving, so the members
// that it permits in one call of Decide can all be removed together.
func CheckRemoval(members []Member, m Member) *Obstacle {
	if m.Irreplaceable != "" {
		return &Obstacle{NotReplaceable, m.Irreplaceable}
	}
	remains := func(peer Member) bool {
		return peer.Name != m.Name && peer.Serving && !peer.Faulty()
	}
	if !slices.ContainsFunc(members, remains) {
		return &Obstacle{LastServing, "no healthy peer would remain in service. Add capacity first"}
	}
	for _, service := range m.Services {
		if !slices.ContainsFunc(members, func(peer Member) bool { return remains(peer) && slices.Contains(peer.Services, service) }) {
			return &Obstacle{LastServing, fmt.Sprintf("no healthy pod of the same ReplicaSet would remain in Service %s. Add a replica first", service)}
		}
	}
	return nil
}

func checkSpread(members []Member, signature int) *Obstacle {
	affected := count(members, func(m Member) bool { return m.Signals[signature].Suspect || m.Signals[signature].Faulty() })
	if affected > 1 && 2*affected > len(members) {
		return &Obstacle{Widespread, "most of its peers have the same symptom. Check their shared dependencies, and that the agent can reach them"}
	}
	return nil
}

// checkPeers requires evidence that half of the group was healthy after the fault began. Without it, the first member
// that notices the loss of a shared dependency would be isolated.
func checkPeers(members []Member, signature int, since time.Time) *Obstacle {
	healthy := count(members, func(m Member) bool {
		s := m.Signals[signature]
		return !s.Suspect && !s.Faulty() && s.HealthyAt.After(since)
	})
	if 2*healthy < len(members) {
		return &Obstacle{Unconfirmed, "too few of its peers are known to be healthy. Check that they are ready, and that the agent can observe them"}
	}
	return nil
}

func count(members []Member, match func(Member) bool) (n int) {
	for _, m := range members {
		if match(m) {
			n++
		}
	}
	return n
}

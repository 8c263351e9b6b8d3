package fleetstate

import (
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Appoint completes the grant for one replica of a cluster's agent. If the replicas cannot elect an active one,
// one of them becomes the caretaker of the guarded databases (docs/decisions/0059).
func (o *Observations) Appoint(g *agentv1.Grant, cluster, name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock()
	g.GuardPledges = o.agents.all(cluster, now, func(r heardReplica) bool { return r.guardPledges })
	g.Caretaker = g.GuardPledges && o.agents.caretaker(cluster, o.late, now) == name
}

// caretaker returns the replica that managed the databases last, because it has open connections to them. Without
// that one, it returns a replica that has lost its API server. It is empty while a replica is active.
func (r replicas) caretaker(cluster string, late, now time.Duration) string {
	var best string
	var managed time.Duration
	for who, heard := range r {
		switch {
		case who.cluster != cluster || now-heard.at > late:
		case heard.active:
			return ""
		case heard.observable && (heard.managed == 0 || now-heard.managed > late):
		case best == "" || heard.managed > managed || heard.managed == managed && who.name < best:
			best, managed = who.name, heard.managed
		}
	}
	return best
}

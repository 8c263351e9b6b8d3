package term

import (
	"strings"

	"tripod.dev/tripod/failover/lease"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// noteIssuerLocked records who may get a grant for a heartbeat, and what it states of its proofs.
func (l *Leaser) noteIssuerLocked(h *hubv1.RelayedHeartbeat) {
	beat, account := h.GetHeartbeat(), h.GetHeartbeat().GetProofs()
	who := lease.Issuer{Cluster: h.GetCluster(), Process: beat.GetReplica() + "/" + account.GetProcess()}
	var statement lease.Statement
	switch {
	case beat.GetGuard():
		_, who.Dataset, _ = strings.Cut(beat.GetReplica(), "/") // guard/NAMESPACE/NAME
	case account.GetIncarnation() == l.config.Incarnation():
		statement = lease.Statement{Revision: account.GetRevision(), Outstanding: datasetSet(account.GetOutstanding())}
	}
	if l.short(h) {
		l.issuers.HeardShort(who, statement, l.config.Clock())
	} else {
		l.issuers.Heard(who, statement, l.config.Clock())
	}
}

func datasetSet(keys []*agentv1.DatasetKey) map[string]bool {
	set := make(map[string]bool, len(keys))
	for _, k := range keys {
		set[k.GetNamespace()+"/"+k.GetName()] = true
	}
	return set
}

// ProofsOver is true when the guard of a dataset (NAMESPACE/NAME) in a cluster surely holds no proof
// of a role that the commit at revision took away. Only the leader can know that.
func (l *Leaser) ProofsOver(cluster, dataset string, revision int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leading && l.issuers.Over(cluster, dataset, revision, l.config.Clock())
}

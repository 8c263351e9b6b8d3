package targets

import (
	"cmp"

	"tripod.dev/tripod/failover/internal/snapshot"
)

// criterion is negative if a is the better target, positive if b is, and 0 if it does not decide.
type criterion func(a, b Candidate) int

// ranking lists the criteria by importance. The first that decides wins, and the order of spec.members breaks a tie.
var ranking = []criterion{
	prefer(hasEqualContents),
	prefer(losesNothing),
	prefer(isInSyncSet),
	prefer(canRestoreEverything),
	prefer(isInService),
	prefer(isInSameRegion),
	prefer(isNotHeld),
	lacksFewerBytes,
	lacksFewerRevisions,
}

func compareCandidates(a, b Candidate) int {
	for _, compare := range ranking {
		if order := compare(a, b); order != 0 {
			return order
		}
	}
	return 0
}

func prefer(holds func(Candidate) bool) criterion {
	return func(a, b Candidate) int { return snapshot.TrueFirst(holds(a), holds(b)) }
}

// hasEqualContents comes first, because wrong data would permanently replace the primary's.
func hasEqualContents(c Candidate) bool { return c.differs == "" }

// losesNothing is true if the candidate has, or can fetch, every acknowledged write.
func losesNothing(c Candidate) bool { return c.Sync }

// isInSyncSet decides when every candidate may lose something. A member of the sync set lacks at most the writes of an
// unfinished failover.
func isInSyncSet(c Candidate) bool { return c.inSet }

// canRestoreEverything is false if the cluster would restore only a part of a backup.
func canRestoreEverything(c Candidate) bool { return !c.partial }

// isInService avoids a cluster that operators are about to switch off.
func isInService(c Candidate) bool { return !c.underMaintenance }

// isInSameRegion keeps the clients' latency, and avoids the approval that another region needs by default.
func isInSameRegion(c Candidate) bool { return c.SameRegion }

// isNotHeld avoids a cluster that has failed recently.
func isNotHeld(c Candidate) bool { return c.Held == "" }

func lacksFewerBytes(a, b Candidate) int { return cmp.Compare(a.Loss.Bytes, b.Loss.Bytes) }

// lacksFewerRevisions ranks the replicas whose positions do not count bytes, such as those of etcd.
func lacksFewerRevisions(a, b Candidate) int {
	return cmp.Compare(a.missingRevisions, b.missingRevisions)
}

package protection

import (
	"slices"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// dataReplacement finishes what a run with a restored database has left (docs/decisions/0074).
type dataReplacement struct{ *reconciler }

// advance requires a steady dataset.
func (p dataReplacement) advance() {
	if r := p.next.Status.DataReplacement; r != nil {
		// Only a replica with the restored data can stream from the primary.
		primary, serves := p.primary()
		r.PendingReplicas = slices.DeleteFunc(r.PendingReplicas, func(cluster string) bool {
			return snapshot.Member(p.committed, cluster) == nil || serves && slices.Contains(primary.Streaming, cluster)
		})
	}
	for _, m := range p.committed.Spec.Members {
		if o, fresh := snapshot.FreshObservation(p.Snapshot, p.committed, m.Cluster); fresh && o.Staging != nil && p.isUnused(o.Staging) {
			p.send(snapshot.Command{Cluster: m.Cluster, Verb: snapshot.VerbStageRestore, Staging: &snapshot.StagingRequest{Run: o.Staging.Run}},
				"unstage-"+string(o.Staging.Run), followInterval)
		}
	}
}

// isUnused is true for a copy of a restored database whose run has ended or was deleted.
func (p dataReplacement) isUnused(staging *snapshot.Staging) bool {
	return staging.Run != "" && !slices.ContainsFunc(p.Runs, func(run *v1alpha1.RecoveryRun) bool {
		return run.UID == staging.Run && !snapshot.Finished(run.Status.Phase)
	})
}

// reclone relies on the approval of the replacement. The restored database shares no history with the replica, so the driver keeps its whole data directory.
func (p dataReplacement) reclone(cluster string, o snapshot.Observed) {
	if o.State != v1alpha1.StateCopying {
		p.send(snapshot.Command{Cluster: cluster, Verb: snapshot.VerbDiscard}, "discard", followInterval)
	}
}

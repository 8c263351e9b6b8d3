package replicas

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// AdvanceEpoch is the only function that increments an epoch.
func AdvanceEpoch(d *v1alpha1.Dataset, target string) {
	d.Status.PreviousPrimary, d.Status.Primary = d.Status.Primary, target
	d.Status.Epoch++
	d.Status.ReturnedRun, d.Status.ReturnedUID = "", ""
	if d.Status.HasReplacedData(target) { // The promotion undoes the replacement, so no replica may be re-cloned on its approval.
		d.Status.DataReplacement = nil
	}
}

// FinishRoleChange ends a dataset's role change. The new primary is alone in the sync set of its epoch
// (docs/decisions/0007). The hold of the cluster that a failover has left starts at the given time.
func FinishRoleChange(d *v1alpha1.Dataset, at *metav1.MicroTime) {
	st := &d.Status
	st.Phase = v1alpha1.DatasetSteady
	st.SyncSet, st.Quorum = []string{st.Primary}, nil
	beginSyncTarget(d)
	st.SyncGeneration++
	planned := st.CatchUp != nil
	st.Run, st.RunUID, st.CatchUp, st.UnsettledAfter, st.Lingers = "", "", nil, 0, ""
	if st.PreviousPrimary == "" || st.PreviousPrimary == st.Primary || planned || at == nil {
		return
	}
	ms := snapshot.MemberStatus(d, st.PreviousPrimary)
	if ms == nil {
		st.Members = append(st.Members, v1alpha1.DatasetMemberStatus{Cluster: st.PreviousPrimary})
		ms = &st.Members[len(st.Members)-1]
	}
	ms.HeldSince, st.LastFailoverAt = at, at
}

package protection

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// passForeignEpoch raises the epoch above one that a replica has from an earlier incarnation, and reports whether it did.
func (p *reconciler) passForeignEpoch() bool {
	foreign, st := replicas.ForeignEpoch(p.Snapshot, p.committed), &p.next.Status
	if foreign == 0 {
		return false
	}
	_, serving := p.primary()
	stated := p.StatedLoss(p.committed)
	switch {
	case p.Attested(st.Primary): // the failover that follows begins the next epoch
		st.Epoch = foreign
	case p.app == nil, p.TraitsOf(p.committed).FromBackup, !p.detection.Automatic(), !p.nextToPass():
	case serving, stated != nil && stated.Target == st.Primary:
		// A continuation run fences the primary and promotes it again. Without a statement, only a primary that already
		// serves may win, because the other replica may have the newer data.
		st.Epoch = foreign
		replicas.AdvanceEpoch(p.next, st.Primary)
		st.Phase, st.FenceProof = v1alpha1.DatasetFencing, v1alpha1.FenceNone
		st.Run = snapshot.FitName(fmt.Sprintf("%s.%s.new-epoch-%d", p.next.Namespace, p.next.Name, st.Epoch))
	}
	return st.Epoch != p.committed.Status.Epoch
}

// nextToPass is true if it is this dataset's turn, because an application has one run at a time.
func (p *reconciler) nextToPass() bool {
	all := p.DatasetsOf(p.app)
	first := slices.IndexFunc(all, func(d *v1alpha1.Dataset) bool { return replicas.ForeignEpoch(p.Snapshot, d) != 0 })
	return first >= 0 && all[first].Name == p.committed.Name && outages.ActiveRun(p.Snapshot, p.app) == nil && !slices.ContainsFunc(all, snapshot.RoleInTransit)
}

package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// recordFailure records the fault of a primary whose role the run is about to revoke.
func (j *Journal) recordFailure(d *v1alpha1.Dataset) {
	f, faulty := replicas.CurrentFault(j.input.Snapshot, d, d.Status.Primary)
	if !faulty || j.input.IsPlanned() || j.input.Detection.Classes[d.Status.Primary] != detection.Healthy {
		return
	}
	j.Note(snapshot.NoteObservation, snapshot.Key(d).String(),
		fmt.Sprintf("the primary in cluster %s has been failing for %v (%s)", d.Status.Primary, f.Lasted, f.Describe()), 0)
	d.Status.LastFailure = &v1alpha1.PrimaryFailure{Cluster: d.Status.Primary, Reason: f.Reason, Epoch: d.Status.Epoch + 1,
		At: metav1.NewTime(j.input.Now.Truncate(time.Second))}
}

// PermitPromotion allows the promotion, given a proof that former has stopped. It also records what a replacement
// run must know.
func (x *Step) PermitPromotion(d *v1alpha1.Dataset, former string, proof v1alpha1.FenceProof) {
	changed := x.Next.Dataset(d.Name)
	next := &changed.Status
	next.StandbyRequired = x.IsPlanned() && x.ExpectsStandby(changed)
	next.FirstStandby = replicas.ChooseFirstStandby(x.Snapshot, x.Detection, changed)
	next.Phase, next.FenceProof, next.UnsettledAfter = v1alpha1.DatasetPromoting, proof, cmp.Or(next.UnsettledAfter, snapshot.Revision(d))
	if proof == v1alpha1.FenceElapsed && replicas.MayRunOnTargetsPledge(x.Snapshot, d, former) {
		next.Lingers = former
	}
}

// RevokeRole is the decision that moves a role: it starts the next epoch with target as the new primary.
// After that commit no grant names the dataset to the old primary.
func (j *Journal) RevokeRole(d *v1alpha1.Dataset, target string) {
	j.Note(snapshot.NoteDecision, snapshot.Key(d).String(), fmt.Sprintf("the primary moves from cluster %s to cluster %s. "+
		"The dataset's epoch is now %d",
		d.Status.Primary, target, d.Status.Epoch+1),
		j.input.SinceRenewal(d.Status.Primary, 0))
	if j.input.TraitsOf(d).FromBackup {
		j.commitBackup(d, target)
	}
	j.recordFailure(d)
	j.recordOutage(d)
	if d.Spec.Fencing == v1alpha1.FencingStorage && !snapshot.RoleInTransit(d) {
		d.Status.SyncSet = []string{d.Status.Primary} // the storage can drop its standby at any moment until the old primary has stopped
	}
	replicas.AdvanceEpoch(d, target)
	j.commitDataReplacement(d)
	d.Status.Phase = v1alpha1.DatasetFencing
	d.Status.Run, d.Status.RunUID = j.input.Committed.Run.Name, j.input.Committed.Run.UID
	d.Status.FenceProof = v1alpha1.FenceNone
}

// CloseWrites closes a dataset for writes, so that a switchover's target can catch up.
func (j *Journal) CloseWrites(d *v1alpha1.Dataset, target string) {
	j.Note(snapshot.NoteDecision, snapshot.Key(d).String(),
		fmt.Sprintf("the switchover stops writes in cluster %s, so that cluster %s can catch up and take over", d.Status.Primary, target), 0)
	if d.Status.ReturnedRun == j.input.Committed.Run.Name { // an earlier run had this name
		d.Status.ReturnedRun, d.Status.ReturnedUID = "", ""
	}
	d.Status.Phase = v1alpha1.DatasetClosing
	d.Status.Run, d.Status.RunUID = j.input.Committed.Run.Name, j.input.Committed.Run.UID
	d.Status.CatchUp = &v1alpha1.CatchUp{Target: target}
}

// RecordAlive records the clusters that were found alive.
func (j *Journal) RecordAlive() {
	j.Status().Alive = append(j.Status().Alive, outages.Revived(j.input.Snapshot, j.input.Committed.Run)...)
}

// commitBackup chooses the backup from which target starts the next epoch of d. A leader that repeats a
// lost write may find that target can no longer reach the store. The driver then waits for it.
func (j *Journal) commitBackup(d *v1alpha1.Dataset, target string) {
	name, s := j.input.Committed.Run.Spec.Backup, j.input.Snapshot
	b, why := backups.Choose(s, d, target, name)
	if why != "" {
		all := backups.Verified(s, j.input.Committed.App)
		i := slices.IndexFunc(all, func(b backups.Stored) bool {
			return b.Name == name || name == "" && !backups.FromDiscardedHistory(d, b.Backup)
		})
		if i < 0 {
			return
		}
		b = all[i]
	}
	d.Status.Restored = &v1alpha1.RestoredBackup{Name: b.Name, Cluster: b.Cluster, StartedAt: b.StartedAt, Epoch: d.Status.Epoch + 1}
	j.Note(snapshot.NoteDecision, snapshot.Key(d).String(), fmt.Sprintf(
		"the new primary will be restored from backup %s, taken at %s and kept in store %s. The backup was verified in cluster %s",
		b.Name, b.StartedAt.UTC().Format(time.RFC3339), b.Store, b.CheckedIn), 0)
}

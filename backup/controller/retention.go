package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// retentionEvery is the interval and the timeout of a retention round.
const retentionEvery = time.Minute

// enforceRetentionAlways runs a retention round at once and then periodically, until ctx ends. It
// also runs without any policy, because the backups of a deleted policy still expire.
func (t *term) enforceRetentionAlways(ctx context.Context) {
	ticker := time.NewTicker(retentionEvery)
	defer ticker.Stop()
	for {
		t.enforceRetention(ctx)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// enforceRetention holds or releases the Backups of every cluster. That includes clusters that no
// policy names, because each Velero that sees a store can delete from it.
func (t *term) enforceRetention(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, retentionEvery)
	defer cancel()
	var fleet v1alpha1.ClusterList
	if err := t.hub.List(ctx, &fleet); err != nil {
		t.Log.Debug("backup retention is postponed", "error", err)
		return
	}
	rounds := make([]retentionRound, len(fleet.Items))
	var work sync.WaitGroup
	for i := range fleet.Items {
		if c := &fleet.Items[i]; c.HasJoined() {
			rounds[i] = retentionRound{term: t, cluster: c.Name, faults: map[types.UID]string{}, restoresIn: map[string]backup.Restores{}}
			work.Go(func() { rounds[i].run(ctx) })
		}
	}
	work.Wait()
	faults := map[types.UID]string{}
	for _, round := range rounds {
		maps.Copy(faults, round.faults)
	}
	t.retentionFaults.Store(&faults)
}

// retentionFault is backup.Snapshot.RetentionFault of a policy.
func (t *term) retentionFault(policy *v1alpha1.BackupPolicy) *string {
	if faults := t.retentionFaults.Load(); faults != nil {
		return new((*faults)[policy.UID])
	}
	return nil
}

// retentionRound is one round in one cluster.
type retentionRound struct {
	*term
	cluster string
	// faults says by policy UID why a backup that must stay could not be held.
	faults map[types.UID]string
	// restoresIn caches the result of term.restores by namespace.
	restoresIn map[string]backup.Restores
}

// run reads the Backups, then the policies, then the runs and datasets. So a backup that a policy
// has dropped is held for every run that chose it before.
func (r *retentionRound) run(ctx context.Context) {
	cluster, records, err := r.list(ctx)
	var policies v1alpha1.BackupPolicyList
	if err == nil && len(records) > 0 {
		err = r.hub.List(ctx, &policies)
	}
	if err != nil {
		r.Log.Debug("backup retention is postponed", "cluster", r.cluster, "error", err)
		return
	}
	var first error
	for _, record := range records {
		if err := r.apply(ctx, cluster, record, record.Owner(policies.Items)); !apierrors.IsConflict(err) {
			first = cmp.Or(first, err)
		}
	}
	if first != nil && !errors.Is(ctx.Err(), context.Canceled) {
		r.Log.Warn("cannot update the expiry of Velero backups in a cluster", "cluster", r.cluster, "error", first)
	}
}

func (r *retentionRound) list(ctx context.Context) (velero.Cluster, []velero.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	cluster, err := r.clusters.of(r.cluster)
	if err != nil {
		return cluster, nil, err
	}
	records, err := cluster.Records(ctx)
	return cluster, records, err
}

// apply changes nothing if it cannot read what the decision depends on.
func (r *retentionRound) apply(ctx context.Context, cluster velero.Cluster, record velero.Record, owner *v1alpha1.BackupPolicy) (err error) {
	want := backup.Retain(record.Stored, owner, time.Now(), func() backup.Restores {
		restores, cached := r.restoresIn[record.Namespace]
		if !cached {
			if restores, err = r.restores(ctx, record.Namespace); err == nil {
				r.restoresIn[record.Namespace] = restores
			}
		}
		return restores
	})
	if err != nil || want == record.Stored {
		return err
	}
	err = cluster.SetRetention(ctx, record, want)
	if err != nil && !apierrors.IsConflict(err) && owner != nil && record.Released && !want.Expendable {
		r.faults[owner.UID] = cmp.Or(r.faults[owner.UID], fmt.Sprintf(
			"Velero in cluster %s will delete backup %s at %s, although the backup may still be needed. The hub could not extend the expiry. "+
				"Apply the agent's current manifest in that cluster, with the \"backups\" feature enabled. Error: %v",
			r.cluster, record.Name, record.ExpiresAt.UTC().Format(time.RFC3339), err))
	}
	return err
}

// restores reads the runs and datasets that may depend on the backups of a namespace.
func (t *term) restores(ctx context.Context, namespace string) (backup.Restores, error) {
	var runs v1alpha1.RecoveryRunList
	var datasets v1alpha1.DatasetList
	err := errors.Join(
		t.hub.List(ctx, &runs, client.MatchingFields{v1alpha1.FieldRunNamespace: namespace}),
		t.hub.List(ctx, &datasets, client.InNamespace(namespace)))
	if err != nil {
		return backup.Restores{}, fmt.Errorf("cannot list the runs and datasets of namespace %s: %w", namespace, err)
	}
	return backup.Restores{Runs: runs.Items, Datasets: datasets.Items}, nil
}

// isRetained is true for a good backup that is kept after its expiry. No other good backup has a message.
func isRetained(b v1alpha1.Backup) bool { return b.Phase == v1alpha1.BackupGood && b.Message != "" }

// reportRetention writes an Event for each good backup that has reached its expiry.
func (p *pass) reportRetention(ctx context.Context, before, after []v1alpha1.Backup) {
	for _, was := range before {
		switch i := slices.IndexFunc(after, func(b v1alpha1.Backup) bool { return b.Name == was.Name }); {
		case was.Phase != v1alpha1.BackupGood:
		case i < 0:
			p.tell(ctx, corev1.EventTypeNormal, "BackupExpired", fmt.Sprintf("backup %s has expired and will be deleted from store %s", was.Name, was.Store))
		case isRetained(after[i]) && !isRetained(was):
			p.tell(ctx, corev1.EventTypeWarning, "BackupRetained", fmt.Sprintf("%s (backup %s)", after[i].Message, was.Name))
		}
	}
}

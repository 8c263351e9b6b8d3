package velero

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	velerov2 "github.com/vmware-tanzu/velero/pkg/apis/velero/v2alpha1"
	corev1 "k8s.io/api/core/v1"
	psa "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/backup/internal/restorerules"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// annotationExpectedVolumes on a Restore is the number of volumes that it must fill.
	annotationExpectedVolumes = "tripod.dev/expected-volumes"
	// annotationVolumes has that number on a Restore of an earlier release. New Restores omit it, so that an
	// older agent cannot mistake a restore of the volumes for a restore of the whole application.
	annotationVolumes = "tripod.dev/volumes"

	// consumerTimeout is below the 30 minutes after which Velero fails a download whose claim has no pod.
	consumerTimeout = 20 * time.Minute
)

// volumeRestore is the state of the Restore that creates and fills the claims.
type volumeRestore struct {
	backup.Report
	// restore is nil until it has been requested.
	restore *velerov1.Restore
	// claimed is true when pods may be created. A claim whose download is still running is not bound yet.
	claimed bool
}

// restoreVolumes is the first stage of every restore, so a check exercises the same steps as a recovery.
func restoreVolumes(ctx context.Context, c Cluster, o Order) (v volumeRestore, err error) {
	switch v.restore, err = c.FindRestore(ctx, o.Name); {
	case err != nil:
	case v.restore == nil:
		v.Report, err = requestVolumes(ctx, c, o)
	case v.restore.Spec.BackupName != o.Backup || v.restore.DeletionTimestamp != nil:
		v.Report = failed("the backup cannot be restored, because another Velero restore already uses the name %s", o.Name)
	default:
		v.Report, v.claimed, err = followVolumes(ctx, c, o, v.restore)
		if err == nil && !Ended(v.restore) && v.restore.Status.StartTimestamp != nil && olderThan(v.restore.Status.StartTimestamp, consumerTimeout) {
			err = startPlaceholders(ctx, c, o.target())
		}
	}
	return v, err
}

// followVolumes counts the filled volumes, because Velero reports Completed after it has skipped a claim that exists.
func followVolumes(ctx context.Context, c Cluster, o Order, r *velerov1.Restore) (_ backup.Report, claimed bool, err error) {
	if report, err := reviewBindings(ctx, c, o, r); report != nil || err != nil {
		return ptr.Deref(report, backup.Report{}), false, err
	}
	st, hasLoaders := r.Status, slices.Contains(r.Spec.IncludedResources, "pods")
	if createsObjects(r) {
		var loaders []corev1.Pod
		if hasLoaders {
			loaders, err = listHelpers(ctx, c, o.target(), restorerules.RoleLoader)
		}
		return pending("waiting for Velero to restore the volumes (status: %s)%s", phaseText(st.Phase), because(podProblems(loaders...))), false, err
	}
	files := 0
	if hasLoaders { // file-system restores end in the phase InProgress
		var gone bool
		if files, gone, err = finishFileRestores(ctx, c, o); err != nil || !gone {
			return pending("waiting for the pods of the file-system restore to terminate"), false, err
		}
	}
	expected := cmp.Or(r.Annotations[annotationExpectedVolumes], r.Annotations[annotationVolumes])
	if !Ended(r) {
		// If a volume is already known to be missing, the application must not start, but the other downloads must end.
		if claimed = strconv.Itoa(files+st.RestoreItemOperationsAttempted) == expected; !claimed {
			err = startPlaceholders(ctx, c, o.target())
		}
		return pending("Velero is downloading the volumes' data"), claimed, err
	}
	placeholders, err := listHelpers(ctx, c, o.target(), rolePlaceholder)
	if err := cmp.Or(err, deletePods(ctx, c, placeholders)); err != nil {
		return backup.Report{}, false, err
	}
	switch filled := strconv.Itoa(files + st.RestoreItemOperationsCompleted); {
	case filled == expected && (st.Phase == velerov1.RestorePhaseCompleted || o.Apart == nil && refusedObjects(r)):
		return backup.Report{Outcome: backup.Succeeded}, true, nil
	case st.Phase == velerov1.RestorePhaseCompleted:
		return failed("Velero's restore %s has restored the data of only %s of %s volumes. Check whether a PersistentVolumeClaim already existed, "+
			"because Velero skips existing claims", r.Name, filled, expected), false, nil
	}
	return restoreFailed(r, downloadFaults(ctx, c, r.Name)), false, nil
}

func requestVolumes(ctx context.Context, c Cluster, o Order) (backup.Report, error) {
	b, report, err := c.Readable(ctx, o.Backup, o.Namespace)
	if b == nil {
		return report, err
	}
	inv := inventory.Of(b)
	rules, problem, err := claimRules(ctx, c, o, inv)
	if err != nil {
		return backup.Report{}, err
	} else if problem != "" {
		return failed("the backup's volumes cannot be restored, because %s", problem), nil
	}
	files, err := listFileBackups(ctx, c, b.Name)
	if err != nil {
		return backup.Report{}, err
	}
	loaders, fileVolumes := files.loaders(inv.FileClaims)
	r := restoreOf(o, b)
	inv.AttachTo(&r.ObjectMeta)
	r.Annotations[annotationExpectedVolumes] = strconv.Itoa(b.Status.BackupItemOperationsCompleted + fileVolumes)
	r.Spec.IncludedResources = []string{"persistentvolumeclaims"}
	var isolation psa.Level
	if o.Apart != nil {
		isolation, rules = psa.Level(o.Apart.Labels[psa.EnforceLevelLabel]), append(rules, restorerules.Isolated(inv.EmptyClaims)...)
		r.Spec.IncludedResources = slices.Concat(r.Spec.IncludedResources, []string{"configmaps", "secrets"}, o.Further)
	} else if len(loaders) > 0 { // the loaders may need pull Secrets
		r.Spec.IncludedResources = append(r.Spec.IncludedResources, "secrets")
	}
	if len(loaders) == 0 {
		return submit(ctx, c, r, b, rules, nil)
	}
	// The API server prunes the field that selects pods by name if Velero is older.
	trial := r.DeepCopy()
	trial.Spec.ResourcePolicy = &corev1.TypedLocalObjectReference{Kind: "ConfigMap", Name: r.Name}
	if err := c.Create(ctx, trial, client.DryRunAll); err != nil {
		return backup.Report{}, fmt.Errorf("cannot request restore %s from Velero: %w", r.Name, err)
	} else if trial.Spec.ResourcePolicy == nil {
		return failed("the backup has volumes without CSI snapshots, and their restore requires Velero 1.18.3 or later. Upgrade Velero and its CRDs"), nil
	}
	r.Spec.IncludedResources = append(r.Spec.IncludedResources, "pods")
	return submit(ctx, c, r, b, append(rules, restorerules.Loaders(loaders, isolation)...), fields{"names": slices.Sorted(maps.Keys(loaders))})
}

// claimRules returns the resource modifiers that give each claim new storage, or the reason why the cluster cannot provide it.
// A backup of release 7db1377 has no inventory, so its classes are unknown and stay as they are.
func claimRules(ctx context.Context, c Cluster, o Order, inv inventory.Inventory) (rules []restorerules.Rule, problem string, err error) {
	rules = restorerules.Claims(o.Classes, inv.FileClaims)
	if o.Apart != nil && len(inv.Dependencies) > 0 {
		if o.Classes, problem, err = ensureScratchClasses(ctx, c, o, inv); problem != "" || err != nil {
			return nil, problem, err
		}
		rules = append(rules, restorerules.OnlyClasses(o.Classes, inv.FileClaims)...)
	}
	problem, err = whyVolumesBlocked(ctx, c, o, inv)
	return rules, problem, err
}

// whyVolumesBlocked finds the problems for which Velero would wait until the timeout, or overwrite data.
func whyVolumesBlocked(ctx context.Context, c Cluster, o Order, inv inventory.Inventory) (string, error) {
	for _, claim := range inv.FileClaims {
		if err := c.Get(ctx, client.ObjectKey{Namespace: o.target(), Name: claim}, &corev1.PersistentVolumeClaim{}); err == nil {
			return fmt.Sprintf("PersistentVolumeClaim %s already exists and its files would be overwritten", claim), nil
		} else if client.IgnoreNotFound(err) != nil {
			return "", fmt.Errorf("cannot read PersistentVolumeClaim %s: %w", claim, err)
		}
	}
	return c.storageProblem(ctx, o, inv)
}

// StorageProblem says why this cluster cannot give the volumes of a backup new storage in the application's namespace, or
// returns "". It changes nothing, so a caller can ask before it deletes the old claims.
func (c Cluster) StorageProblem(ctx context.Context, o Order, b *velerov1.Backup) (string, error) {
	return c.storageProblem(ctx, o, inventory.Of(b))
}

func (c Cluster) storageProblem(ctx context.Context, o Order, inv inventory.Inventory) (string, error) {
	var blocking []v1alpha1.BackupDependency
	for _, d := range inv.Dependencies {
		if d.Kind.BlocksRestore() {
			blocking = append(blocking, inventory.Localize(d, o.Classes))
		}
	}
	problems, err := c.Problems(ctx, o.target(), blocking)
	return cmp.Or(problems...), err
}

// downloadFaults only explain a failure.
func downloadFaults(ctx context.Context, c Cluster, name string) (faults []string) {
	var list velerov2.DataDownloadList
	_ = c.List(ctx, &list, client.InNamespace(c.namespace), client.MatchingLabels{velerov1.RestoreNameLabel: name})
	for _, d := range list.Items {
		if d.Status.Phase != velerov2.DataDownloadPhaseCompleted && d.Status.Message != "" {
			faults = append(faults, fmt.Sprintf("PersistentVolumeClaim %s: %s", d.Spec.TargetVolume.PVC, d.Status.Message))
		}
	}
	files, _ := listFileRestores(ctx, c, name)
	for _, f := range files {
		if f.Status.Phase != velerov1.PodVolumeRestorePhaseCompleted && f.Status.Message != "" {
			faults = append(faults, fmt.Sprintf("volume %s of pod %s: %s", f.Spec.Volume, f.Spec.Pod.Name, f.Status.Message))
		}
	}
	return faults
}

package velero

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/backup/internal/restorerules"
)

// Order is one restore. It reaches one namespace, and nothing outside of namespaces.
type Order struct {
	// Name is that of Velero's Restore of the volumes.
	Name   string
	Backup string
	// Namespace is the one that the backup was taken of.
	Namespace string
	// Apart, if set, gets the volumes and settings in place of Namespace, and nothing that
	// runs. Velero's objects for the restore are deleted with it.
	Apart *corev1.Namespace
	// Further are resources that Apart gets, too.
	Further []string
	// Classes maps the storage classes of the backup to this cluster's.
	Classes map[string]string
	// Timeout limits the download of the volumes. The default is the timeout with which the backup was taken.
	Timeout time.Duration
	// Attempt counts the earlier restores of the application's objects.
	Attempt int
	// KeepExisting leaves existing objects unchanged instead of resetting them to the backup.
	KeepExisting bool
	// BeforeObjects, if set, runs when pods may use the restored claims. It is repeated until it waits for nothing, and only
	// then are the application's objects restored.
	BeforeObjects func(context.Context) (waits string, _ error)
}

// target is the namespace into which the order restores.
func (o Order) target() string {
	if o.Apart != nil {
		return o.Apart.Name
	}
	return o.Namespace
}

// Readable says whether this cluster could begin to restore a backup of a namespace.
func (c Cluster) Readable(ctx context.Context, name, namespace string) (*velerov1.Backup, backup.Report, error) {
	if err := c.locate(ctx); err != nil {
		return nil, backup.Report{}, err
	}
	b := &velerov1.Backup{}
	switch err := c.Get(ctx, client.ObjectKey{Namespace: c.namespace, Name: name}, b); {
	case apierrors.IsNotFound(err):
		return nil, pending("Velero has not found backup %s in the backup store yet. Velero checks the store once a minute", name), nil
	case err != nil:
		return nil, backup.Report{}, fmt.Errorf("cannot read backup %s: %w", name, err)
	case b.Labels[LabelNamespace] != namespace:
		return nil, failed("Velero's backup %s is not a backup of namespace %s", name, namespace), nil
	case b.Status.Phase != velerov1.BackupPhaseCompleted:
		return nil, failed("only a completed backup can be restored, and Velero reports backup %s as %q", name, phaseText(b.Status.Phase)), nil
	}
	locations, err := c.Locations(ctx)
	if fault := locations[b.Spec.StorageLocation].Fault; err != nil || fault != "" {
		return nil, pending("Velero cannot reach store %s: %s", b.Spec.StorageLocation, fault), err
	}
	// Velero imports the PodVolumeBackups after the Backup. Without them, it would restore empty volumes.
	if claims := inventory.Of(b).FileClaims; len(claims) > 0 {
		if files, err := listFileBackups(ctx, c, name); err != nil || slices.ContainsFunc(claims, func(claim string) bool { return !files.has(claim) }) {
			return nil, pending("Velero has not imported all PodVolumeBackups of backup %s from the backup store yet", name), err
		}
	}
	return b, backup.Report{Outcome: backup.Succeeded}, nil
}

// Restore has Velero carry out an order, and says how far that has come. claimed is true
// from when all claims exist, although their data may still be on its way.
func (c Cluster) Restore(ctx context.Context, o Order) (report backup.Report, claimed bool, err error) {
	if o.Apart == nil {
		progress, err := c.RestoreApplication(ctx, o)
		return progress.Report, progress.VolumesIntact, err
	}
	if err := c.locate(ctx); err != nil {
		return backup.Report{}, false, err
	}
	volumes, err := restoreVolumes(ctx, c, o)
	if err == nil && volumes.claimed && volumes.Outcome == backup.Pending {
		err = startPlaceholders(ctx, c, o.target())
	}
	return volumes.Report, volumes.claimed, err
}

// FindRestore returns one of Velero's Restores, or nil if it does not exist.
func (c Cluster) FindRestore(ctx context.Context, name string) (*velerov1.Restore, error) {
	if err := c.locate(ctx); err != nil {
		return nil, err
	}
	r := &velerov1.Restore{}
	if err := c.Get(ctx, client.ObjectKey{Namespace: c.namespace, Name: name}, r); apierrors.IsNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("cannot read restore %s: %w", name, err)
	}
	return r, nil
}

// Ended is true for a restore that changes nothing any more.
func Ended(r *velerov1.Restore) bool {
	return slices.Contains([]velerov1.RestorePhase{velerov1.RestorePhaseCompleted, velerov1.RestorePhaseFailed,
		velerov1.RestorePhasePartiallyFailed, velerov1.RestorePhaseFailedValidation}, r.Status.Phase)
}

// createsObjects is true until a restore has created all of its objects.
func createsObjects(r *velerov1.Restore) bool {
	return slices.Contains([]velerov1.RestorePhase{"", velerov1.RestorePhaseNew, velerov1.RestorePhaseInProgress}, r.Status.Phase)
}

func restoreFailed(r *velerov1.Restore, causes []string) backup.Report {
	return failed("Velero's restore %s ended in phase %s%s. For details, run: velero -n %s restore describe %[1]s",
		r.Name, r.Status.Phase, because(slices.Concat([]string{r.Status.FailureReason}, r.Status.ValidationErrors, causes)), r.Namespace)
}

// olderThan is also true for a missing time.
func olderThan(t *metav1.Time, age time.Duration) bool { return t == nil || time.Since(t.Time) > age }

// restoreOf returns the settings that all Restores of an order share.
func restoreOf(o Order, b *velerov1.Backup) *velerov1.Restore {
	r := &velerov1.Restore{
		ObjectMeta: metav1.ObjectMeta{Namespace: b.Namespace, Name: o.Name, Labels: map[string]string{LabelNamespace: o.Namespace}},
		Spec:       velerov1.RestoreSpec{BackupName: o.Backup, IncludedNamespaces: []string{o.Namespace}, IncludeClusterResources: new(false)},
	}
	if timeout := cmp.Or(o.Timeout, b.Spec.ItemOperationTimeout.Duration); timeout > 0 {
		r.Spec.ItemOperationTimeout.Duration = timeout
		metav1.SetMetaDataAnnotation(&r.ObjectMeta, velerov1.PodVolumeOperationTimeoutAnnotation, timeout.String())
	}
	if o.Apart == nil {
		r.Spec.LabelSelector = withoutLabels(inventory.SkippedLabels())
		return r
	}
	r.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: o.Apart.Name, UID: o.Apart.UID}}
	r.Spec.NamespaceMapping = map[string]string{o.Namespace: o.Apart.Name}
	return r
}

func withoutLabels(keys []string) *metav1.LabelSelector {
	selector := &metav1.LabelSelector{}
	for _, key := range keys {
		selector.MatchExpressions = append(selector.MatchExpressions, metav1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpDoesNotExist})
	}
	return selector
}

// submit creates a Restore with its resource modifiers. podFilter, if set, is the resource filter that selects its pods.
func submit(ctx context.Context, c Cluster, r *velerov1.Restore, b *velerov1.Backup, rules []restorerules.Rule, podFilter fields) (_ backup.Report, err error) {
	settings := metav1.ObjectMeta{Namespace: r.Namespace, Name: r.Name, Labels: r.Labels, OwnerReferences: r.OwnerReferences}
	if len(settings.OwnerReferences) == 0 { // Velero deletes a Restore with its Backup
		settings.OwnerReferences = []metav1.OwnerReference{{APIVersion: velerov1.SchemeGroupVersion.String(), Kind: "Backup", Name: b.Name, UID: b.UID}}
	}
	if r.Spec.ResourceModifier, err = ensureSettings(ctx, c, *settings.DeepCopy(), "resourceModifierRules", rules); err != nil {
		return backup.Report{}, err
	}
	if podFilter != nil { // resource filters replace the Restore's label selector
		settings.Name, podFilter["kinds"] = r.Name+"-filters", []string{"pods"}
		filters := []fields{podFilter, {"kinds": []string{"*"}, "labelSelector": r.Spec.LabelSelector}}
		policies := []fields{{"namespaces": r.Spec.IncludedNamespaces, "resourceFilters": filters}}
		if r.Spec.ResourcePolicy, err = ensureSettings(ctx, c, settings, "namespacedFilterPolicies", policies); err != nil {
			return backup.Report{}, err
		}
	}
	if err := c.Create(ctx, r); client.IgnoreAlreadyExists(err) != nil {
		return backup.Report{}, fmt.Errorf("cannot request restore %s from Velero: %w", r.Name, err)
	}
	return pending("the restore was requested from Velero"), nil
}

package velero

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	velerov2 "github.com/vmware-tanzu/velero/pkg/apis/velero/v2alpha1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// claimTemplates is how many volumeClaimTemplates of a StatefulSet get their class changed.
const claimTemplates = 8

// Order is one restore. It reaches one namespace, and nothing outside of namespaces.
type Order struct {
	// Name is that of Velero's Restore.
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
}

// Readable says whether this cluster could begin to restore a backup of a namespace.
func (c Cluster) Readable(ctx context.Context, name, namespace string) (*velerov1.Backup, backup.Report, error) {
	b := &velerov1.Backup{}
	switch err := c.Get(ctx, client.ObjectKey{Namespace: Namespace, Name: name}, b); {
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
	return b, backup.Report{Outcome: backup.Succeeded}, nil
}

// Restore has Velero carry out an order, and says how far that has come. claimed is true
// from when all claims exist, although their data may still be on its way.
func (c Cluster) Restore(ctx context.Context, o Order) (report backup.Report, claimed bool, err error) {
	r := &velerov1.Restore{}
	if err = c.Get(ctx, client.ObjectKey{Namespace: Namespace, Name: o.Name}, r); apierrors.IsNotFound(err) {
		report, err = c.begin(ctx, o)
		return report, false, err
	} else if err != nil {
		return report, false, fmt.Errorf("cannot read restore %s: %w", o.Name, err)
	}
	switch st := r.Status; {
	case r.Spec.BackupName != o.Backup || r.DeletionTimestamp != nil:
		return failed("the backup cannot be restored, because another Velero restore already uses the name %s", o.Name), false, nil
	case st.Phase == velerov1.RestorePhaseCompleted:
		return restored(r), true, nil
	case Ended(r):
		causes := slices.Concat([]string{st.FailureReason}, st.ValidationErrors, c.downloadFaults(ctx, o.Name))
		return failed("Velero's restore %s ended in phase %s%s. For details, run: velero restore describe %[1]s", o.Name, st.Phase, because(causes)), false, nil
	case st.Phase == velerov1.RestorePhaseWaitingForPluginOperations:
		return pending("Velero is downloading the volumes' data"), true, nil
	default:
		return pending("waiting for Velero to finish the restore (status: %s)", phaseText(st.Phase)), false, nil
	}
}

// Ended is true for a restore that changes nothing any more.
func Ended(r *velerov1.Restore) bool {
	return slices.Contains([]velerov1.RestorePhase{velerov1.RestorePhaseCompleted, velerov1.RestorePhaseFailed,
		velerov1.RestorePhasePartiallyFailed, velerov1.RestorePhaseFailedValidation}, r.Status.Phase)
}

// annotationVolumes on a Restore is the number of volumes that its backup has.
const annotationVolumes = "tripod.dev/volumes"

// restored distrusts Completed: Velero passes over a claim that exists, with its old data.
func restored(r *velerov1.Restore) backup.Report {
	if want, got := r.Annotations[annotationVolumes], strconv.Itoa(r.Status.RestoreItemOperationsCompleted); want != got {
		return failed("Velero's restore %s has restored the data of only %s of %s volumes. Check whether a PersistentVolumeClaim already existed, "+
			"because Velero skips existing claims",
			r.Name, got, want)
	}
	return backup.Report{Outcome: backup.Succeeded}
}

func (c Cluster) begin(ctx context.Context, o Order) (backup.Report, error) {
	b, report, err := c.Readable(ctx, o.Backup, o.Namespace)
	if b == nil {
		return report, err
	}
	r := restoreOf(o)
	r.Annotations = map[string]string{annotationVolumes: strconv.Itoa(b.Status.BackupItemOperationsCompleted)}
	if rules := modifiers(o); len(rules) > 0 {
		text, _ := json.Marshal(map[string]any{"version": "v1", "resourceModifierRules": rules}) // of maps and strings
		settings := &corev1.ConfigMap{ObjectMeta: *r.ObjectMeta.DeepCopy(), Data: map[string]string{"rules": string(text)}}
		if o.Apart == nil { // Velero deletes a Restore with its Backup
			settings.OwnerReferences = []metav1.OwnerReference{{APIVersion: velerov1.SchemeGroupVersion.String(), Kind: "Backup", Name: b.Name, UID: b.UID}}
		}
		if _, err := Ensure(ctx, c, settings); err != nil {
			return backup.Report{}, fmt.Errorf("cannot write the resource modifiers for Velero restore %s: %w", o.Name, err)
		}
		r.Spec.ResourceModifier = &corev1.TypedLocalObjectReference{Kind: "ConfigMap", Name: settings.Name}
	}
	if err := c.Create(ctx, r); client.IgnoreAlreadyExists(err) != nil {
		return backup.Report{}, fmt.Errorf("cannot request restore %s from Velero: %w", o.Name, err)
	}
	return pending("the restore was requested from Velero"), nil
}

func restoreOf(o Order) *velerov1.Restore {
	r := &velerov1.Restore{
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: o.Name, Labels: map[string]string{LabelNamespace: o.Namespace}},
		Spec:       velerov1.RestoreSpec{BackupName: o.Backup, IncludedNamespaces: []string{o.Namespace}, IncludeClusterResources: new(false)},
	}
	if o.Apart != nil {
		r.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: o.Apart.Name, UID: o.Apart.UID}}
		r.Spec.NamespaceMapping = map[string]string{o.Namespace: o.Apart.Name}
		r.Spec.IncludedResources = append([]string{"persistentvolumeclaims", "configmaps", "secrets"}, o.Further...)
		return r
	}
	r.Spec.ExistingResourcePolicy, r.Spec.PreserveNodePorts = velerov1.PolicyTypeUpdate, new(true)
	// The agent re-creates placed and routed objects. A restored EndpointSlice could point to a former primary.
	r.Spec.LabelSelector = &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: v1alpha1.LabelManagedBy, Operator: metav1.LabelSelectorOpDoesNotExist},
		{Key: v1alpha1.LabelTrafficDriver, Operator: metav1.LabelSelectorOpDoesNotExist},
		{Key: v1alpha1.LabelGlobalService, Operator: metav1.LabelSelectorOpDoesNotExist}}}
	return r
}

// modifiers are rules in the format of Velero's resource modifiers. They hold for one restore,
// where Velero's mapping of classes would hold for people's own restores, too.
func modifiers(o Order) (rules []any) {
	type fields = map[string]any
	if o.Apart != nil { // the agent must not take the copies for objects that it has placed
		rules = append(rules, fields{"conditions": fields{"groupResource": "**"},
			"mergePatches": []fields{{"patchData": fmt.Sprintf(`{"metadata":{"labels":{%q:null}}}`, v1alpha1.LabelManagedBy)}}})
	}
	for _, old := range slices.Sorted(maps.Keys(o.Classes)) {
		rename := func(resource, path string) {
			rules = append(rules, fields{
				"conditions": fields{"groupResource": resource, "matches": []fields{{"path": path, "value": strconv.Quote(old)}}},
				"patches":    []fields{{"operation": "replace", "path": path, "value": strconv.Quote(o.Classes[old])}},
			})
		}
		rename("persistentvolumeclaims", "/spec/storageClassName")
		for i := range claimTemplates {
			rename("statefulsets.apps", fmt.Sprintf("/spec/volumeClaimTemplates/%d/spec/storageClassName", i))
		}
	}
	return rules
}

// downloadFaults only explain a failure.
func (c Cluster) downloadFaults(ctx context.Context, name string) (faults []string) {
	var list velerov2.DataDownloadList
	_ = c.List(ctx, &list, client.InNamespace(Namespace), client.MatchingLabels{velerov1.RestoreNameLabel: name})
	for _, d := range list.Items {
		if d.Status.Phase != velerov2.DataDownloadPhaseCompleted && d.Status.Message != "" {
			faults = append(faults, fmt.Sprintf("PersistentVolumeClaim %s: %s", d.Spec.TargetVolume.PVC, d.Status.Message))
		}
	}
	return faults
}

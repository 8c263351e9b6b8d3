package restore

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restorejob"
)

// ReadJob reads the Secrets of a policy's store and key in the hub.
func ReadJob(ctx context.Context, hub client.Reader, policy *v1alpha1.BackupPolicy, dataset *v1alpha1.Dataset, store string) (job restorejob.Job, err error) {
	var storeSecret, keySecret corev1.Secret
	if err := errors.Join(hub.Get(ctx, client.ObjectKey{Namespace: policy.Namespace, Name: store}, &storeSecret),
		hub.Get(ctx, client.ObjectKey{Namespace: policy.Namespace, Name: policy.Spec.Continuous.KeySecret}, &keySecret)); err != nil {
		return job, fmt.Errorf("cannot read the Secrets of BackupPolicy %s in the hub: %w", policy.Name, err)
	}
	job.Archive = archive.ID{Namespace: dataset.Namespace, Dataset: dataset.Name, UID: string(dataset.UID)}
	if job.Store, err = archive.ParseStore(store, storeSecret.Data); err != nil {
		return job, err
	}
	if job.Key, err = archive.ParseKey(keySecret.Data["key"]); err != nil {
		return job, fmt.Errorf("the Secret %s has an invalid key: %w", keySecret.Name, err)
	}
	return job, nil
}

// CatalogOf returns what a policy's status says about one archive. Of the base backups, it has only the newest.
func CatalogOf(policy *v1alpha1.BackupPolicy, dataset, store string) (catalog archive.Catalog) {
	status := policy.Status.Archive(dataset, store)
	if status == nil {
		return catalog
	}
	for _, interval := range status.Intervals {
		catalog.Intervals = append(catalog.Intervals, archive.Interval{From: interval.From.Time, To: interval.To.Time, Gap: interval.Gap})
	}
	if backup := status.LastBackup; backup != nil {
		catalog.Backups = []archive.Backup{{Name: backup.Name, FinishedAt: backup.FinishedAt.Time, Bytes: backup.Bytes}}
	}
	return catalog
}

// LargestBackup returns the size of a catalog's largest base backup.
func LargestBackup(catalog archive.Catalog) (bytes int64) {
	for _, backup := range catalog.Backups {
		bytes = max(bytes, backup.Bytes)
	}
	return bytes
}

// FindOriginal reads the replica in the target cluster. If that cluster is not a member, it reads the first replica that
// answers, and adapts it to the target. classes returns the spec.storageClasses of a Cluster.
func FindOriginal(ctx context.Context, dataset *v1alpha1.Dataset, target Cluster, connect func(name string) (Cluster, error),
	classes func(name string) v1alpha1.StorageClasses) (*Original, error) {
	if dataset.Member(target.Name) != nil {
		return ReadOriginal(ctx, target, dataset)
	}
	var failures []error
	for _, member := range dataset.Spec.Members {
		var original *Original
		source, err := connect(member.Cluster)
		if err == nil {
			original, err = ReadOriginal(ctx, source, dataset)
		}
		if failures = append(failures, err); err == nil {
			original.NodeSelector, original.Tolerations = nil, nil
			original.StorageClass = classes(target.Name).From(classes(source.Name), original.StorageClass)
			return original, nil
		}
	}
	return nil, errors.Join(failures...)
}

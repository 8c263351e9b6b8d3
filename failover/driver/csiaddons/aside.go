package csiaddons

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
)

const (
	// annotationSkipSnapshots on a replication object allows an approved discard without snapshots. Its value is the last epoch in which
	// the replica was the primary, so it does not apply to a later failover.
	annotationSkipSnapshots = "tripod.dev/skip-snapshots"

	snapshotsCheck = "Snapshots"
)

var snapshots = schema.GroupVersionResource{Group: "snapshot.storage.k8s.io", Version: "v1", Resource: "volumesnapshots"}

// asideName is that of the VolumeSnapshot with what a claim held when it was last the primary.
// The object's UID tells it from the snapshot of an earlier dataset of that name.
func asideName(claim string, r *replication) string {
	return fmt.Sprintf("%.200s-epoch-%d-%.8s-%d", claim, r.memory.HeldEpoch, r.UID, r.memory.Discards)
}

// snapshotState is the progress of the snapshot of one claim.
type snapshotState struct {
	name string
	// requested is zero if the VolumeSnapshot does not exist.
	requested time.Time
	// failure is the last error of the snapshot controller, which keeps retrying.
	failure string
}

func (s snapshotState) String() string {
	switch {
	case s.requested.IsZero():
		return "VolumeSnapshot " + s.name + " does not exist"
	case s.failure != "":
		return fmt.Sprintf("VolumeSnapshot %s has failed (%s)", s.name, s.failure)
	}
	return "VolumeSnapshot " + s.name + " is not ready"
}

// unreadySnapshots returns an entry for each claim whose snapshot is missing or not ready.
func (v volumes) unreadySnapshots(ctx context.Context, r *replication) (unready []snapshotState, _ error) {
	list, err := v.cluster.Objects.Resource(snapshots).Namespace(v.Namespace).List(ctx, metav1.ListOptions{LabelSelector: labelDataset + "=" + v.Name})
	if apierrors.IsNotFound(err) { // the snapshot API is optional
		list, err = &unstructured.UnstructuredList{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the VolumeSnapshots: %w", err)
	}
	for _, claim := range v.claims.Names {
		state, ready := snapshotState{name: asideName(claim, r)}, false
		if i := slices.IndexFunc(list.Items, func(s unstructured.Unstructured) bool { return s.GetName() == state.name }); i >= 0 {
			state.requested = list.Items[i].GetCreationTimestamp().Time
			state.failure, _, _ = unstructured.NestedString(list.Items[i].Object, "status", "error", "message")
			ready, _, _ = unstructured.NestedBool(list.Items[i].Object, "status", "readyToUse")
		}
		if !ready {
			unready = append(unready, state)
		}
	}
	return unready, nil
}

// keepAside requests the snapshots of all claims at once. It returns when each is ready, or when giveUp is true for it.
// Nothing writes meanwhile.
func (v volumes) keepAside(ctx context.Context, r *replication, giveUp func(snapshotState) (bool, error)) error {
	for _, claim := range v.claims.Names {
		name := asideName(claim, r)
		_, err := v.cluster.Objects.Resource(snapshots).Namespace(v.Namespace).Create(ctx, v.newSnapshot(name, claim), metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return fmt.Errorf("cannot create VolumeSnapshot %s: %w", name, err)
		}
	}
	return claims.Await(ctx, func() (string, error) {
		unready, err := v.unreadySnapshots(ctx, r)
		for _, s := range unready {
			if done, err := giveUp(s); !done || err != nil {
				return s.String(), err
			}
		}
		return "", err
	})
}

// tryKeepAside takes the snapshots before a fence demotes the volumes, because some storage cannot take a snapshot of a secondary.
// A failover must not wait long for them. checkSnapshots reports a missing one.
func (v volumes) tryKeepAside(ctx context.Context, r *replication) {
	ctx, cancel := context.WithTimeout(ctx, v.optionalStepTimeout())
	defer cancel()
	_ = v.keepAside(ctx, r, func(snapshotState) (bool, error) { return false, nil })
}

// keepAsideBeforeDemotion is for a former primary that has returned. No failover waits for it, and its snapshot controller may still
// be starting, so the snapshots get more time. That time counts from their creation, and can span several calls.
func (v volumes) keepAsideBeforeDemotion(ctx context.Context, r *replication) error {
	if r.snapshotsWaived() {
		return nil
	}
	err := v.keepAside(ctx, r, func(s snapshotState) (bool, error) { return time.Since(s.requested) > v.snapshotTimeout(), nil })
	if err == nil || apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // a retry would not help
		return nil
	}
	return fmt.Errorf("dataset %s: the former primary is saving its data before it is demoted: %w. %s", v.Key(), err, v.waiverHint(r))
}

// keepAsideBeforeDiscard returns when the diverged data is saved. After a waiver, it instead deletes the unfinished snapshots,
// which could otherwise complete later with the other cluster's data.
func (v volumes) keepAsideBeforeDiscard(ctx context.Context, r *replication) error {
	if r.snapshotsWaived() {
		unready, err := v.unreadySnapshots(ctx, r)
		for _, s := range unready {
			err = errors.Join(err, v.deleteSnapshot(ctx, s.name))
		}
		return err
	}
	err := v.keepAside(ctx, r, func(s snapshotState) (bool, error) {
		if s.failure != "" {
			return true, errors.New(s.String())
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("dataset %s: resynchronization cannot start until this replica's diverged data is saved: %w. %s", v.Key(), err, v.waiverHint(r))
	}
	return nil
}

func (r *replication) snapshotsWaived() bool {
	return r.Annotations[annotationSkipSnapshots] == strconv.FormatInt(r.memory.HeldEpoch, 10)
}

func (v volumes) waiverHint(r *replication) string {
	return fmt.Sprintf("To continue without a snapshot, run in cluster %s: kubectl -n %s annotate --overwrite %s %s %s=%d",
		v.Cluster, v.Namespace, strings.ToLower(r.Kind), r.Name, annotationSkipSnapshots, r.memory.HeldEpoch)
}

// checkSnapshots tells the approver of a discard whether the diverged data is saved.
func (v volumes) checkSnapshots(ctx context.Context, r *replication) driver.Check {
	check := driver.Check{Name: snapshotsCheck, Advisory: true}
	if unready, err := v.unreadySnapshots(ctx, r); err != nil {
		check.Problem = err.Error()
	} else if len(unready) > 0 && !r.snapshotsWaived() {
		check.Problem = fmt.Sprintf("the diverged data is not saved, because %s. An approved discard tries again, but some storage "+
			"cannot take a snapshot of a secondary. %s", unready[0], v.waiverHint(r))
	}
	return check
}

// checkSnapshotClass warns if a primary could not save its unreplicated writes after a failover. provisioner may be unknown.
func (v volumes) checkSnapshotClass(ctx context.Context, provisioner string) driver.Check {
	check, name := driver.Check{Name: snapshotsCheck, Advisory: true}, v.Parameters[snapshotClass]
	list, err := v.cluster.Objects.Resource(snapshots.GroupVersion().WithResource("volumesnapshotclasses")).List(ctx, metav1.ListOptions{})
	switch {
	case err != nil && !apierrors.IsNotFound(err):
		check.Problem = fmt.Sprintf("cannot list the VolumeSnapshotClasses: %v", err)
	case err != nil || !slices.ContainsFunc(list.Items, func(class unstructured.Unstructured) bool {
		isDefault := class.GetAnnotations()["snapshot.storage.kubernetes.io/is-default-class"] == "true"
		return (class.GetName() == name || name == "" && isDefault) && (provisioner == "" || class.Object["driver"] == provisioner)
	}):
		check.Problem = "unreplicated writes cannot be saved after a failover, because the volumes have no VolumeSnapshotClass. " +
			"Create a default class for their CSI driver, or name an existing class of that driver in the parameter " + snapshotClass
	}
	return check
}

func (v volumes) newSnapshot(name, claim string) *unstructured.Unstructured {
	spec := map[string]any{"source": map[string]any{"persistentVolumeClaimName": claim}}
	if class := v.Parameters[snapshotClass]; class != "" {
		spec["volumeSnapshotClassName"] = class
	}
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": snapshots.GroupVersion().String(), "kind": "VolumeSnapshot", "spec": spec,
		"metadata": map[string]any{"name": name, "labels": map[string]any{labelDataset: v.Name}},
	}}
}

// dropAside deletes the snapshots of a former primary that turned out to hold nothing of its own.
// Those of a discard have another name.
func (v volumes) dropAside(ctx context.Context, r *replication) error {
	for _, claim := range v.claims.Names {
		if err := v.deleteSnapshot(ctx, asideName(claim, r)); err != nil {
			return err
		}
	}
	return nil
}

func (v volumes) deleteSnapshot(ctx context.Context, name string) error {
	err := v.cluster.Objects.Resource(snapshots).Namespace(v.Namespace).Delete(ctx, name, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("cannot delete VolumeSnapshot %s: %w", name, err)
	}
	return nil
}

package csiaddons

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
)

var replicationGroup = schema.GroupVersion{Group: "replication.storage.openshift.io", Version: "v1alpha1"}

// volumes is this cluster's copy of one dataset. Everything that it reads and writes is in the
// dataset's namespace, except for a NetworkFence.
type volumes struct {
	driver.Dataset
	claims        claims.Set
	cluster       *claims.Cluster
	resyncTimeout time.Duration
}

func (d *Driver) volumes(dataset driver.Dataset) (volumes, error) {
	set, err := d.cluster.Of(dataset)
	if err == nil {
		err = checkComplete(dataset.Parameters)
	}
	if err != nil {
		return volumes{}, fmt.Errorf("dataset %s: %w: %w", dataset.Key(), err, driver.ErrRefused)
	}
	return volumes{Dataset: dataset, claims: set, cluster: d.cluster, resyncTimeout: d.resyncTimeout}, nil
}

// optionalStepTimeout limits a step that delays a failover and is not required for it.
func (v volumes) optionalStepTimeout() time.Duration { return v.resyncTimeout / 4 }

// snapshotTimeout limits the wait for the snapshots of a former primary that has returned.
func (v volumes) snapshotTimeout() time.Duration { return 6 * v.resyncTimeout }

func (v volumes) grouped() bool { return v.Parameters[groupClass] != "" }

func (v volumes) objectName() string { return "tripod-" + v.Name }

func (v volumes) api() dynamic.ResourceInterface {
	resource := "volumereplications"
	if v.grouped() {
		resource = "volumegroupreplications"
	}
	return v.cluster.Objects.Resource(replicationGroup.WithResource(resource)).Namespace(v.Namespace)
}

// get returns the dataset's object, or the one that it would have. The controller ignores every object but the
// one that the claims name as their owner, so the dataset uses that name if there is one.
func (v volumes) get(ctx context.Context) (*unstructured.Unstructured, *replication, error) {
	object, r, err := v.getNamed(ctx, v.objectName())
	if err != nil || r.Status.State != "" {
		return object, r, err
	}
	claim, err := v.cluster.Core.PersistentVolumeClaims(v.Namespace).Get(ctx, v.claims.Names[0], metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
	case err != nil:
		return nil, nil, fmt.Errorf("cannot read PersistentVolumeClaim %s: %w", v.claims.Names[0], err)
	case ownerOf(claim, r.Kind) != "":
		return v.getNamed(ctx, ownerOf(claim, r.Kind))
	}
	return object, r, nil
}

func (v volumes) getNamed(ctx context.Context, name string) (*unstructured.Unstructured, *replication, error) {
	object, err := v.api().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		object, err = v.newObject(name), nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the volume replication object %s: %w", name, err)
	}
	if other := object.GetLabels()[labelDataset]; other != "" && other != v.Name {
		return nil, nil, fmt.Errorf("%s %s already belongs to dataset %s, according to its label %s", object.GetKind(), name, other, labelDataset)
	}
	r, err := decode(object)
	return object, r, err
}

func (v volumes) newObject(name string) *unstructured.Unstructured {
	kind, spec := "VolumeReplication", map[string]any{
		"volumeReplicationClass": v.Parameters[replicationClass],
		"dataSource":             map[string]any{"apiGroup": "", "kind": "PersistentVolumeClaim", "name": v.claims.Names[0]},
	}
	if v.grouped() {
		kind, spec = "VolumeGroupReplication", map[string]any{
			"volumeReplicationClassName": v.Parameters[replicationClass], "volumeGroupReplicationClassName": v.Parameters[groupClass],
			"source": map[string]any{"selector": map[string]any{"matchLabels": map[string]any{labelDataset: v.Name}}},
		}
	}
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": replicationGroup.String(), "kind": kind, "spec": spec,
		"metadata": map[string]any{"name": name, "namespace": v.Namespace},
	}}
}

// write changes the memory and the state that the storage is asked for, in one write that fails
// if another came between. decide returns an empty state to keep the present one.
func (v volumes) write(ctx context.Context, decide func(*replication) (memory, string, error)) error {
	return claims.Await(ctx, func() (string, error) {
		object, r, err := v.get(ctx)
		if err != nil {
			return "", err
		}
		next, state, err := decide(r)
		if err != nil {
			return "", err
		}
		if r.memory.Mode == "" {
			if err := v.adopt(ctx, r, next.Mode); err != nil {
				return "", err
			}
		}
		state = cmp.Or(state, r.Spec.State, stateSecondary)
		remembered, err := json.Marshal(next)
		if err != nil || string(remembered) == r.Annotations[annotationMemory] && state == r.Spec.State && !r.Spec.AutoResync {
			return "", err
		}
		// With autoResync the storage would overwrite a diverged copy without a word.
		for _, set := range []error{
			unstructured.SetNestedField(object.Object, string(remembered), "metadata", "annotations", annotationMemory),
			unstructured.SetNestedField(object.Object, v.Name, "metadata", "labels", labelDataset),
			unstructured.SetNestedField(object.Object, state, "spec", "replicationState"),
			unstructured.SetNestedField(object.Object, false, "spec", "autoResync"),
		} {
			if set != nil {
				return "", set
			}
		}
		return "", v.store(ctx, object)
	})
}

func (v volumes) store(ctx context.Context, object *unstructured.Unstructured) error {
	if object.GetResourceVersion() != "" {
		_, err := v.api().Update(ctx, object, metav1.UpdateOptions{})
		return err
	}
	_, err := v.api().Create(ctx, object, metav1.CreateOptions{})
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("the %s CRD is not installed in this cluster: install csi-addons and the storage driver's sidecar: %w", object.GetKind(), err)
	}
	return err
}

// markClaims labels the claims, if all of them are bound and none is another dataset's.
func (v volumes) markClaims(ctx context.Context, r *replication) error {
	if problem := v.checkClaims(ctx, r); problem != "" {
		return fmt.Errorf("dataset %s: %s", v.Key(), problem)
	}
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:%q}}}`, labelDataset, v.Name)
	for _, name := range v.claims.Names {
		if _, err := v.cluster.Core.PersistentVolumeClaims(v.Namespace).Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			return fmt.Errorf("cannot label PersistentVolumeClaim %s: %w", name, err)
		}
	}
	return nil
}

// checkClaims says why the claims cannot be mirrored, or is empty.
func (v volumes) checkClaims(ctx context.Context, r *replication) string {
	for _, name := range v.claims.Names {
		claim, err := v.cluster.Core.PersistentVolumeClaims(v.Namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			return fmt.Sprintf("namespace %s has no PersistentVolumeClaim %s: create it, and bind it to this cluster's volume of the mirrored pair", v.Namespace, name)
		case err != nil:
			return err.Error()
		case claim.Status.Phase != corev1.ClaimBound:
			return fmt.Sprintf("PersistentVolumeClaim %s is not bound, and a standby cluster runs no pod that would trigger the binding. Set its volumeName, "+
				"or use a StorageClass with volumeBindingMode Immediate", name)
		case claim.Labels[labelDataset] != "" && claim.Labels[labelDataset] != v.Name:
			return fmt.Sprintf("PersistentVolumeClaim %s already belongs to dataset %s, according to its label %s", name, claim.Labels[labelDataset], labelDataset)
		}
		if problem := ownerConflict(claim, r); problem != "" {
			return problem
		}
	}
	return ""
}

// mismatch says how the claims that the storage mirrors differ from the dataset's, or is empty.
func (v volumes) mismatch(r *replication) string {
	if mirrored := r.claims(); !slices.Equal(mirrored, v.claims.Names) {
		return fmt.Sprintf("%s %s mirrors the PersistentVolumeClaims %v, but the dataset lists %v. The list cannot be changed after replication is set up, "+
			"so restore the parameter \"claims\"",
			r.Kind, r.Name, mirrored, v.claims.Names)
	}
	return ""
}

// await waits until the storage's object is as wanted.
func (v volumes) await(ctx context.Context, what string, wanted func(*replication) bool) (r *replication, err error) {
	err = claims.Await(ctx, func() (string, error) {
		_, read, err := v.get(ctx)
		if err != nil {
			return "", err
		}
		if r = read; wanted(r) {
			return "", nil
		}
		return fmt.Sprintf("dataset %s: the agent gave up waiting for %s. Last status: %s", v.Key(), what, r.says()), nil
	})
	return r, err
}

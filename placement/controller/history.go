package controller

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const annotationRevision = "deployment.kubernetes.io/revision"

var deploymentKind = appsv1.SchemeGroupVersion.WithKind("Deployment")

// keepHistory gives a Deployment in the hub a ReplicaSet for each of its pod templates, as a cluster
// does: `kubectl rollout history` and `undo` read them, and Helm 3 waits for the newest. None is placed.
func (c *Controller) keepHistory(ctx context.Context, template *unstructured.Unstructured) error {
	d, list := &appsv1.Deployment{}, &appsv1.ReplicaSetList{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(template.Object, d); err != nil {
		return err
	}
	if err := c.client.List(ctx, list, client.InNamespace(d.Namespace), client.MatchingLabels{v1alpha1.LabelHistory: string(d.UID)}); err != nil {
		return err
	}
	slices.SortFunc(list.Items, func(a, b appsv1.ReplicaSet) int { return cmp.Compare(revisionOf(&b), revisionOf(&a)) })
	newest, stored, revision, kept := replicaSetOf(d), &appsv1.ReplicaSet{}, 1, int32(0)
	for _, set := range list.Items {
		if set.Name == newest.Name {
			stored, revision = &set, max(revision, revisionOf(&set))
			continue
		}
		revision, kept = max(revision, revisionOf(&set)+1), kept+1
		retired := set.DeepCopy()
		retired.Spec.Replicas, retired.Status = new(int32), appsv1.ReplicaSetStatus{}
		err := c.writeReplicaSet(ctx, &set, retired)
		if err == nil && kept > ptr.Deref(d.Spec.RevisionHistoryLimit, 0) {
			err = c.client.Delete(ctx, &set)
		}
		if client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	metav1.SetMetaDataAnnotation(&newest.ObjectMeta, annotationRevision, strconv.Itoa(revision))
	return c.writeReplicaSet(ctx, stored, newest)
}

func revisionOf(set *appsv1.ReplicaSet) int {
	n, _ := strconv.Atoi(set.Annotations[annotationRevision])
	return n
}

// historyMeta names the entry of a workload's history that has one pod template.
func historyMeta(owner metav1.Object, kind schema.GroupVersionKind, pods any, podLabels labels.Set) metav1.ObjectMeta {
	text, _ := json.Marshal([]any{owner.GetUID(), pods}) // it was read from JSON
	name, annotations := owner.GetName(), maps.Clone(owner.GetAnnotations())
	delete(annotations, corev1.LastAppliedConfigAnnotation)
	return metav1.ObjectMeta{
		Namespace: owner.GetNamespace(), Name: fmt.Sprintf("%s-%.5x", strings.TrimRight(name[:min(len(name), 240)], ".-"), sha256.Sum256(text)),
		Labels:      labels.Merge(podLabels, labels.Set{v1alpha1.LabelHistory: string(owner.GetUID())}),
		Annotations: annotations, OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(owner, kind)},
	}
}

// replicaSetOf counts as ready only the pods beyond all old ones.
func replicaSetOf(d *appsv1.Deployment) *appsv1.ReplicaSet {
	s := d.Status
	if s.ObservedGeneration < d.Generation {
		s = appsv1.DeploymentStatus{}
	}
	ready := max(0, s.AvailableReplicas-(s.Replicas-s.UpdatedReplicas))
	return &appsv1.ReplicaSet{
		ObjectMeta: historyMeta(d, deploymentKind, d.Spec.Template, d.Spec.Template.Labels),
		Spec:       appsv1.ReplicaSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template},
		Status:     appsv1.ReplicaSetStatus{Replicas: s.UpdatedReplicas, FullyLabeledReplicas: s.UpdatedReplicas, ReadyReplicas: ready, AvailableReplicas: ready},
	}
}

// writeReplicaSet writes the differences. stored has no name if it does not exist.
func (c *Controller) writeReplicaSet(ctx context.Context, stored, wanted *appsv1.ReplicaSet) (err error) {
	switch {
	case stored.Name == "":
		stored = wanted.DeepCopy()
		err = c.client.Create(ctx, stored)
	case !ptr.Equal(stored.Spec.Replicas, wanted.Spec.Replicas) || !maps.Equal(stored.Annotations, wanted.Annotations):
		stored.Spec.Replicas, stored.Annotations = wanted.Spec.Replicas, wanted.Annotations
		err = c.client.Update(ctx, stored)
	}
	if wanted.Status.ObservedGeneration = stored.Generation; err != nil || equality.Semantic.DeepEqual(stored.Status, wanted.Status) {
		return err
	}
	stored.Status = wanted.Status
	return c.client.Status().Update(ctx, stored)
}

package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// keepRevisions is keepHistory for a StatefulSet or a DaemonSet, whose history is ControllerRevisions.
func (c *Controller) keepRevisions(ctx context.Context, template *unstructured.Unstructured) error {
	list := &appsv1.ControllerRevisionList{}
	if err := c.client.List(ctx, list, client.InNamespace(template.GetNamespace()),
		client.MatchingLabels{v1alpha1.LabelHistory: string(template.GetUID())}); err != nil {
		return err
	}
	slices.SortFunc(list.Items, func(a, b appsv1.ControllerRevision) int { return cmp.Compare(b.Revision, a.Revision) })
	limit, _, _ := unstructured.NestedInt64(template.Object, "spec", "revisionHistoryLimit")
	newest := controllerRevisionOf(template)
	var stored *appsv1.ControllerRevision
	for _, old := range list.Items {
		if old.Name == newest.Name {
			stored, newest.Revision = &old, max(newest.Revision, old.Revision)
			continue
		}
		newest.Revision = max(newest.Revision, old.Revision+1)
		if limit--; limit < 0 {
			if err := c.client.Delete(ctx, &old); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	switch {
	case stored == nil:
		return c.client.Create(ctx, newest)
	case stored.Revision != newest.Revision:
		stored.Revision = newest.Revision
		return c.client.Update(ctx, stored)
	}
	return nil
}

// controllerRevisionOf holds the patch that `kubectl rollout undo` sends.
func controllerRevisionOf(template *unstructured.Unstructured) *appsv1.ControllerRevision {
	pods, _, _ := unstructured.NestedMap(template.Object, "spec", "template")
	podLabels, _, _ := unstructured.NestedStringMap(pods, "metadata", "labels")
	replacement := map[string]any{"$patch": "replace"}
	maps.Copy(replacement, pods)
	patch, _ := json.Marshal(map[string]any{"spec": map[string]any{"template": replacement}}) // it was read from JSON
	return &appsv1.ControllerRevision{
		ObjectMeta: historyMeta(template, template.GroupVersionKind(), pods, podLabels), Data: runtime.RawExtension{Raw: patch}, Revision: 1,
	}
}

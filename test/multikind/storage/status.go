package storage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// divergedBytes is the one thing that this operator tells beyond csi-addons' status.
const divergedBytes = "tripod.dev/diverged-bytes"

func reportedStatus(object *unstructured.Unstructured, order Order, report Report) map[string]any {
	state, done := "Secondary", "Demoted"
	if report.Primary {
		state, done = "Primary", "Promoted"
	}
	status := map[string]any{
		"state": state, "message": cmp.Or(report.Degraded, "volume is marked "+order.Role), "observedGeneration": object.GetGeneration(),
		"conditions": []any{
			condition(object, "Completed", true, done, ""),
			condition(object, "Degraded", report.Degraded != "", "VolumeDegraded", "Healthy"),
			condition(object, "Resyncing", report.Copying, "ResyncTriggered", "NotResyncing"),
		},
	}
	if !report.LastSync.IsZero() {
		status["lastSyncTime"] = report.LastSync.UTC().Format(time.RFC3339)
	} else if before := text(object, "status", "lastSyncTime"); before != "" && report.Primary {
		status["lastSyncTime"] = before
	}
	if object.GetKind() == "VolumeGroupReplication" {
		var members []any
		for _, claim := range slices.Sorted(maps.Keys(order.Volumes)) {
			members = append(members, map[string]any{"name": claim})
		}
		status["persistentVolumeClaimsRefList"] = members
	}
	return status
}

// failedStatus keeps the state that was reached before.
func failedStatus(object *unstructured.Unstructured, err error) map[string]any {
	reason := "FailedToDemote"
	if text(object, "spec", "replicationState") == Primary {
		reason = "FailedToPromote"
	}
	return map[string]any{
		"state": cmp.Or(text(object, "status", "state"), "Unknown"), "message": err.Error(), "observedGeneration": object.GetGeneration(),
		"conditions": []any{
			condition(object, "Completed", false, "", reason),
			condition(object, "Degraded", true, "Error", ""),
			condition(object, "Resyncing", false, "", "NotResyncing"),
		},
	}
}

// condition keeps the time of its last transition while it holds as before.
func condition(object *unstructured.Unstructured, kind string, holds bool, because, otherwise string) map[string]any {
	made := map[string]any{"type": kind, "status": "False", "reason": otherwise, "message": "",
		"observedGeneration": object.GetGeneration(), "lastTransitionTime": time.Now().UTC().Format(time.RFC3339)}
	if holds {
		made["status"], made["reason"] = "True", because
	}
	before, _, _ := unstructured.NestedSlice(object.Object, "status", "conditions")
	for _, item := range before {
		if old, ok := item.(map[string]any); ok && old["type"] == kind && old["status"] == made["status"] {
			made["lastTransitionTime"] = old["lastTransitionTime"]
		}
	}
	return made
}

func (o *Operator) tellDivergence(ctx context.Context, resource schema.GroupVersionResource, object *unstructured.Unstructured,
	bytes int64) (*unstructured.Unstructured, error) {
	annotations := map[string]string{}
	maps.Copy(annotations, object.GetAnnotations())
	if delete(annotations, divergedBytes); bytes > 0 {
		annotations[divergedBytes] = strconv.FormatInt(bytes, 10)
	}
	if maps.Equal(annotations, object.GetAnnotations()) {
		return object, nil
	}
	object = object.DeepCopy()
	object.SetAnnotations(annotations)
	return o.api.Resource(resource).Namespace(object.GetNamespace()).Update(ctx, object, metav1.UpdateOptions{})
}

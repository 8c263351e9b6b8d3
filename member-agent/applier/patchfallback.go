package applier

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// applyOrWrite applies an object. Kubernetes takes lists with a doubled key, such as an env name or a
// port, from every verb but server-side apply; and the earlier entry can matter, as in PATH=$(PATH):x.
// So such an object is made and patched as it is, under the same conditions. So is an object
// in which a default of the cluster conflicts with a new value.
func applyOrWrite(ctx context.Context, objects dynamic.ResourceInterface, obj *unstructured.Unstructured,
	options metav1.ApplyOptions) (*unstructured.Unstructured, error) {
	live, err := objects.Apply(ctx, obj.GetName(), obj, options)
	doubled := err != nil && strings.Contains(err.Error(), "duplicate entries for key")
	// An apply removes no field that was written otherwise.
	onceDoubled := err == nil && obj.GetNamespace() != "" && slices.ContainsFunc(live.GetManagedFields(), writtenByAgent)
	rejected := rejectedFields(err)
	if !doubled && !onceDoubled && (len(rejected) == 0 || obj.GetResourceVersion() == onlyCreate) {
		return live, err
	}
	obj = obj.DeepCopy()
	for _, path := range rejected {
		if _, declared, err := unstructured.NestedFieldNoCopy(obj.Object, path...); !declared && err == nil && !strings.Contains(strings.Join(path, ""), "[") {
			_ = unstructured.SetNestedField(obj.Object, nil, path...) // Every parent is a map or absent.
		}
	}
	switch {
	case onceDoubled:
		obj.SetResourceVersion(live.GetResourceVersion())
	case obj.GetResourceVersion() == onlyCreate:
		obj.SetResourceVersion("")
		return objects.Create(ctx, obj, metav1.CreateOptions{FieldManager: options.FieldManager, DryRun: options.DryRun})
	default:
		if live, err = objects.Get(ctx, obj.GetName(), metav1.GetOptions{}); err != nil {
			return nil, err
		}
	}
	for _, entry := range live.GetManagedFields() {
		var owned map[string]any
		if entry.Manager == options.FieldManager && entry.FieldsV1 != nil && json.Unmarshal(entry.FieldsV1.GetRawBytes(), &owned) == nil {
			withdraw(obj.Object, owned)
		}
	}
	patch, err := obj.MarshalJSON()
	if err != nil {
		return nil, err
	}
	return objects.Patch(ctx, obj.GetName(), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: options.FieldManager, DryRun: options.DryRun})
}

// rejectedFields returns the paths of the fields that validation has rejected. Nobody owns a
// field that the cluster has defaulted, such as a Deployment's rollingUpdate, so no apply removes
// it when a new value forbids it. A merge patch does: it sets such a field to null, and replaces
// lists together with the defaults in their items.
func rejectedFields(err error) (paths [][]string) {
	var status apierrors.APIStatus
	if !apierrors.IsInvalid(err) || !errors.As(err, &status) || status.Status().Details == nil {
		return nil
	}
	for _, cause := range status.Status().Details.Causes {
		if (cause.Type == metav1.CauseTypeForbidden || cause.Type == metav1.CauseTypeFieldValueInvalid) && strings.Contains(cause.Field, ".") {
			paths = append(paths, strings.Split(cause.Field, "."))
		}
	}
	return paths
}

func writtenByAgent(entry metav1.ManagedFieldsEntry) bool {
	return entry.Manager == v1alpha1.FieldManager && entry.Operation == metav1.ManagedFieldsOperationUpdate
}

// withdraw has a merge patch remove the fields that the agent owns and the patch does not name.
func withdraw(patch, owned map[string]any) {
	for key, below := range owned {
		name, isField := strings.CutPrefix(key, "f:")
		if fields, ok := patch[name].(map[string]any); ok {
			parts, _ := below.(map[string]any)
			withdraw(fields, parts)
		} else if isField && patch[name] == nil {
			patch[name] = nil
		}
	}
}

package takeover

import (
	"context"
	"fmt"
	"io"
	"slices"

	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Protected is true if the database already runs under Tripod.
func (t *plan) Protected() bool { return t.primary != "" }

// Export writes the objects that the hub has for a protected database as YAML. It omits Secrets, so that the output can be committed to Git.
func (t *connections) Export(ctx context.Context, out io.Writer) error {
	var objects []*unstructured.Unstructured
	group, name := v1alpha1.GroupVersion.String(), t.Set.Name
	queue := []v1alpha1.ResourceSelector{{APIVersion: group, Kind: "Dataset", Name: name}, {APIVersion: group, Kind: "GlobalService", Name: name},
		{APIVersion: group, Kind: "GlobalService", Name: name + webSuffix}, {APIVersion: group, Kind: "Application", Name: name}}
	for _, suffix := range []string{"", needsSuffix, budgetSuffix, policySuffix(networkingv1.PolicyTypeIngress), policySuffix(networkingv1.PolicyTypeEgress)} {
		queue = append(queue, v1alpha1.ResourceSelector{APIVersion: group, Kind: "Placement", Name: name + suffix})
	}
	for ; len(queue) > 0; queue = queue[1:] {
		r := queue[0]
		if r.Kind == "Secret" || r.Name == "" {
			continue
		}
		o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": r.APIVersion, "kind": r.Kind}}
		key := client.ObjectKey{Namespace: t.Set.Namespace, Name: r.Name}
		if err := t.hub.Get(ctx, key, o); apierrors.IsNotFound(err) {
			continue
		} else if err != nil {
			return fmt.Errorf("cannot read %s %s in the hub: %w", r.Kind, r.Name, err)
		}
		if placement := new(v1alpha1.Placement); r.Kind == "Placement" {
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, placement); err != nil {
				return err
			}
			queue = append(queue, placement.Spec.Resources...)
		}
		objects = append(objects, withoutServerFields(o))
	}
	return printYAML(out, objects)
}

// withoutServerFields keeps, of Tripod's annotations, only those that a takeover writes. The hub writes the others.
func withoutServerFields(o *unstructured.Unstructured) *unstructured.Unstructured {
	ownLabels, annotations := o.GetLabels(), labels.Merge(ownMeta(o).Annotations, nil)
	for key, value := range o.GetAnnotations() {
		if slices.Contains([]string{v1alpha1.AnnotationCreatedBy, annotationFormer, annotationOriginal}, key) {
			annotations[key] = value
		}
	}
	o.Object["metadata"] = map[string]any{"namespace": o.GetNamespace(), "name": o.GetName()}
	o.SetLabels(ownLabels)
	o.SetAnnotations(annotations)
	delete(o.Object, "status")
	unstructured.RemoveNestedField(o.Object, "spec", "clusterIP")
	unstructured.RemoveNestedField(o.Object, "spec", "clusterIPs")
	return o
}

// Package render makes the manifest of one object for one cluster out of a
// template, a decision and overrides. It is pure, so every hub member renders
// the same bytes from the same committed state and none are stored (decision
// record 0004).
package render

import (
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/filledin"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cronjobs/gate"
	"tripod.dev/tripod/placement"
)

// Target is where an object goes and what it is stamped with.
type Target struct {
	Cluster   placement.Cluster
	Share     v1alpha1.PlacementDecision
	Overrides []v1alpha1.Override
	// WhenRemoved is the placement's.
	WhenRemoved v1alpha1.WhenRemoved
	// Placement is NAMESPACE/NAME.
	Placement string
	// Revision and Incarnation order this rendering among others of the object.
	Revision    int64
	Incarnation uint64
	// Content, if any, is the template's, and is stamped with the template's UID.
	Content uint64
	// ConfigRevision, unless it is zero, becomes an annotation of the pod template.
	ConfigRevision int64
	// Admit, if any, refuses manifests that may not go to the cluster.
	Admit func(*unstructured.Unstructured) error
	// PinImages, if set, replaces image tags with approved digests, or refuses the manifest. It runs after the overrides.
	PinImages func(*unstructured.Unstructured) error
}

// TargetOf is a placement's target in a cluster, without a share and a revision.
func TargetOf(p *v1alpha1.Placement, cluster placement.Cluster) Target {
	return Target{Cluster: cluster, Overrides: p.Spec.Overrides, WhenRemoved: p.Spec.WhenRemoved, Placement: p.Namespace + "/" + p.Name}
}

// Render makes the manifest. It does not change the template. An error names the
// object and what to correct, and concerns this object alone.
func Render(template *unstructured.Unstructured, target Target) (*unstructured.Unstructured, error) {
	if err := placeable(template); err != nil {
		return nil, err
	}
	obj, err := override(shared(Declared(template), template, target.Share), target)
	if err != nil {
		obj, err = overrideFilledIn(template, target)
	}
	if err != nil {
		return nil, err
	}
	reduce(obj, template, target.Share)
	v1alpha1.RenameStorageClasses(obj.Object, target.Cluster.StorageClasses.Local)
	if err := gate.ClosePlaced(obj); err != nil {
		return nil, fmt.Errorf("%s cannot be distributed: %w", describe(obj), err)
	}
	if target.Admit != nil {
		if err := target.Admit(obj); err != nil {
			return nil, err
		}
	}
	if target.PinImages != nil {
		if err := target.PinImages(obj); err != nil {
			return nil, err
		}
	}
	if obj.GetKind() == "StatefulSet" {
		keepClaims(obj, target.WhenRemoved)
	}
	if target.ConfigRevision != 0 {
		value := strconv.FormatInt(target.ConfigRevision, 10)
		if err := unstructured.SetNestedField(obj.Object, value, "spec", "template", "metadata", "annotations", annotationConfigRevision); err != nil {
			return nil, fmt.Errorf("cannot annotate the pod template of %s: %w", describe(obj), err)
		}
	}
	stamp(obj, template, target)
	return obj, nil
}

// keepClaims has a StatefulSet leave the claims that it makes, unless their deletion was
// asked for. In the hub its author could only say what follows from deleting it; in a
// cluster it is also deleted when the placement goes elsewhere.
func keepClaims(obj *unstructured.Unstructured, policy v1alpha1.WhenRemoved) {
	path := []string{"spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted"}
	marked, _ := v1alpha1.RetentionOf(obj.GetAnnotations())
	fate := placement.FateOf(policy, placement.ReferenceOf(obj), marked)
	if declared, _, _ := unstructured.NestedString(obj.Object, path...); declared == "Delete" && !fate.Data {
		_ = unstructured.SetNestedField(obj.Object, "Retain", path...) // its parents are there
	}
}

// overrideFilledIn serves patches that were written against the template as the hub shows it, and
// replace or remove a default. The spec's own defaults that they leave are removed afterwards.
func overrideFilledIn(template *unstructured.Unstructured, target Target) (*unstructured.Unstructured, error) {
	whole := template.DeepCopy()
	unstructured.RemoveNestedField(whole.Object, "metadata", "annotations", filledin.Annotation)
	obj := Declared(whole)
	if n, scaled, _ := unstructured.NestedInt64(obj.Object, "spec", "replicas"); scaled {
		_ = unstructured.SetNestedField(obj.Object, shareOf(template, target.Share, n), "spec", "replicas") // it is there
	}
	applyBounds(obj, target.Share)
	obj, err := override(obj, target)
	if err == nil {
		// A patch may have moved the elements of lists, whose defaults depend on each other.
		filled := filledin.Of(template.GetAnnotations())
		maps.DeleteFunc(filled, func(pointer string, _ any) bool { return strings.Count(pointer, "/") != 2 })
		filled.RemoveFrom(obj.Object)
	}
	return obj, err
}

// placeable refuses templates that mean something in one cluster only.
func placeable(template *unstructured.Unstructured) error {
	if template.GetKind() == "Secret" && template.GetAPIVersion() == "v1" {
		if kind, _, _ := unstructured.NestedString(template.Object, "type"); kind == "kubernetes.io/service-account-token" {
			return fmt.Errorf("%s cannot be distributed, because a service account token is valid in one cluster only. "+
				"Remove the Secret from the Placement's selection; each cluster creates its own", describe(template))
		}
	}
	return nil
}

func override(obj *unstructured.Unstructured, target Target) (*unstructured.Unstructured, error) {
	for i, o := range target.Overrides {
		selected, err := placement.Selects(o.Clusters, target.Cluster)
		if err != nil {
			return nil, fmt.Errorf("placement %s has an invalid selector in overrides[%d].clusters: %w", target.Placement, i, err)
		}
		if !selected {
			continue
		}
		for j, patch := range o.Patches {
			if patch.Kind != obj.GetKind() || (patch.Name != "" && patch.Name != obj.GetName()) {
				continue
			}
			if obj.GroupVersionKind().Group == v1alpha1.GroupRights {
				return nil, fmt.Errorf(
					"in placement %s, overrides[%d].patches[%d] targets %s, but an override cannot change an RBAC object. Remove the patch",
					target.Placement, i, j, describe(obj))
			}
			patched, err := apply(obj, patch.JSONPatch)
			if err != nil {
				return nil, fmt.Errorf("in placement %s, overrides[%d].patches[%d] of %s fails for cluster %s (%w). Correct its jsonPatch",
					target.Placement, i, j, describe(obj), target.Cluster.Name, err)
			}
			if !sameIdentity(obj, patched) {
				return nil, fmt.Errorf("in placement %s, overrides[%d].patches[%d] changes the identity of %s. "+
					"An override must not change apiVersion, kind, name or namespace",
					target.Placement, i, j, describe(obj))
			}
			obj = patched
		}
	}
	return obj, nil
}

func apply(obj *unstructured.Unstructured, operations []v1alpha1.JSONPatchOperation) (*unstructured.Unstructured, error) {
	raw, err := json.Marshal(operations)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the patch: %w", err)
	}
	patch, err := jsonpatch.DecodePatch(raw)
	if err != nil {
		return nil, fmt.Errorf("cannot read the patch: %w", err)
	}
	document, err := obj.MarshalJSON()
	if err != nil {
		return nil, fmt.Errorf("cannot encode the template: %w", err)
	}
	changed, err := patch.Apply(document)
	if err != nil {
		return nil, fmt.Errorf("cannot apply the patch: %w", err)
	}
	out := &unstructured.Unstructured{}
	if err := out.UnmarshalJSON(changed); err != nil {
		return nil, fmt.Errorf("cannot read the patched object: %w", err)
	}
	return out, nil
}

func sameIdentity(a, b *unstructured.Unstructured) bool {
	return placement.ReferenceOf(a) == placement.ReferenceOf(b)
}

func stamp(obj, template *unstructured.Unstructured, target Target) {
	labels := obj.GetLabels()
	if labels == nil {
		labels = map[string]string{}
	}
	labels[v1alpha1.LabelManagedBy] = v1alpha1.ManagedByTripod
	obj.SetLabels(labels)
	annotations := obj.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[v1alpha1.AnnotationPlacement] = target.Placement
	annotations[v1alpha1.AnnotationRevision] = strconv.FormatInt(target.Revision, 10)
	annotations[v1alpha1.AnnotationIncarnation] = strconv.FormatUint(target.Incarnation, 10)
	if target.Content != 0 {
		annotations[v1alpha1.AnnotationTemplateUID] = string(template.GetUID())
		annotations[v1alpha1.AnnotationTemplateDigest] = strconv.FormatUint(target.Content, 16)
	}
	obj.SetAnnotations(annotations)
}

func describe(obj *unstructured.Unstructured) string {
	return fmt.Sprintf("%s %s/%s", obj.GetKind(), obj.GetNamespace(), obj.GetName())
}

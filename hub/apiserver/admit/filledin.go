package admit

import (
	"context"
	"encoding/json"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/kubernetes/pkg/api/legacyscheme"

	"tripod.dev/tripod/hub/api/filledin"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/apiserver/filters"
)

// filledInMost bounds the annotation; of a larger one nothing is noted, and all counts as declared.
const filledInMost = 32 << 10

// filledInNote writes filledin.Annotation on whatever can be a template.
type filledInNote struct{ *admission.Handler }

func newFilledInNote() filledInNote {
	return filledInNote{admission.NewHandler(admission.Create, admission.Update)}
}

// Admit implements admission.MutationInterface. It refuses nothing: without a note a template goes
// to the clusters with the hub's defaults.
func (filledInNote) Admit(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	body, known := filters.BodyOf(ctx)
	object, err := meta.Accessor(a.GetObject())
	kind := a.GetKind()
	if !known || err != nil || a.GetSubresource() != "" || a.GetNamespace() == "" || kind.Group == v1alpha1.GroupVersion.Group ||
		kind.Kind == "Namespace" || kind.Kind == "Event" || kind.Kind == "Lease" {
		return nil
	}
	annotations := object.GetAnnotations()
	fields, _ := findFilledIn(a, o, body)
	if text, _ := json.Marshal(fields); len(fields) > 0 && len(text) <= filledInMost {
		object.SetAnnotations(labels.Merge(annotations, labels.Set{filledin.Annotation: string(text)}))
	} else if _, noted := annotations[filledin.Annotation]; noted {
		delete(annotations, filledin.Annotation)
		object.SetAnnotations(annotations)
	}
	return nil
}

func findFilledIn(a admission.Attributes, o admission.ObjectInterfaces, body *filters.Body) (filledin.Fields, error) {
	object, err := contentOf(a.GetObject(), a.GetKind(), o)
	if err != nil {
		return nil, err
	}
	said, whole := saidIn(body)
	w := filledin.Write{Object: object, Said: said, Default: func(manifest map[string]any) (map[string]any, error) {
		fresh, err := o.GetObjectCreater().New(a.GetKind())
		if err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(runtime.DeepCopyJSON(manifest), fresh)
		}
		if err != nil {
			return nil, err
		}
		o.GetObjectDefaulter().Default(fresh)
		return runtime.DefaultUnstructuredConverter.ToUnstructured(fresh)
	}}
	said["apiVersion"], said["kind"], said["metadata"] = object["apiVersion"], object["kind"], object["metadata"]
	if old, ok := a.GetOldObject().(metav1.Object); ok && !whole {
		if w.Before, err = contentOf(a.GetOldObject().DeepCopyObject(), a.GetKind(), o); err != nil {
			return nil, err
		}
		filledin.Of(old.GetAnnotations()).RemoveFrom(w.Before)
	}
	return w.Find()
}

// contentOf is an object in the request's version, without what the server keeps about it.
func contentOf(object runtime.Object, kind schema.GroupVersionKind, o admission.ObjectInterfaces) (map[string]any, error) {
	versioned, err := admission.ConvertToGVK(object, kind, o)
	if err != nil {
		return nil, err
	}
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(versioned)
	if err != nil {
		return nil, err
	}
	content = maps.Clone(content) // of a custom resource it is the object itself
	content["metadata"] = map[string]any{}
	delete(content, "status")
	return content, nil
}

// saidIn is what a request mentions, before any default, and whether that is a whole manifest.
func saidIn(b *filters.Body) (said map[string]any, whole bool) {
	switch media, _, _ := strings.Cut(b.ContentType, ";"); media {
	case runtime.ContentTypeProtobuf:
		if object, _, err := protobuf.NewSerializer(legacyscheme.Scheme, legacyscheme.Scheme).Decode(b.Data, nil, nil); err == nil {
			said, _ = runtime.DefaultUnstructuredConverter.ToUnstructured(object)
		}
		whole = true
	case string(types.JSONPatchType):
		return mentionedByOperations(b.Data), false
	default:
		said, whole = decodeManifest(b.Data), media != string(types.MergePatchType) && media != string(types.StrategicMergePatchType)
	}
	annotations := (&unstructured.Unstructured{Object: said}).GetAnnotations()
	if applied := annotations[corev1.LastAppliedConfigAnnotation]; applied != "" && !whole { // kubectl apply
		said, whole = decodeManifest([]byte(applied)), true
	}
	if said == nil {
		return map[string]any{}, false
	}
	filledin.Of(annotations).RemoveFrom(said) // a client that writes back what it has read declares nothing by that
	return said, whole
}

func decodeManifest(data []byte) (manifest map[string]any) {
	if utiljson.Unmarshal(data, &manifest) != nil {
		_ = utilyaml.Unmarshal(data, &manifest) // the server has read it
	}
	return manifest
}

// mentionedByOperations is a JSON patch in the form of a merge patch.
func mentionedByOperations(data []byte) map[string]any {
	var operations []struct {
		Op, Path string
		Value    any
	}
	said := map[string]any{}
	_ = json.Unmarshal(data, &operations) // the server has read it
	for _, operation := range operations {
		if path := strings.Split(operation.Path, "/")[1:]; operation.Op != "test" && len(path) > 0 {
			_ = unstructured.SetNestedField(said, operation.Value, path...) // below a value that was said whole
		}
	}
	return said
}

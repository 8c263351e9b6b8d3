package view

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/randfill"

	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/rawjson"
	syncview "tripod.dev/tripod/syncer/view"
	"tripod.dev/tripod/test/multikind/kubefields"
)

func TestFieldSelectorsAgreeWithKubernetes(t *testing.T) {
	view := newFleet(t, Config{}).View
	compared := map[string]bool{}
	for kind, goType := range kubefields.Scheme.AllKnownTypes() {
		plural, _ := meta.UnsafeGuessKindToResource(kind)
		resource := syncer.Resource{GroupVersionResource: plural, Kind: kind.Kind}
		if kind.Version == runtime.APIVersionInternal || !stillServed(goType) || !(syncview.Selection{Events: true}).Selects(resource) {
			continue
		}
		// meanings maps each label that the view accepts to Kubernetes' inner name for it.
		meanings := map[string]string{}
		for _, label := range append(pathsOf(goType, 3), "spec.host", "status.successful", "name") {
			meaning, _, theirs := kubefields.Scheme.ConvertFieldLabel(kind, label, "")
			if kind.Kind == "ReplicaSet" && label == "status.replicas" {
				meaning, theirs = label, nil // Kubernetes computes the label and does not admit it
			}
			if _, ours := view.checkFields(resource, fields.OneTermEqualSelector(label, "")); (ours == nil) != (theirs == nil) {
				t.Errorf("%s, %s: the view says %v, Kubernetes %v", kind, label, ours, theirs)
			} else if ours == nil {
				meanings[label] = meaning
			}
		}
		if kubefields.Values[kind.Kind] != nil {
			compared[kind.Kind] = true
			for seed := range int64(50) {
				compareValues(t, resource, meanings, seed)
			}
		}
	}
	if len(compared) != len(kubefields.Values) {
		t.Errorf("compared only %v", slices.Sorted(maps.Keys(compared)))
	}
}

// stillServed is false for the versions of kinds that went before Kubernetes 1.30.
func stillServed(goType reflect.Type) bool {
	old, ok := reflect.New(goType).Interface().(interface{ APILifecycleRemoved() (int, int) })
	if !ok {
		return true
	}
	_, minor := old.APILifecycleRemoved()
	return minor > 30
}

// pathsOf are the paths in a type's JSON outside of metadata.
func pathsOf(goType reflect.Type, depth int) (paths []string) {
	if goType.Kind() == reflect.Pointer {
		goType = goType.Elem()
	}
	if goType.Kind() != reflect.Struct || depth == 0 {
		return nil
	}
	for field := range goType.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "metadata" {
			paths = append(paths, name)
			for _, below := range pathsOf(field.Type, depth-1) {
				paths = append(paths, name+"."+below)
			}
		}
	}
	return paths
}

// compareValues takes an object by chance, with many empty fields, as a cluster would send it.
func compareValues(t *testing.T, resource syncer.Resource, meanings map[string]string, seed int64) {
	check := func(err error) {
		if err != nil {
			t.Fatalf("%s, seed %d: %v", resource.Kind, seed, err)
		}
	}
	stored, err := kubefields.Scheme.New(schema.GroupVersionKind{Group: resource.Group, Version: runtime.APIVersionInternal, Kind: resource.Kind})
	check(err)
	randfill.NewWithSeed(seed).NumElements(0, 1).Funcs(
		func(*metav1.ObjectMeta, randfill.Continue) {},
		func(n *int32, c randfill.Continue) { *n = c.Int31n(3) },
		func(s *string, c randfill.Continue) { *s = []string{"", c.String(0)}[c.Intn(2)] },
	).Fill(stored)
	_, want, err := kubefields.Values[resource.Kind](stored)
	check(err)
	sent, err := kubefields.Scheme.ConvertToVersion(stored, resource.GroupVersion())
	check(err)
	text, err := json.Marshal(sent)
	check(err)
	top, err := rawjson.Parse(text)
	check(err)
	got := objectFields{&object{selectable: selectableOf(fieldLabels[resource.GroupResource()], top, map[string]rawjson.Object{})}}
	for label, meaning := range meanings {
		if got.Get(label) != want.Get(meaning) {
			t.Fatalf("%s, seed %d: %s is %q, in Kubernetes %q", resource.Kind, seed, label, got.Get(label), want.Get(meaning))
		}
	}
}

func TestCustomKindsAreSelectedByTheFieldsOfTheirDefinition(t *testing.T) {
	type m = map[string]any
	f := newFleet(t, Config{})
	a := newAgent(t, f.View, "north-1", widgetResource, definitionResource)
	a.put(widgetResource, "pay", "large", nil, m{"spec": m{"box": m{"size": 3}, "color": "red"}})
	a.put(widgetResource, "pay", "plain", nil, nil)
	a.sync()
	a.put(definitionResource, "", "widgets.example.test", nil,
		m{"spec": m{"versions": []m{{"name": "v1", "selectableFields": []m{{"jsonPath": ".spec.box.size"}}}}}})
	a.sync()
	const path = "/apis/example.test/v1/widgets?fieldSelector="
	for selector, want := range map[string]string{"spec.box.size=3": "large", "spec.box.size!=3": "plain", "spec.box.size=": "plain"} {
		if code, _, list := f.fetch(path+selector, "application/json"); code != 200 || !slices.Equal(names(list), []string{"north-1/pay/" + want}) {
			t.Errorf("%s: %v, want %s", selector, list, want)
		}
	}
	if code, _, answer := f.fetch(path+"spec.color=red", "application/json"); code != 400 {
		t.Errorf("a field that is not declared: %v", answer)
	}
}

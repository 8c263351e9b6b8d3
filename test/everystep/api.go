package everystep

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"

	jsonpatch "github.com/evanphx/json-patch/v5"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/yaml"
)

// Object is one version of an object. It never changes.
type Object struct {
	unstructured.Unstructured
	// Path is NAMESPACE/RESOURCE/NAME, or RESOURCE/NAME outside of namespaces.
	Path string
	json []byte
}

// Text is a field, such as "status.phase", as fmt prints it. It is empty if the field or the object is absent.
func (o *Object) Text(field string) string {
	if o == nil {
		return ""
	}
	if value, found, _ := unstructured.NestedFieldNoCopy(o.Object, strings.Split(field, ".")...); found {
		return fmt.Sprint(value)
	}
	return ""
}

// Into fills a typed object.
func (o *Object) Into(typed any) {
	check(runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, typed))
}

// API is an API server in memory. It has versions, UIDs, generations, conflicts and the history
// that watches read. It has no schemas, defaults, finalizers or garbage collector.
type API struct {
	Name string
	// Admit, if set, sees each write of the subject before it is stored, and may refuse it. was is
	// nil for a new object, and next for a deletion. A dry run has no name.
	Admit func(was, next *Object) error

	play    *Play
	objects map[string]*Object
	// history has the change that made version n at n-1.
	history []change
	changed chan struct{}
}

type change struct {
	kind   watch.EventType
	object *Object
}

// API returns an empty server.
func (p *Play) API(name string) *API {
	return &API{Name: name, play: p, objects: map[string]*Object{}, changed: make(chan struct{})}
}

// Get is nil for an object that is not there.
func (a *API) Get(path string) *Object { return a.objects[path] }

// List returns the objects of NAMESPACE/RESOURCE, or of RESOURCE in all namespaces, sorted.
func (a *API) List(collection string) (found []*Object) {
	for _, o := range a.objects {
		if o.in(collection) {
			found = append(found, o)
		}
	}
	slices.SortFunc(found, func(a, b *Object) int { return strings.Compare(a.Path, b.Path) })
	return found
}

func (o *Object) in(collection string) bool {
	own := o.Path[:strings.LastIndexByte(o.Path, '/')]
	return own == collection || own[strings.IndexByte(own, '/')+1:] == collection
}

// Put merges the fields of a YAML mapping, written without its braces, into an object, and makes the object if it is missing.
func (a *API) Put(path, format string, values ...any) {
	patch, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{"+format+"}", values...))
	check(err)
	was := a.objects[path]
	next, err := a.revise(path, was, merged(was, patch), "")
	check(err)
	a.store(was, next)
}

// Delete removes an object, if it is there.
func (a *API) Delete(path string) {
	if was := a.objects[path]; was != nil {
		last := &Object{Unstructured: *was.DeepCopy(), Path: path}
		delete(a.objects, path)
		a.record(watch.Deleted, last)
	}
}

func merged(was *Object, patch []byte) []byte {
	if was == nil {
		return patch
	}
	whole, err := jsonpatch.MergePatch(was.json, patch)
	check(err)
	return whole
}

// revise is what the server makes of a written object. It notes a manager who has changed more
// than the list of managers, without the fields.
func (a *API) revise(at string, was *Object, written []byte, manager string) (*Object, error) {
	next := &Object{Path: at}
	check(unmarshal(written, &next.Object))
	collection, name := path.Split(at)
	namespace, resource := path.Split(path.Clean(collection))
	next.SetGroupVersionKind(kinds[resource])
	next.SetNamespace(strings.TrimSuffix(namespace, "/"))
	next.SetName(name)
	if was == nil {
		next.SetUID(types.UID(fmt.Sprintf("%s-%d", a.Name, len(a.history)+1)))
		next.SetCreationTimestamp(metav1.Now())
		next.SetGeneration(1)
	} else {
		if version := next.GetResourceVersion(); version != "" && version != was.GetResourceVersion() || next.GetUID() != "" && next.GetUID() != was.GetUID() {
			return nil, conflict(was)
		}
		next.SetUID(was.GetUID())
		next.SetResourceVersion(was.GetResourceVersion())
		next.SetCreationTimestamp(was.GetCreationTimestamp())
		if next.SetGeneration(was.GetGeneration()); !reflect.DeepEqual(next.Object["spec"], was.Object["spec"]) {
			next.SetGeneration(was.GetGeneration() + 1)
		}
	}
	managers := next.Text("metadata.managedFields")
	if manager != "" && managers == was.Text("metadata.managedFields") && !strings.Contains(managers, manager) && !same(was, next) {
		next.SetManagedFields(append(next.GetManagedFields(), metav1.ManagedFieldsEntry{Manager: manager}))
	}
	return next, nil
}

func same(was, next *Object) bool { return was != nil && reflect.DeepEqual(was.Object, next.Object) }

func conflict(o *Object) error {
	return apierrors.NewConflict(schema.GroupResource{Resource: o.GetKind()}, o.GetName(), errors.New("it has changed"))
}

func (a *API) store(was, next *Object) {
	switch {
	case same(was, next):
		return
	case was == nil:
		a.record(watch.Added, next)
	default:
		a.record(watch.Modified, next)
	}
	a.objects[next.Path] = next
}

func (a *API) record(kind watch.EventType, o *Object) {
	a.history = append(a.history, change{kind, o})
	o.SetResourceVersion(strconv.Itoa(len(a.history)))
	o.json = marshal(o.Object)
	close(a.changed)
	a.changed = make(chan struct{})
}

// String names all objects, for the message of a test.
func (a *API) String() string {
	return fmt.Sprint(a.Name, " has ", slices.Sorted(maps.Keys(a.objects)))
}

// check is for mistakes of the test itself.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

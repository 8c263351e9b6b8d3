package podupdate

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/ownership"
)

// update is a record and what the agent remembers between its passes. A restart may lose all but the record.
type update struct {
	record
	config Config
	store  recordStore
	// written holds the resource version of the last write to each type. A pass waits until the cache has them.
	written map[reflect.Type]string
	// writtenMu guards written while a pass marks pods.
	writtenMu sync.Mutex
	idleSince map[string]time.Time
	// revisions maps the names of a StatefulSet's ControllerRevisions to versions.
	revisions map[string]string
	// applied is a hash of the last manifest that was applied, and of the generation that it produced.
	applied string
	// provenID is the last proven Split. It stays proven while other changes of the routes await their proof.
	provenID string
	resync   resync
	// answered holds the UIDs and versions of the new pods that have accepted connections.
	answered map[[2]string]bool
	// recorded holds the reasons of the Events that have been written.
	recorded map[string]bool
}

func newUpdate(config Config, r record) *update {
	return &update{
		record: r, config: config, store: recordStore{secrets: config.Client.CoreV1().Secrets(config.Namespace)},
		written: map[reflect.Type]string{}, revisions: map[string]string{}, recorded: map[string]bool{}, answered: map[[2]string]bool{},
	}
}

func (u *update) save(ctx context.Context) error { return u.store.save(ctx, &u.record) }

func (u *update) wrote(object client.Object) {
	u.writtenMu.Lock()
	defer u.writtenMu.Unlock()
	if kind := reflect.TypeOf(object); !older(object.GetResourceVersion(), u.written[kind]) {
		u.written[kind] = object.GetResourceVersion()
	}
}

// fields is a JSON object in a patch. A nil value removes a field.
type fields = map[string]any

type patcher[T any] interface {
	Patch(ctx context.Context, name string, kind types.PatchType, data []byte, options metav1.PatchOptions, subresources ...string) (T, error)
}

// patch sends a strategic merge patch, which fails if the object has changed since it was read. It returns the
// stored object, or its argument after an error.
func patch[T client.Object](ctx context.Context, u *update, api patcher[T], object T, metadata, spec fields) (T, error) {
	body := fields{"metadata": fields{"resourceVersion": object.GetResourceVersion()}}
	maps.Copy(body["metadata"].(fields), metadata)
	if spec != nil {
		body["spec"] = spec
	}
	data, _ := json.Marshal(body) // Patches hold only JSON values and API types.
	stored, err := api.Patch(ctx, object.GetName(), types.StrategicMergePatchType, data, metav1.PatchOptions{FieldManager: ownership.PodUpdateManager})
	if err != nil {
		return object, fmt.Errorf("cannot update %s %s: %w", reflect.TypeOf(object).Elem().Name(), client.ObjectKeyFromObject(object), err)
	}
	u.wrote(stored)
	return stored, nil
}

// changes returns the patch that gives a map the wanted entries. An empty value removes an entry.
func changes(current, wanted map[string]string) fields {
	changed := fields{}
	for key, value := range wanted {
		switch {
		case current[key] == value:
		case value == "":
			changed[key] = nil
		default:
			changed[key] = value
		}
	}
	return changed
}

// ownedMeta returns the metadata of an object that Kubernetes deletes with the workload.
func (u *update) ownedMeta(name string, labels map[string]string) metav1.ObjectMeta {
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: u.Key.Kind, Name: u.Key.Name, UID: u.UID, Controller: new(true)}
	return metav1.ObjectMeta{Namespace: u.Key.Namespace, Name: name, Labels: labels, OwnerReferences: []metav1.OwnerReference{owner}}
}

func controllerUID(object metav1.Object) types.UID {
	if owner := metav1.GetControllerOfNoCopy(object); owner != nil {
		return owner.UID
	}
	return ""
}

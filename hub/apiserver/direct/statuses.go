// Package direct reads and writes Tripod's kinds in the API server's storage, below its handlers.
package direct

import (
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"path"
	"reflect"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	genericregistry "k8s.io/apiserver/pkg/registry/generic"
	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/storage"
	storageerrors "k8s.io/apiserver/pkg/storage/errors"
	"k8s.io/apiserver/pkg/storage/storagebackend/factory"
	"k8s.io/utils/lru"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/syncer/rawjson"
)

// Statuses writes the status of Tripod's kinds into the API server's storage, below
// its handlers: same keys, same encryption, same revisions, and every watch sees it. It is
// for the hub's own engine alone. What it leaves out is what would judge a stranger:
// admission, the schema, field managers. So no webhook can hold up a failover, and a
// journal costs a fifth of what it costs a client (docs/decisions/0019).
//
// It is safe for use by several goroutines.
type Statuses struct {
	options genericregistry.RESTOptionsGetter
	diary   *diary

	mu     sync.Mutex
	closed bool
	stores map[schema.GroupResource]statusStore
}

// statusStore is the storage of one kind.
type statusStore struct {
	storage.Interface
	prefix  string
	destroy factory.DestroyFunc
	// latest are the objects that were written last, by key: who writes one again need not
	// read it, if nobody else has written it. The store says so.
	latest *lru.Cache
}

// latestKept bounds how many objects of a kind are kept, of a few kilobytes each.
const latestKept = 2048

// NewStatuses writes to the server's audit log, too.
func NewStatuses(options genericregistry.RESTOptionsGetter, server *genericapiserver.Config) *Statuses {
	d := &diary{policy: server.AuditPolicyRuleEvaluator, log: server.AuditBackend}
	return &Statuses{options: options, diary: d, stores: map[schema.GroupResource]statusStore{}}
}

// Update replaces the status of the stored object with obj's, and sets obj's resource
// version and its status, as it is stored. The rest of the object stays as it is stored,
// byte for byte. Its errors are an API server's: a conflict unless obj has the stored
// resource version, not found. After any other error it may have been written.
func (s *Statuses) Update(ctx context.Context, obj client.Object) error {
	begun := time.Now()
	resource, err := resourceOf(obj)
	if err != nil {
		return err
	}
	field := reflect.ValueOf(obj).Elem().FieldByName("Status")
	if !field.IsValid() {
		return fmt.Errorf("internal error: the hub tried to update the status of an object that has no status. Report this as a bug (Go type %T)", obj)
	}
	status, err := json.Marshal(field.Interface())
	if err != nil {
		return fmt.Errorf("cannot encode the status of %s: %w", client.ObjectKeyFromObject(obj), err)
	}
	store, err := s.store(resource)
	if err != nil {
		return err
	}
	err = store.replace(ctx, resource, obj, status)
	s.diary.note(resource, obj, status, begun, err)
	if err != nil {
		return err
	}
	return reread(status, field)
}

// IsCurrent reports whether obj has the stored resource version. The read is linearizable, so it fails on a member
// that has lost the quorum. It returns a NotFound error for a deleted object.
func (s *Statuses) IsCurrent(ctx context.Context, obj client.Object) (bool, error) {
	resource, err := resourceOf(obj)
	if err != nil {
		return false, err
	}
	store, err := s.store(resource)
	if err != nil {
		return false, err
	}
	var stored record
	if err := store.Get(ctx, path.Join(store.prefix, obj.GetNamespace(), obj.GetName()), storage.GetOptions{}, &stored); err != nil {
		return false, storageerrors.InterpretGetError(err, resource, obj.GetName())
	}
	return stored.ResourceVersion == obj.GetResourceVersion(), nil
}

// reread has the caller's status be what was written: times lose what JSON does not carry.
func reread(status json.RawMessage, into reflect.Value) error {
	stored := reflect.New(into.Type())
	if err := jsonv2.Unmarshal(status, stored.Interface(), rawjson.Lenient); err != nil {
		return fmt.Errorf("cannot decode a status that was written: %w", err)
	}
	into.Set(stored.Elem())
	return nil
}

func (s statusStore) replace(ctx context.Context, resource schema.GroupResource, obj client.Object, status json.RawMessage) error {
	wanted, err := s.Versioner().ParseResourceVersion(obj.GetResourceVersion())
	if err != nil || wanted == 0 {
		return apierrors.NewBadRequest(fmt.Sprintf("the status of %s %q was not updated, because the resourceVersion %q is invalid. "+
			"Read the object before updating its status",
			resource, obj.GetName(), obj.GetResourceVersion()))
	}
	key := path.Join(s.prefix, obj.GetNamespace(), obj.GetName())
	var cached runtime.Object // nil reads it
	if r, ok := s.latest.Get(key); ok && r.(*record).ResourceVersion == obj.GetResourceVersion() {
		cached = r.(*record).DeepCopyObject()
	}
	written := &record{}
	err = s.GuaranteedUpdate(ctx, key, written, false, nil, func(stored runtime.Object, is storage.ResponseMeta) (runtime.Object, *uint64, error) {
		if is.ResourceVersion != wanted {
			return nil, nil,
				apierrors.NewConflict(resource, obj.GetName(), fmt.Errorf("the object was modified after it was read (its resourceVersion is %d, not %d). "+
					"Read the object again and retry",
					is.ResourceVersion, wanted))
		}
		next := stored.(*record)
		next.fields["status"] = status
		return next, nil, nil
	}, cached)
	if err != nil {
		s.latest.Remove(key)
		return storageerrors.InterpretUpdateError(err, resource, obj.GetName())
	}
	s.latest.Add(key, written)
	obj.SetResourceVersion(written.ResourceVersion)
	return nil
}

// store opens the storage of a kind when it is first used.
func (s *Statuses) store(resource schema.GroupResource) (statusStore, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return statusStore{}, apierrors.NewServiceUnavailable("this hub member is shutting down. Retry on another hub member")
	}
	if store, ok := s.stores[resource]; ok {
		return store, nil
	}
	kept, prefix, destroy, err := openStorage(s.options, resource, recordCodec{}, func() runtime.Object { return &record{} },
		func() runtime.Object { return &metav1.PartialObjectMetadataList{} })
	if err != nil {
		return statusStore{}, err
	}
	store := statusStore{kept, prefix, destroy, lru.New(latestKept)}
	s.stores[resource] = store
	return store, nil
}

// Close lets go of the store. Whoever writes meanwhile is told that it has.
func (s *Statuses) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, store := range s.stores {
		store.destroy()
	}
}

func resourceOf(obj client.Object) (schema.GroupResource, error) {
	kind, err := kindOf(obj)
	if err != nil {
		return schema.GroupResource{}, err
	}
	resource, _ := meta.UnsafeGuessKindToResource(kind) // as the CRDs have it: see the test
	return resource.GroupResource(), nil
}

func kindOf(obj client.Object) (schema.GroupVersionKind, error) {
	kind, err := apiutil.GVKForObject(obj, kinds.Scheme())
	if err != nil || kind.GroupVersion() != v1alpha1.GroupVersion {
		return schema.GroupVersionKind{}, fmt.Errorf("internal error: the hub cannot update the status of an object that is not a Tripod API kind. "+
			"Report this as a bug (Go type %T)", obj)
	}
	return kind, nil
}

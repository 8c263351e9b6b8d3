package controller

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// objects reads the committed state: the informers' caches, overlaid with what this member has just
// written or read, because a cache lags. Safety does not depend on it being current: every write names the
// resource version that it was derived from, and every directive names the revision that justified it.
type objects struct {
	cached client.Reader // informers
	direct client.Client // the API server
	feeds  Feeds         // nil in tests that read directly

	mu    sync.Mutex
	newer map[objectKey]newer
	// stores are the informers' stores by object type. Listing from them copies nothing.
	stores map[reflect.Type]toolscache.Store
}

type objectKey struct {
	kind reflect.Type
	name types.NamespacedName
}

type newer struct {
	object client.Object
	// A created object may be missing from the cache for a while. Any other missing object was deleted.
	created time.Time
}

// createdGrace is how long a created object may be missing in the cache.
const createdGrace = 5 * time.Second

func newObjects(cached client.Reader, direct client.Client) *objects {
	return &objects{cached: cached, direct: direct, newer: map[objectKey]newer{}, stores: map[reflect.Type]toolscache.Store{}}
}

// informed registers an informer's store.
func (o *objects) informed(obj any, store toolscache.Store) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.stores[reflect.TypeOf(obj)] = store
}

// cachedList returns the cached objects of a kind.
func cachedList[T client.Object](ctx context.Context, o *objects, into client.ObjectList, items func() []T) ([]T, error) {
	var zero T
	o.mu.Lock()
	store := o.stores[reflect.TypeOf(zero)]
	o.mu.Unlock()
	if store == nil {
		err := o.cached.List(ctx, into, client.UnsafeDisableDeepCopy)
		return items(), err
	}
	all := store.List()
	found := make([]T, 0, len(all))
	for _, obj := range all {
		found = append(found, obj.(T))
	}
	return found, nil
}

// remember caches an object as the API server returned it.
func (o *objects) remember(obj client.Object, created bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	k := objectKey{reflect.TypeOf(obj), client.ObjectKeyFromObject(obj)}
	n := newer{object: obj, created: o.newer[k].created}
	if created {
		n.created = time.Now()
	}
	if old, ok := o.newer[k]; ok && resourceVersion(old.object) > resourceVersion(obj) {
		return
	}
	o.newer[k] = n
}

// refresh reads one object from the API server after a conflict.
func (o *objects) refresh(ctx context.Context, obj client.Object) error {
	fresh := obj.DeepCopyObject().(client.Object)
	if err := o.direct.Get(ctx, client.ObjectKeyFromObject(obj), fresh); err != nil {
		return client.IgnoreNotFound(err)
	}
	o.remember(fresh, false)
	return nil
}

// refreshAll reads everything that a run's safety depends on from the store, at the start of a term. If the former leader was
// lost together with a primary, the failover waits for these reads, so they share one round trip to the other members.
func (o *objects) refreshAll(ctx context.Context) error {
	var datasets v1alpha1.DatasetList
	var runs v1alpha1.RecoveryRunList
	var keySpaces v1alpha1.KeySpaceList
	var orders v1alpha1.ReleaseOrderList
	var reads errgroup.Group
	reads.Go(func() error { return o.listStored(ctx, &v1alpha1.Dataset{}, &datasets) })
	reads.Go(func() error { return o.listStored(ctx, &v1alpha1.RecoveryRun{}, &runs) })
	reads.Go(func() error {
		if err := o.listStored(ctx, &v1alpha1.KeySpace{}, &keySpaces); err != nil || len(keySpaces.Items) == 0 {
			return err
		}
		return o.listStored(ctx, &v1alpha1.ReleaseOrder{}, &orders) // Only the migration of cells needs them.
	})
	if err := reads.Wait(); err != nil {
		return fmt.Errorf("cannot read the datasets, runs and key spaces: %w", err)
	}
	for i := range orders.Items {
		if !orders.Items[i].Status.Finished() {
			o.remember(&orders.Items[i], true)
		}
	}
	for i := range keySpaces.Items {
		o.remember(&keySpaces.Items[i], true)
	}
	for i := range datasets.Items {
		o.remember(&datasets.Items[i], false)
	}
	for i := range runs.Items {
		o.remember(&runs.Items[i], true)
	}
	return nil
}

// listStored reads a kind linearizably. It avoids the API's handlers, because the first list of a kind with a watch cache is
// told to retry after a second.
func (o *objects) listStored(ctx context.Context, kind client.Object, into client.ObjectList) error {
	if o.feeds == nil {
		return o.direct.List(ctx, into)
	}
	stored, err := toolscache.ToListerWatcherWithContext(source(o.feeds, kind)).ListWithContext(ctx, metav1.ListOptions{})
	if err == nil {
		reflect.ValueOf(into).Elem().Set(reflect.ValueOf(stored).Elem())
	}
	return err
}

// list returns the newest known state of every object of a kind.
func list[T client.Object](ctx context.Context, o *objects, into client.ObjectList, items func() []T) ([]T, error) {
	found, err := cachedList(ctx, o, into, items)
	if err != nil {
		return nil, fmt.Errorf("cannot read the hub's object cache: %w", err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	seen := map[objectKey]bool{} // of newer
	for i, obj := range found {
		k := objectKey{reflect.TypeOf(obj), client.ObjectKeyFromObject(obj)}
		n, ok := o.newer[k]
		if !ok {
			continue
		}
		seen[k] = true
		switch {
		case resourceVersion(n.object) > resourceVersion(obj) && n.object.GetUID() == obj.GetUID():
			found[i] = n.object.(T)
		default:
			delete(o.newer, k)
		}
	}
	var zero T
	for k, n := range o.newer {
		if k.kind != reflect.TypeOf(zero) || seen[k] {
			continue
		}
		if time.Since(n.created) > createdGrace {
			delete(o.newer, k)
			continue
		}
		found = append(found, n.object.(T))
	}
	return found, nil
}

func resourceVersion(o client.Object) int64 {
	n, err := strconv.ParseInt(o.GetResourceVersion(), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Runs returns the committed runs, which the caller must not change. It may be called concurrently with
// Run.
func (c *Controller) Runs(ctx context.Context) ([]*v1alpha1.RecoveryRun, error) {
	if !c.cache.WaitForCacheSync(ctx) {
		return nil, errors.New("the hub has not loaded the runs yet: try again shortly")
	}
	var runs v1alpha1.RecoveryRunList
	return cachedList(ctx, c.objects, &runs, pointers(&runs.Items))
}

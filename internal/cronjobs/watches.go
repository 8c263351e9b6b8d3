package cronjobs

import (
	"context"
	"slices"
	"sync"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/cronjobs/gate"
)

const indexKey = "key"

// clusterWatches watches the metadata of the gated CronJobs and the waiting Jobs in each connected cluster. It only
// tells the controller where and when to look: decisions use direct reads. It is safe for concurrent use.
type clusterWatches struct {
	member  component.Member
	enqueue func(key)

	mu       sync.Mutex
	clusters map[string]*clusterWatch
}

type clusterWatch struct {
	stop   context.CancelFunc
	caches []cache.Indexer
}

func newClusterWatches(m component.Member, enqueue func(key)) *clusterWatches {
	return &clusterWatches{member: m, enqueue: enqueue, clusters: map[string]*clusterWatch{}}
}

// run returns when ctx has ended and all watches have. A cluster that reconnects gets new watches, without a back-off.
func (w *clusterWatches) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for name, c := range w.clusters {
			if !isConnected(w.member.Catalog.Cluster(name)) {
				c.stop()
				delete(w.clusters, name)
			}
		}
		for _, cluster := range w.member.Catalog.Clusters() {
			if w.clusters[cluster.Name] == nil && isConnected(cluster) {
				w.startLocked(ctx, cluster.Name, &running)
			}
		}
	}, time.Second)
}

func (w *clusterWatches) startLocked(ctx context.Context, cluster string, running *sync.WaitGroup) {
	api, err := metadata.NewForConfig(w.member.Clusters.RESTConfig(cluster))
	if err != nil {
		w.member.Log.Warn("cannot watch the CronJobs of a cluster", "cluster", cluster, "error", err)
		return
	}
	c := &clusterWatch{}
	ctx, c.stop = context.WithCancel(ctx)
	enqueue := func(object any) {
		if k, ok := keyOf(lastState(object)); ok {
			w.enqueue(k)
		}
	}
	for _, resource := range []string{"cronjobs", "jobs"} {
		store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
			ListerWatcher: gatedObjects(api.Resource(batchv1.SchemeGroupVersion.WithResource(resource))), ObjectType: &metav1.PartialObjectMetadata{},
			Indexers: cache.Indexers{indexKey: indexByKey},
			Handler:  cache.ResourceEventHandlerFuncs{AddFunc: enqueue, DeleteFunc: enqueue, UpdateFunc: func(before, after any) { enqueue(before); enqueue(after) }},
		})
		c.caches = append(c.caches, store.(cache.Indexer))
		running.Go(func() { informer.RunWithContext(ctx) })
	}
	w.clusters[cluster] = c
}

func gatedObjects(api metadata.ResourceInterface) cache.ListerWatcher {
	const selector = v1alpha1.LabelStartGate + "=" + gate.Closed
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			options.LabelSelector = selector
			return api.List(ctx, options)
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			options.LabelSelector = selector
			return api.Watch(ctx, options)
		},
	}
}

// keyOf accepts the metadata of a CronJob or of a Job that a CronJob owns.
func keyOf(object any) (key, bool) {
	o, ok := object.(metav1.Object)
	if !ok {
		return key{}, false
	}
	k := key{o.GetNamespace(), o.GetName(), gate.Application(o)}
	if owner := cronJobOf(o); owner != "" {
		k.cronJob = owner
	}
	return k, true
}

// cronJobOf accepts any owner, because not every tool that creates a manual Job marks the CronJob as its controller.
func cronJobOf(job metav1.Object) string {
	for _, owner := range job.GetOwnerReferences() {
		if owner.Kind == "CronJob" && owner.APIVersion == batchv1.SchemeGroupVersion.String() {
			return owner.Name
		}
	}
	return ""
}

func indexByKey(object any) ([]string, error) {
	k, _ := keyOf(object)
	return []string{k.String(), applicationIndex(k.namespace, k.application)}, nil
}

func applicationIndex(namespace, application string) string { return namespace + " " + application }

// each visits the cached objects with an index value.
func (w *clusterWatches) each(value string, visit func(cluster string, o metav1.Object)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, c := range w.clusters {
		for _, indexer := range c.caches {
			objects, _ := indexer.ByIndex(indexKey, value) // The index exists.
			for _, o := range objects {
				visit(name, o.(metav1.Object))
			}
		}
	}
}

// locate returns the clusters that have a CronJob or one of its waiting Jobs, and the Placements that have deployed it.
func (w *clusterWatches) locate(k key) (clusters, placements []string) {
	w.each(k.String(), func(cluster string, o metav1.Object) {
		clusters = append(clusters, cluster)
		if name, err := cache.ParseObjectName(o.GetAnnotations()[v1alpha1.AnnotationPlacement]); err == nil && name.Namespace == k.namespace {
			placements = append(placements, name.Name)
		}
	})
	slices.Sort(placements)
	return clusters, slices.Compact(placements)
}

// keysOf returns the gated CronJobs of an application, with repetitions.
func (w *clusterWatches) keysOf(namespace, application string) (keys []key) {
	w.each(applicationIndex(namespace, application), func(_ string, o metav1.Object) {
		k, _ := keyOf(o)
		keys = append(keys, k)
	})
	return keys
}

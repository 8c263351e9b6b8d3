package placing

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// counter counts events, for one goroutine that waits for them.
type counter struct {
	n    atomic.Int64
	wake chan struct{}
}

func newCounter() *counter { return &counter{wake: make(chan struct{}, 1)} }

func (c *counter) add() {
	c.n.Add(1)
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// time is how long it takes from the beginning of cause until n more events have come.
func (c *counter) time(ctx context.Context, n int, cause func() error) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	goal, begun := c.n.Load()+int64(n), time.Now()
	if err := cause(); err != nil {
		return 0, err
	}
	for c.n.Load() < goal {
		select {
		case <-c.wake:
		case <-ctx.Done():
			return 0, fmt.Errorf("%d of %d have not arrived: %w", goal-c.n.Load(), n, ctx.Err())
		}
	}
	return time.Since(begun), nil
}

// arrivals are the events of the benchmark's objects, as a watch of the cluster tells them.
type arrivals struct{ added, changed, deleted *counter }

var kinds = []schema.GroupVersionResource{
	corev1.SchemeGroupVersion.WithResource("configmaps"), corev1.SchemeGroupVersion.WithResource("services"),
	appsv1.SchemeGroupVersion.WithResource("deployments"),
}

func watchArrivals(ctx context.Context, cluster *rest.Config) (*arrivals, error) {
	names, err := metadata.NewForConfig(cluster)
	if err != nil {
		return nil, err
	}
	a := &arrivals{newCounter(), newCounter(), newCounter()}
	factory := metadatainformer.NewFilteredSharedInformerFactory(names, 0, "", func(o *metav1.ListOptions) { o.LabelSelector = labels.FormatLabels(ours) })
	for _, kind := range kinds {
		_, err := factory.ForResource(kind).Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: func(any) { a.added.add() }, UpdateFunc: func(any, any) { a.changed.add() }, DeleteFunc: func(any) { a.deleted.add() },
		})
		if err != nil {
			return nil, err
		}
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	return a, nil
}

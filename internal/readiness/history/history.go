// Package history copies the objectives and outages of each Application to an ApplicationHistory, which outlives it.
// It runs on the hub's leader.
package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
)

const (
	// maxOutages is the schema's limit.
	maxOutages = 1000
	// writeDelay keeps these writes away from a failover of many applications. A deletion does not wait.
	writeDelay = 30 * time.Second
)

// Component keeps the ApplicationHistories.
var Component = component.Component{Name: "history", NewController: func(m component.Member) (component.Controller, error) {
	return func(ctx context.Context) error { return run(ctx, m) }, nil
}}

type recorder struct {
	client client.Client
	queue  *workloop.Queue[client.ObjectKey]

	mu sync.Mutex
	// unsaved holds what the histories may still lack.
	unsaved map[client.ObjectKey]*v1alpha1.ApplicationHistorySpec
}

func newRecorder(c client.Client) *recorder {
	return &recorder{client: c, queue: workloop.New[client.ObjectKey]("history", workloop.DefaultBackoff),
		unsaved: map[client.ObjectKey]*v1alpha1.ApplicationHistorySpec{}}
}

func run(ctx context.Context, m component.Member) error {
	applications, err := m.Feed(&v1alpha1.Application{})
	if err != nil {
		return err
	}
	r := newRecorder(m.Client)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: applications, ObjectType: &v1alpha1.Application{}, Handler: r})
	running.Go(func() { informer.RunWithContext(ctx) })
	return r.queue.Run(ctx, 1, func(ctx context.Context, name client.ObjectKey) error {
		err := r.save(ctx, name)
		if err != nil && ctx.Err() == nil {
			m.Log.Warn("cannot save the history of an application, and will retry", "application", name.String(), "error", err)
		}
		return err
	})
}

// recordOf returns what is to be kept of an application, or nil if it has no history yet. app may be nil.
func recordOf(app *v1alpha1.Application) *v1alpha1.ApplicationHistorySpec {
	if app == nil || app.Status.LastRun == nil && app.Status.LastDrill == nil && len(app.Status.Outages) == 0 {
		return nil
	}
	ended := slices.DeleteFunc(slices.Clone(app.Status.Outages), func(o v1alpha1.Outage) bool { return o.EndedAt == nil })
	return &v1alpha1.ApplicationHistorySpec{Labels: app.Labels, Objectives: app.Spec.Objectives, Outages: ended}
}

// OnAdd implements cache.ResourceEventHandler.
func (r *recorder) OnAdd(object any, _ bool) { r.OnUpdate(nil, object) }

// OnUpdate implements cache.ResourceEventHandler.
func (r *recorder) OnUpdate(before, after any) {
	old, _ := before.(*v1alpha1.Application)
	app, _ := after.(*v1alpha1.Application)
	if old != nil && app != nil && old.UID != app.UID { // The informer has missed a deletion.
		r.OnDelete(old)
	}
	if record := recordOf(app); record != nil && !equality.Semantic.DeepEqual(record, recordOf(old)) {
		r.enqueue(app, record, writeDelay)
	}
}

// OnDelete implements cache.ResourceEventHandler. It ends an outage that is in progress.
func (r *recorder) OnDelete(object any) {
	if deleted, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = deleted.Obj
	}
	app, _ := object.(*v1alpha1.Application)
	record := recordOf(app)
	if record == nil {
		return
	}
	for _, o := range app.Status.Outages {
		if o.EndedAt == nil {
			o.EndedAt = new(metav1.NowMicro())
			record.Outages = append(record.Outages, o)
		}
	}
	r.enqueue(app, record, 0)
}

func (r *recorder) enqueue(app *v1alpha1.Application, record *v1alpha1.ApplicationHistorySpec, delay time.Duration) {
	name := client.ObjectKeyFromObject(app)
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier := r.unsaved[name]; earlier != nil {
		record.Outages = merge(earlier.Outages, record.Outages)
	}
	r.unsaved[name] = record
	r.queue.AddAfter(name, delay)
}

func (r *recorder) save(ctx context.Context, name client.ObjectKey) error {
	r.mu.Lock()
	record := r.unsaved[name]
	r.mu.Unlock()
	if record == nil {
		return nil
	}
	history := &v1alpha1.ApplicationHistory{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name}}
	_, err := controllerutil.CreateOrUpdate(ctx, r.client, history, func() error {
		outages := merge(history.Spec.Outages, record.Outages)
		record.DeepCopyInto(&history.Spec)
		history.Spec.Outages = outages
		return nil
	})
	if namespaceGone := apierrors.IsNotFound(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause); err != nil && !namespaceGone {
		return fmt.Errorf("cannot write ApplicationHistory %s: %w", name, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unsaved[name] == record {
		delete(r.unsaved, name)
	}
	return nil
}

// merge drops the shortest outages beyond the limit, so that a flapping application cannot erase a missed objective.
func merge(older, newer []v1alpha1.Outage) []v1alpha1.Outage {
	all := v1alpha1.MergeOutages(older, newer)
	if len(all) <= maxOutages {
		return all
	}
	slices.SortStableFunc(all, func(a, b v1alpha1.Outage) int { return cmp.Compare(b.Duration(time.Time{}), a.Duration(time.Time{})) })
	return v1alpha1.MergeOutages(nil, all[:maxOutages])
}

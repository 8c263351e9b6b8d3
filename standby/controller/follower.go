package controller

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/sharedconfig"
	"tripod.dev/tripod/standby"
)

// follower makes the Secrets and ConfigMaps of one Application's protected databases follow the active cluster
// (decision 0066). The Application needs no spec.standby. The goroutine of run owns sites, began and running.
type follower struct {
	term *term
	app  client.ObjectKey
	// scope is the result of scopeOf for the objects that the sites watch.
	scope string
	// objects is replaced by the term's worker when a Dataset changes.
	objects atomic.Pointer[[]standby.SharedObject]
	log     *slog.Logger
	woken   wakeup
	cancel  context.CancelFunc

	sites   map[string]*site
	began   time.Time
	running sync.WaitGroup
}

// sharedObjects returns the objects of each Application in a namespace, by its name. An object that two databases name
// follows only the first of them.
func (t *term) sharedObjects(namespace string) map[string][]standby.SharedObject {
	if placements, _ := t.placements.GetIndexer().IndexKeys(standbyIndex, namespace); len(placements) == 0 { // The index exists.
		return nil
	}
	apps := in[*v1alpha1.Application](t.applications, namespace)
	slices.SortFunc(apps, func(a, b *v1alpha1.Application) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	all, taken := map[string][]standby.SharedObject{}, sets.New[standby.Key]()
	for _, app := range apps {
		for _, name := range app.Spec.Datasets {
			d := cached[*v1alpha1.Dataset](t.datasets, namespace, name)
			p := cached[*v1alpha1.Placement](t.placements, namespace, name+sharedconfig.PlacementSuffix)
			if d == nil || p == nil || app.DeletionTimestamp != nil {
				continue
			}
			for _, o := range standby.SharedObjects(d, p) {
				if !taken.Has(o.Key) {
					all[app.Name] = append(all[app.Name], o)
					taken.Insert(o.Key)
				}
			}
		}
	}
	return all
}

// scopeOf changes when a follower needs other sites.
func scopeOf(objects []standby.SharedObject) string {
	var parts []any
	for _, o := range objects {
		parts = append(parts, o.Key, o.Clusters)
	}
	return fmt.Sprint(parts)
}

// assignFollowers starts, wakes and stops the followers of a namespace.
func (t *term) assignFollowers(ctx context.Context, namespace string, running *sync.WaitGroup) {
	had, now := t.followers[namespace], map[string]*follower{}
	for name, objects := range t.sharedObjects(namespace) {
		f := had[name]
		if f != nil && f.scope == scopeOf(objects) {
			delete(had, name)
			f.objects.Store(&objects)
		} else {
			ctx, cancel := context.WithCancel(ctx)
			f = &follower{term: t, app: client.ObjectKey{Namespace: namespace, Name: name}, scope: scopeOf(objects), cancel: cancel,
				log: t.config.Log.With("application", namespace+"/"+name), woken: make(wakeup, 1), sites: map[string]*site{}}
			f.objects.Store(&objects)
			running.Go(func() { f.run(ctx) })
		}
		now[name] = f
		f.woken.wake()
	}
	for _, f := range had {
		f.cancel()
	}
	if t.followers[namespace] = now; len(now) == 0 {
		delete(t.followers, namespace)
	}
}

func (f *follower) run(ctx context.Context) {
	defer f.running.Wait()
	f.startSites(ctx, *f.objects.Load())
	f.began = time.Now()
	for {
		var retry <-chan time.Time
		done, err := f.pass(ctx)
		if err != nil && ctx.Err() == nil {
			f.log.Debug("retrying the sync of a database's Secrets and ConfigMaps", "error", err)
		}
		if !done || err != nil {
			retry = time.After(lookEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-f.woken:
		case <-retry:
		}
	}
}

func (f *follower) startSites(ctx context.Context, objects []standby.SharedObject) {
	keys, clusters, resources := sets.New[standby.Key](), sets.New[string](), map[string]watchedResource{}
	for _, o := range objects {
		keys.Insert(o.Key)
		clusters.Insert(o.Clusters...)
		resources[o.Key.Resource] = watchedResource{GroupVersionResource: corev1.SchemeGroupVersion.WithResource(o.Key.Resource)}
	}
	concerns := func(o *unstructured.Unstructured) bool {
		return keys.Has(standby.Key{Resource: strings.ToLower(o.GetKind()) + "s", Name: o.GetName()})
	}
	for cluster := range clusters {
		s := newSite(f.term.Controller, f.app, cluster, resources, concerns, f.woken.wake)
		f.sites[cluster] = s
		f.running.Go(func() { s.run(ctx) })
	}
}

// pass returns true if only an event can give it more work.
func (f *follower) pass(ctx context.Context) (done bool, _ error) {
	objects := *f.objects.Load()
	sites, settled := map[string]standby.Site{}, map[string]bool{}
	for cluster, s := range f.sites {
		sites[cluster], settled[cluster] = s.snapshot()
	}
	// The records in all reachable clusters decide how new the active cluster's values are.
	if time.Since(f.began) < firstLook && slices.ContainsFunc(slices.Collect(maps.Values(sites)), func(s standby.Site) bool { return s.Unseen == notReadYet }) {
		return false, nil
	}
	plan := standby.PlanShared(objects, sites, time.Now())
	for cluster, planned := range plan.Writes {
		writer := f.sites[cluster].writer
		if writes := writer.due(planned); settled[cluster] && len(writes) > 0 {
			writer.start(ctx, &f.running, writes, func(ctx context.Context) error { return f.confirm(ctx, objects) })
		}
	}
	if condition, known := plan.Condition(); known {
		return len(plan.Writes) == 0, f.report(ctx, condition)
	}
	return len(plan.Writes) == 0, nil
}

// confirm reads the Datasets from the hub's quorum, so that an edit in a cluster that is no longer active gets no revision.
func (f *follower) confirm(ctx context.Context, objects []standby.SharedObject) error {
	for _, o := range objects {
		var d v1alpha1.Dataset
		if err := f.term.config.Hub.Get(ctx, client.ObjectKeyFromObject(o.Dataset), &d); err != nil {
			return err
		}
		if was := o.Dataset; d.UID != was.UID || d.Status.Epoch != was.Status.Epoch || d.Status.Primary != was.Status.Primary {
			return errOutdated
		}
	}
	return nil
}

// report writes a changed condition, and an Event for a new problem.
func (f *follower) report(ctx context.Context, condition metav1.Condition) error {
	app := cached[*v1alpha1.Application](f.term.applications, f.app.Namespace, f.app.Name).DeepCopy()
	if app == nil || !meta.SetStatusCondition(&app.Status.Conditions, condition) {
		return nil
	}
	if err := f.term.config.WriteStatus(ctx, app); err != nil || condition.Status != metav1.ConditionFalse {
		return err
	}
	return f.term.config.Hub.Create(ctx, component.NewEvent(standby.FieldManager, "Application", app,
		corev1.Event{Type: corev1.EventTypeWarning, Reason: condition.Reason, Message: condition.Message}))
}

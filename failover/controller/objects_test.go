package controller

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// barrierFeeds answer their lists only when all expected ones have begun. They hold one run.
type barrierFeeds struct{ expected sync.WaitGroup }

func (f *barrierFeeds) Of(obj client.Object) (toolscache.ListerWatcher, error) {
	kind, err := apiutil.GVKForObject(obj, Scheme())
	return &toolscache.ListWatch{ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
		f.expected.Done()
		f.expected.Wait()
		found, err := Scheme().New(kind.GroupVersion().WithKind(kind.Kind + "List"))
		if _, isRun := obj.(*v1alpha1.RecoveryRun); isRun && err == nil {
			err = meta.SetList(found, []runtime.Object{&v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "stored"}}})
		}
		return found, err
	}}, err
}

func TestANewLeaderReadsTheStoreInParallelAndWithoutTheAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		feeds := &barrierFeeds{}
		feeds.expected.Add(3)
		o := newObjects(nil, nil)
		o.feeds = feeds
		o.informed(&v1alpha1.RecoveryRun{}, toolscache.NewStore(toolscache.MetaNamespaceKeyFunc))
		if err := o.refreshAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		var all v1alpha1.RecoveryRunList
		if runs, err := list(t.Context(), o, &all, pointers(&all.Items)); err != nil || len(runs) != 1 || runs[0].Name != "stored" {
			t.Errorf("the leader knows the runs %v, %v; want the stored one", runs, err)
		}
	})
}

package apiserver

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/kubernetes"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// TestFeeds is what holds between the hub's own informers and what everybody reads, with
// everything encrypted in the store.
func TestFeeds(t *testing.T) {
	h, _ := startEncryptedHub(t)
	s := &statusesTest{T: t, hub: h, client: h.typed(t, h.server.Loopback())}
	for name, test := range map[string]func(*statusesTest){
		"every kind is as the API serves it": (*statusesTest).fed,
		"changes come in their order":        (*statusesTest).followed,
		"a long list comes in pages":         (*statusesTest).paged,
		"a list has every earlier write":     (*statusesTest).listedAtOnce,
		"others watch through the API":       (*statusesTest).watchedByOthers,
	} {
		t.Run(name, func(t *testing.T) {
			one := *s
			one.T = t
			test(&one)
		})
	}
	h.stop()
	if source, err := h.server.Feeds().Of(&v1alpha1.Cluster{}); err == nil {
		t.Errorf("a feed after the server has stopped: %v", source)
	}
}

func (s *statusesTest) feed(obj client.Object) toolscache.ListerWatcherWithContext {
	s.Helper()
	source, err := s.hub.server.Feeds().Of(obj)
	if err != nil {
		s.Fatal(err)
	}
	return source.(toolscache.ListerWatcherWithContext)
}

// fed fails when a kind is read otherwise than through the API: a default that is not
// stored, for instance.
func (s *statusesTest) fed() {
	s.hub.namespace(s.T, "feeds")
	for _, obj := range engineKinds("feeds") {
		fresh := reflect.New(reflect.TypeOf(obj).Elem()).Interface().(client.Object)
		if err := s.client.Create(s.Context(), obj); err != nil {
			s.Errorf("%T: %v", obj, err)
			continue
		}
		if err := s.client.Get(s.Context(), client.ObjectKeyFromObject(obj), fresh); err != nil {
			s.Fatal(err)
		}
		list, err := s.feed(obj).ListWithContext(s.Context(), metav1.ListOptions{ResourceVersion: "0"})
		if err != nil {
			s.Errorf("%T: %v", obj, err)
			continue
		}
		items := reflect.ValueOf(list).Elem().FieldByName("Items")
		got := client.Object(nil)
		for i := range items.Len() {
			if o := items.Index(i).Addr().Interface().(client.Object); client.ObjectKeyFromObject(o) == client.ObjectKeyFromObject(obj) {
				got = o
			}
		}
		if got != nil { // a client leaves the kind out
			got.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
		}
		if d := cmp.Diff(fresh, got); d != "" {
			s.Errorf("%T (-through the API +fed):\n%s", obj, d)
		}
	}
}

func (s *statusesTest) followed() {
	run := testRun("followed")
	source := s.feed(run)
	list, err := source.ListWithContext(s.Context(), metav1.ListOptions{})
	if err != nil {
		s.Fatal(err)
	}
	from := list.(*v1alpha1.RecoveryRunList).ResourceVersion
	s.create(run)
	run.Status.Message = "written by the engine"
	if err := s.hub.server.Statuses().Update(s.Context(), run); err != nil {
		s.Fatal(err)
	}
	if err := s.client.Delete(s.Context(), run.DeepCopy()); err != nil {
		s.Fatal(err)
	}
	for range 2 { // who was away sees the same again
		events, err := source.WatchWithContext(s.Context(), metav1.ListOptions{ResourceVersion: from})
		if err != nil {
			s.Fatal(err)
		}
		last := from
		for _, want := range []watch.EventType{watch.Added, watch.Modified, watch.Deleted} {
			event := <-events.ResultChan()
			got, ok := event.Object.(*v1alpha1.RecoveryRun)
			if !ok || event.Type != want || got.Name != run.Name || got.ResourceVersion <= last || (want != watch.Added) != (got.Status.Message == run.Status.Message) {
				s.Fatalf("after version %s there is %+v, want %s", last, event, want)
			}
			last = got.ResourceVersion
		}
		events.Stop()
	}
}

func (s *statusesTest) paged() {
	for i := range 5 {
		s.create(testRun(fmt.Sprint("paged-", i)))
	}
	source, names := s.feed(&v1alpha1.RecoveryRun{}), map[string]bool{}
	options := metav1.ListOptions{Limit: 2}
	for {
		page, err := source.ListWithContext(s.Context(), options)
		if err != nil {
			s.Fatal(err)
		}
		list := page.(*v1alpha1.RecoveryRunList)
		if len(list.Items) > 2 {
			s.Fatalf("a page of %d", len(list.Items))
		}
		for _, run := range list.Items {
			names[run.Name] = true
		}
		if options.Continue = list.Continue; options.Continue == "" {
			break
		}
	}
	for i := range 5 {
		if name := fmt.Sprint("paged-", i); !names[name] {
			s.Errorf("%s is on no page", name)
		}
	}
}

// watchedByOthers has an informer of the kind of the day follow runs through the API,
// which has no watch cache for them.
func (s *statusesTest) watchedByOthers() {
	through, err := dynamic.NewForConfig(s.hub.server.Loopback())
	if err != nil {
		s.Fatal(err)
	}
	informer := dynamicinformer.NewFilteredDynamicInformer(through, v1alpha1.GroupVersion.WithResource("recoveryruns"),
		"", 0, toolscache.Indexers{}, nil).Informer()
	ctx, stop := context.WithCancel(s.Context())
	done := make(chan struct{})
	go func() { defer close(done); informer.RunWithContext(ctx) }()
	defer func() { stop(); <-done }()
	s.create(testRun("before"))
	if !toolscache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		s.Fatal("it does not sync")
	}
	s.create(testRun("after"))
	for _, name := range []string{"before", "after"} {
		eventually(s.T, "the informer has "+name, func(context.Context) string {
			if _, ok, err := informer.GetStore().GetByKey(name); err != nil || !ok {
				return fmt.Sprint("it has not: ", err)
			}
			return ""
		})
	}
}

// listedAtOnce writes another kind before each list, so that the watch cache is behind the store.
func (s *statusesTest) listedAtOnce() {
	s.hub.namespace(s.T, "in-turn")
	core := kubernetes.NewForConfigOrDie(s.hub.server.Loopback()).CoreV1()
	for i := range 20 {
		name := metav1.ObjectMeta{Name: fmt.Sprint("n", i)}
		_, err1 := core.Secrets("in-turn").Create(s.Context(), &corev1.Secret{ObjectMeta: name}, metav1.CreateOptions{})
		last, err2 := core.ConfigMaps("in-turn").Create(s.Context(), &corev1.ConfigMap{ObjectMeta: name}, metav1.CreateOptions{})
		list, err3 := core.Secrets("in-turn").List(s.Context(), metav1.ListOptions{})
		order, err4 := resourceversion.CompareResourceVersion(list.ResourceVersion, last.ResourceVersion)
		if err := errors.Join(err1, err2, err3, err4); err != nil || len(list.Items) != i+1 || order < 0 {
			s.Fatalf("%d of %d Secrets at revision %s, after a write at %s: %v", len(list.Items), i+1, list.ResourceVersion, last.ResourceVersion, err)
		}
	}
}

package isolation

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// stubCatalog has every namespace and no cluster.
type stubCatalog struct{ component.Catalog }

func (stubCatalog) Cluster(string) *v1alpha1.Cluster { return nil }

func (stubCatalog) Namespace(name string) *corev1.Namespace {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, UID: "hub"}}
}

var podSpec = v1alpha1.IsolationSpec{Cluster: "a", Kind: v1alpha1.IsolatePod, Name: "web", Cause: "test"}

type fixture struct {
	clusterSync
	t         *testing.T
	namespace string
}

// One real API server is both the hub and the cluster. The tests write the records in place of an agent.
func TestTheHubSyncsWithACluster(t *testing.T) {
	config := kubeapi.Start(t)
	kubeapi.InstallKinds(t, config)
	api, err := client.New(config, client.Options{Scheme: kinds.Scheme()})
	must(t, err)
	for name, test := range map[string]func(fixture){
		"policies": fixture.deliversPolicies, "request": fixture.relaysARequest, "decision": fixture.mirrorsDecisions, "orphans": fixture.endsOrphans,
	} {
		t.Run(name, func(t *testing.T) {
			must(t, api.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}))
			c := &controller{Member: component.Member{Client: api, Catalog: stubCatalog{}, VerifyLeader: context.Context.Err},
				queue: workloop.New[string]("test", workloop.DefaultBackoff)}
			defer c.queue.ShutDown()
			for _, store := range []*cache.Indexer{&c.clusters, &c.applications, &c.isolations} {
				*store = cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{byCluster: func(o any) ([]string, error) { return clustersOf(o), nil }})
			}
			cluster := &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
			test(fixture{clusterSync{c, cluster, kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(name)}, t, name})
		})
	}
}

// refresh copies the stored Isolations into the controller's cache.
func (f fixture) refresh() []v1alpha1.Isolation {
	var list v1alpha1.IsolationList
	must(f.t, errors.Join(f.Client.List(f.t.Context(), &list, client.InNamespace(f.namespace)), f.isolations.Replace(nil, "")))
	for _, o := range list.Items {
		must(f.t, f.isolations.Add(&o))
	}
	return list.Items
}

func (f fixture) sync(wantObjects, wantRecords int) ([]v1alpha1.Isolation, []*record.Record) {
	f.t.Helper()
	f.refresh()
	_, err := f.syncRecords(f.t.Context())
	must(f.t, errors.Join(err, f.prune(f.t.Context(), "a")))
	records, err := record.List[record.Record](f.t.Context(), f.configMaps)
	objects := f.refresh()
	if err != nil || len(objects) != wantObjects || len(records) != wantRecords {
		f.t.Fatalf("got %d Isolations and %d records, want %d and %d: %v", len(objects), len(records), wantObjects, wantRecords, err)
	}
	return objects, records
}

func (f fixture) saveDecision(id string, change func(*record.Record)) *record.Record {
	r := &record.Record{ID: id, Namespace: f.namespace, NamespaceUID: "hub", Spec: podSpec, Status: v1alpha1.IsolationStatus{Phase: v1alpha1.IsolationIsolated}}
	change(r)
	must(f.t, record.Save(f.t.Context(), f.configMaps, r))
	return r
}

func (f fixture) deliversPolicies() {
	expect := func(want int, leaderErr error) {
		f.t.Helper()
		f.VerifyLeader = func(context.Context) error { return leaderErr }
		_, syncErr := f.syncPolicies(f.t.Context())
		policies, err := record.List[record.Policy](f.t.Context(), f.configMaps)
		if must(f.t, err); len(policies) != want || !errors.Is(syncErr, leaderErr) {
			f.t.Fatalf("got %d policies and the error %v, want %d and %v", len(policies), syncErr, want, leaderErr)
		}
	}
	for _, cluster := range []string{"a", "b"} {
		must(f.t, f.applications.Add(&v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: f.namespace, Name: cluster},
			Spec: v1alpha1.ApplicationSpec{Isolation: &v1alpha1.IsolationPolicy{Clusters: []string{cluster}}}}))
	}
	deposed := errors.New("this member is no longer the leader")
	f.cluster.Spec.NodeIsolation = &v1alpha1.NodeIsolationPolicy{}
	expect(0, deposed)
	expect(2, nil)
	f.cluster.Spec.NodeIsolation = nil
	expect(2, deposed)
	expect(1, nil)
}

func (f fixture) relaysARequest() {
	t, ctx := f.t, f.t.Context()
	must(t, f.Client.Create(ctx, &v1alpha1.Isolation{ObjectMeta: metav1.ObjectMeta{Namespace: f.namespace, Name: "web"}, Spec: podSpec}))
	objects, _ := f.sync(1, 1)
	objects[0].Spec.State = v1alpha1.IsolationReleased
	must(t, f.Client.Update(ctx, &objects[0]))
	_, records := f.sync(1, 1)
	if records[0].Spec.State != v1alpha1.IsolationReleased {
		t.Error("the release has not reached the cluster")
	}
	records[0].Status = v1alpha1.IsolationStatus{Phase: v1alpha1.IsolationEnded, EndedAt: &metav1.MicroTime{Time: time.Now().Add(-2 * objectRetention)}}
	must(t, record.Save(ctx, f.configMaps, records[0]))
	if objects, _ = f.sync(1, 1); objects[0].Status.Phase != v1alpha1.IsolationEnded {
		t.Errorf("the hub has the status %+v, want the agent's", objects[0].Status)
	}
	f.sync(0, 0) // Both have outlived their retention.
}

func (f fixture) mirrorsDecisions() {
	f.saveDecision("1", func(r *record.Record) { r.Spec.Cluster = "another" })
	f.saveDecision("2", func(r *record.Record) { r.NamespaceUID = "another hub" })
	objects, _ := f.sync(1, 2)
	must(f.t, f.Client.Delete(f.t.Context(), &objects[0]))
	if objects, _ = f.sync(1, 2); objects[0].Spec.Cluster != "a" || objects[0].Status.Phase != v1alpha1.IsolationIsolated {
		f.t.Errorf("the re-created Isolation is %+v, want an active one in the reporting cluster", objects[0])
	}
}

func (f fixture) endsOrphans() {
	lost := f.saveDecision("1", func(*record.Record) {})
	f.saveDecision("2", func(*record.Record) {})
	f.sync(2, 2)
	must(f.t, f.delete(f.t.Context(), lost))
	f.sync(2, 1)
	must(f.t, f.syncCluster(f.t.Context(), "a"))
	if objects := f.refresh(); objects[0].Status.Reason != reasonRecordLost || objects[1].Status.Reason != reasonClusterRemoved {
		f.t.Errorf("got the reasons %q and %q", objects[0].Status.Reason, objects[1].Status.Reason)
	}
}

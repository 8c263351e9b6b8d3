package removal

import (
	"fmt"
	"io"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestARemovedClusterLeavesRoutesAndStandbyApplications(t *testing.T) {
	for cluster, want := range map[string]string{"b": "[a c] [{  1 [a]}] false", "c": "[a b] [{  1 [b a]} {  2 [b]}] true"} {
		g := &v1alpha1.GlobalService{ObjectMeta: named("pay", "api"), Spec: v1alpha1.GlobalServiceSpec{
			Drivers: []string{v1alpha1.TrafficGateway}, Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "a"}, {Cluster: "b"}}, ClientClusters: []string{"c"},
			HTTP: &v1alpha1.HTTPRouting{Rules: []v1alpha1.RoutingRule{{Value: "1", Clusters: []string{"b", "a"}}, {Value: "2", Clusters: []string{"b"}}}}}}
		app := &v1alpha1.Application{ObjectMeta: g.ObjectMeta, Spec: v1alpha1.ApplicationSpec{
			Datasets: []string{"db"}, Standby: &v1alpha1.Standby{Clusters: []v1alpha1.StandbyCluster{{Name: "a"}, {Name: "b"}}}}}
		hub := &Hub{api: serving(g, app, &v1alpha1.Cluster{ObjectMeta: named("", cluster)})}
		steps, err := hub.Cluster(t.Context(), cluster)
		refused(t, err, "")
		refused(t, steps.Run(t.Context(), io.Discard, time.Minute), "")
		refused(t, reload(t, hub.api, g), "")
		refused(t, reload(t, hub.api, app), "")
		if got := fmt.Sprint(g.RoutedClusters(), g.Spec.HTTP.Rules, app.Spec.Standby != nil); got != want {
			t.Errorf("without %s: got %s, want %s", cluster, got, want)
		}
	}
}

func reload(t *testing.T, api client.Client, o client.Object) error {
	return api.Get(t.Context(), client.ObjectKeyFromObject(o), o)
}

func routedServices() (converted, created *corev1.Service) {
	converted, created = &corev1.Service{ObjectMeta: named("pay", "db")}, &corev1.Service{ObjectMeta: named("pay", "db-read")}
	converted.Labels = map[string]string{v1alpha1.LabelGlobalService: "db"}
	converted.Annotations = map[string]string{v1alpha1.AnnotationOriginalSelector: `{"app":"db"}`}
	created.Labels = map[string]string{v1alpha1.LabelGlobalService: "db", v1alpha1.LabelTrafficDriver: v1alpha1.TrafficService}
	converted.Spec.Selector = map[string]string{v1alpha1.LabelProxy: "db"}
	created.Spec.Selector = converted.Spec.Selector
	created.Spec.Ports = []corev1.ServicePort{{Port: 5432}}
	created.Spec.ClusterIP, created.Spec.IPFamilies = corev1.ClusterIPNone, []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
	return converted, created
}

func TestThePrimarysClusterKeepsOrdinaryServices(t *testing.T) {
	converted, created := routedServices()
	backend := &corev1.Service{ObjectMeta: named("pay", "pooler"), Spec: corev1.ServiceSpec{
		Selector: map[string]string{"app": "pooler"}, Ports: []corev1.ServicePort{{NodePort: 30432, TargetPort: intstr.FromInt(6432)}}}}
	g := &v1alpha1.GlobalService{ObjectMeta: named("pay", "db"), Spec: v1alpha1.GlobalServiceSpec{Drivers: []string{v1alpha1.TrafficService},
		Endpoints:       []v1alpha1.ServiceEndpoint{{Cluster: "a", Port: 30432}, {Cluster: "b"}},
		ClusterServices: []v1alpha1.ClusterService{{Name: "db"}, {Name: "db-read"}}}}
	app := &v1alpha1.Application{ObjectMeta: g.ObjectMeta, Spec: v1alpha1.ApplicationSpec{Datasets: []string{"ledger-db"}, Services: []string{"db"}}}
	unreachable := &rest.Config{Host: "https://127.0.0.1", TLSClientConfig: rest.TLSClientConfig{CAFile: t.TempDir() + "/missing"}}
	hub := &Hub{api: serving(g, app), config: unreachable}
	db, steps := &database{hub: hub, dataset: *ledgerDataset(), primary: "a", there: serving(converted, created, backend)}, &Steps{}
	apps, err := db.affectedApplications(t.Context())
	refused(t, err, "")
	refused(t, db.pinRoutes(t.Context(), steps, apps), "")
	for range 2 {
		refused(t, steps.Run(t.Context(), io.Discard, time.Minute), "")
	}
	refused(t, reload(t, hub.api, g), "not found")
	refused(t, reload(t, db.there, converted), "")
	refused(t, reload(t, db.there, created), "")
	got := fmt.Sprint(converted.Spec.Selector, created.Spec.Selector, created.Spec.Ports[0].TargetPort.IntVal, created.Labels, created.Spec.IPFamilies)
	if want := "map[app:db] map[app:pooler] 6432 map[] [IPv4]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestUninstallingTheAgentRestoresSelectors(t *testing.T) {
	converted, created := routedServices()
	slice := &discoveryv1.EndpointSlice{ObjectMeta: created.ObjectMeta}
	proxy := &appsv1.DaemonSet{ObjectMeta: created.ObjectMeta}
	a, steps := &agent{api: serving(converted, created, slice, proxy), namespace: "tripod-system"}, &Steps{}
	refused(t, a.prepare(t.Context(), steps), "")
	refused(t, steps.Run(t.Context(), io.Discard, time.Minute), "")
	refused(t, reload(t, a.api, created), "not found")
	refused(t, reload(t, a.api, slice), "not found")
	if err := reload(t, a.api, proxy); !apierrors.IsNotFound(err) {
		t.Errorf("the proxy was not deleted: %v", err)
	}
	if refused(t, reload(t, a.api, converted), ""); converted.Spec.Selector["app"] != "db" {
		t.Errorf("the Service is %+v", converted)
	}
}

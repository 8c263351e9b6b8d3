package dependencies

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/freeport"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func application(name string) v1alpha1.Application {
	return v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}, Spec: v1alpha1.ApplicationSpec{Placements: []string{name}}}
}

// newCluster has the Applications shop and ledger, and the unmanaged workload cache. Each has a Service and a pod.
func newCluster(center string) *observation {
	known := newOwners(fleet{applications: v1alpha1.ApplicationList{Items: []v1alpha1.Application{application("shop"), application("ledger")}}})
	o := newObservation(&v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: center}, Spec: v1alpha1.ClusterSpec{Center: center}}, known)
	o.optedIn.Insert("pay")
	o.addNode(&corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: []string{"10.1.0.0/24"}}})
	for i, workload := range []string{"shop", "ledger", "cache"} {
		meta := metav1.ObjectMeta{Namespace: "pay", Name: workload, Annotations: map[string]string{v1alpha1.AnnotationPlacement: "pay/" + workload}}
		o.addWorkload(&meta)
		o.addService(&corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{ClusterIPs: []string{fmt.Sprint("10.2.0.", i+1)}}})
		meta.Labels, meta.OwnerReferences = map[string]string{"pod-template-hash": "5d"}, []metav1.OwnerReference{{Name: workload + "-5d", Controller: new(true)}}
		o.addPod(&corev1.Pod{ObjectMeta: meta, Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIPs: []corev1.PodIP{{IP: fmt.Sprint("10.1.0.", i+1)}}}})
	}
	return o
}

func TestHostsResolveAsInAPod(t *testing.T) {
	for want, hosts := range map[callee]string{
		{v1alpha1.CalleeApplication, "pay/ledger"}: "ledger LEDGER:80 ledger.pay ledger-0.ledger ledger-0.ledger.pay.svc.example.org. 10.2.0.2 [::ffff:10.1.0.2]:80",
		{v1alpha1.CalleeUnmanaged, "pay/cache"}:    "cache.pay.svc",
		{v1alpha1.CalleeExternal, "ledger.test"}:   "Ledger.Test.:443",
		{v1alpha1.CalleeExternal, "192.0.2.1"}:     "192.0.2.1",
		{}:                                         "unknown localhost 127.0.0.1 10.1.0.99 gone.pay.svc.cluster.local <b>.test",
	} {
		for host := range strings.FieldsSeq(hosts) {
			if got := newCluster("a").resolve("pay", host); got != want {
				t.Errorf("%s resolves to %v, want %v", host, got, want)
			}
		}
	}
}

func TestTheStatusOutlastsAnOutageAndExpires(t *testing.T) {
	app, now, a, b := application("shop"), time.Now(), newCluster("a"), newCluster("b")
	a.addCall(name{Namespace: "pay", Name: "shop"}, a.resolve("pay", "cache"))
	app.Status.Active, app.Status.Dependencies = []string{"a"}, observations{a, b}.statusOf(&app, now)
	lost := newObservation(&v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: v1alpha1.ClusterSpec{Center: "a"}}, a.owners)
	lost.unread = "it is disconnected"
	status := observations{lost, b}.statusOf(&app, now.Add(retention))
	if len(status.Calls) != 1 || len(status.Calls[0].Centers) != 2 || len(status.Unknown) != 2 {
		t.Errorf("want the call in two centers, and two unknown clusters, got %+v", status)
	}
	if calls := (observations{b}).statusOf(&app, now.Add(retention+day)).Calls; len(calls) > 0 {
		t.Errorf("these calls have not expired: %+v", calls)
	}
}

// In both formats, shop calls ledger and an external host. No other series is a call.
const meshMetrics = `istio_requests_total{reporter="source",source_workload_namespace="pay",source_workload="shop",destination_service="ledger.pay.svc.cluster.local"} 1
istio_requests_total{reporter="source",source_workload_namespace="pay",source_workload="shop",destination_service="cache.pay.svc.cluster.local"} 0
istio_requests_total{reporter="destination",destination_workload_namespace="pay",destination_workload="ledger"} 1
istio_tcp_connections_opened_total{reporter="source",source_workload_namespace="pay",source_workload="shop",destination_service="cards.example.test"} 1
istio_tcp_connections_opened_total{reporter="source",source_workload_namespace="pay",source_workload="shop",destination_service="unknown"} 1
hubble_port_distribution_total{source_namespace="pay",source_workload="shop",destination_namespace="pay",destination_workload="ledger",destination="10.1.0.77"} 1
hubble_port_distribution_total{source_namespace="pay",source_workload="shop",destination="cards.example.test"} 1
`

func TestIstioAndHubbleSeriesInPrometheus(t *testing.T) {
	exporter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, meshMetrics) }))
	defer exporter.Close()
	config, address := filepath.Join(t.TempDir(), "prometheus.yaml"), freeport.Addresses(t, 1)[0]
	err := os.WriteFile(config, fmt.Appendf(nil, "scrape_configs: [{job_name: mesh, scrape_interval: 1s, static_configs: [{targets: [%q]}]}]", exporter.Listener.Addr()), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	kubeapi.Run(t, filepath.Join(filepath.Dir(kubeapi.Program(t)), "prometheus"), "--config.file", config, "--web.listen-address", address, "--storage.tsdb.path=data")
	api := httptest.NewServer(http.StripPrefix("/api/v1/namespaces/monitoring/services/prometheus:9090/proxy",
		httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})))
	defer api.Close()
	for _, format := range []v1alpha1.DependencyFormat{v1alpha1.FormatIstio, v1alpha1.FormatHubble} {
		hubprocess.Eventually(t, time.Minute, "the hub reads the format "+string(format), func(ctx context.Context) error {
			o, shop, ledger := newCluster("a"), application("shop"), application("ledger")
			source := v1alpha1.DependencySource{Format: format, Namespace: "monitoring", Service: "prometheus", Port: 9090}
			if err := o.addTelemetry(ctx, &rest.Config{Host: api.URL, Transport: api.Client().Transport}, source); err != nil {
				return err
			}
			calls, other := observations{o}.statusOf(&shop, time.Now()).Calls, observations{o}.statusOf(&ledger, time.Now())
			if len(calls) != 2 || calls[0].Name != "pay/ledger" || calls[1].Name != "cards.example.test" || len(other.Calls)+len(other.Unknown) > 0 {
				return fmt.Errorf("shop has %+v, and ledger has %+v", calls, other)
			}
			return nil
		})
	}
}

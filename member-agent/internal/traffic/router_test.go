package traffic

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/hubprocess"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// storedRoute is the stored format. The primary is far from the client's cluster, and a replica is near.
// The replica needs two EndpointSlices, and one of them must go although the Service "taken" keeps the route failing.
const storedRoute = `{"version":{"incarnation":1,"revision":50},"namespaceUID":"u","service":{
"metadata":{"namespace":"pay","name":"db"},
"spec":{"drivers":["Service"],"clientClusters":["client"],"endpoints":[{"cluster":"far"},{"cluster":"near"}],
  "clusterServices":[{"name":"db","port":5432},{"name":"db-read","port":5432,"role":"Read"},
    {"name":"headless","port":5432,"hostname":"db-0"},{"name":"taken","port":5432}]},
"status":{"active":["far"],"epoch":3,
  "sites":[{"cluster":"client","region":"a"},{"cluster":"near","region":"a","readable":true},{"cluster":"far","region":"b","readable":true}],
  "clusters":[{"cluster":"far","addresses":["192.0.2.1:30001"]},{"cluster":"near","addresses":["192.0.2.2:30002","192.0.2.2:30003"]}]}}}`

func TestAnAgentWithoutAHubMaintainsItsStoredRoutes(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	config, ctx := kubeapi.Start(t), t.Context()
	api, err := client.New(config, client.Options{})
	must(err)
	must(api.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay", Labels: map[string]string{v1alpha1.LabelHubNamespace: "u"}}}))
	must(api.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "corrupt", Labels: maps.Clone(storeLabels)}}))
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "taken"}, Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone}}
	must(api.Create(ctx, service))
	stored, err := decodeStored(&corev1.ConfigMap{Data: map[string]string{routeKey: storedRoute}})
	must(err)
	must((&store{client: api, namespace: "pay"}).save(ctx, stored))
	older := *stored
	older.Version.Revision--
	if err := (&store{client: api, namespace: "pay"}).save(ctx, &older); !errors.Is(err, errSuperseded) {
		t.Fatalf("another replica stored an older route: %v", err)
	}

	var leased atomic.Bool
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	router := New(Config{Cluster: "client", Namespace: "pay", RESTConfig: config, HubCurrent: leased.Load, Log: slog.Default()})
	running.Go(func() { router.Run(ctx) })
	router.SetActive(true)
	leadsTo := func(service, want string) {
		t.Helper()
		hubprocess.Eventually(t, time.Minute, service+" leads to "+want, func(ctx context.Context) error {
			var list discoveryv1.EndpointSliceList
			err := api.List(ctx, &list, client.MatchingLabels{discoveryv1.LabelServiceName: service})
			got := ""
			for _, slice := range list.Items {
				for _, e := range slice.Endpoints {
					got += fmt.Sprint(e.Addresses[0], ":", *slice.Ports[0].Port)
				}
			}
			if got != want {
				return errors.Join(err, fmt.Errorf("got %q", got))
			}
			return nil
		})
	}
	leadsTo("db", "192.0.2.1:30001")
	leadsTo("db-read", "192.0.2.1:30001")
	leased.Store(true)
	leadsTo("db-read", "192.0.2.2:30002"+"192.0.2.2:30003")
	leased.Store(false)
	leadsTo("db-read", "192.0.2.1:30001")
	must(api.Get(ctx, client.ObjectKey{Namespace: "pay", Name: "headless"}, service))
	if policy := *service.Spec.IPFamilyPolicy; policy != corev1.IPFamilyPolicySingleStack {
		t.Errorf("the headless Service has the IP family policy %s", policy)
	}

	router.SetActive(false)
	router.SetActive(true)
	must(api.DeleteAllOf(ctx, &discoveryv1.EndpointSlice{}, client.InNamespace("pay")))
	leadsTo("db", "192.0.2.1:30001")
}

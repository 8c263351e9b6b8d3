package mcs

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	cachetesting "k8s.io/client-go/tools/cache/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/mcs-api/config/crd"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clustercache"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/traffic/mcs/plan"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, want string, get func() string) {
	t.Helper()
	var got string
	if wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		got = get()
		return got == want, nil
	}) != nil {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// testCluster is a real API server. The controller reaches it through a proxy with the agent's permissions.
type testCluster struct {
	client.Client
	tunnel                *httptest.Server
	hangReads, hangWrites atomic.Bool
	writes                atomic.Int64
}

func startCluster(t *testing.T, nodeIP string) *testCluster {
	config, c, scheme := kubeapi.Start(t), &testCluster{}, runtime.NewScheme()
	crds := []*apiextensionsv1.CustomResourceDefinition{{}, {}}
	must(t, yaml.Unmarshal(crd.ServiceExportCRD, crds[0]))
	must(t, yaml.Unmarshal(crd.ServiceImportCRD, crds[1]))
	_, err := envtest.InstallCRDs(config, envtest.CRDInstallOptions{CRDs: crds, MaxTime: time.Minute})
	must(t, err)
	must(t, clientscheme.AddToScheme(scheme))
	must(t, mcsv1.Install(scheme))
	c.Client, err = client.New(config, client.Options{Scheme: scheme})
	must(t, err)
	role, binding, err := agent.Role("traffic")
	must(t, err)
	role.Rules = append(role.Rules, rbacv1.PolicyRule{APIGroups: []string{"*"}, Resources: []string{"*"}, Verbs: []string{"list", "watch"}})
	c.create(t, role, binding, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Status: corev1.NodeStatus{
		Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: nodeIP}},
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
	}})

	config.Impersonate.UserName = "system:serviceaccount:tripod-system:tripod-agent"
	target, err := url.Parse(config.Host)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(config)
	must(t, err)
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method != http.MethodGet && r.StatusCode < http.StatusMultipleChoices {
			c.writes.Add(1)
		}
		return nil
	}
	c.tunnel = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hang := &c.hangReads
		if r.Method != http.MethodGet {
			hang = &c.hangWrites
		}
		if wait.PollUntilContextCancel(r.Context(), 10*time.Millisecond, true, func(context.Context) (bool, error) { return !hang.Load(), nil }) == nil {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(c.tunnel.Close)
	return c
}

func (c *testCluster) create(t *testing.T, objects ...client.Object) {
	t.Helper()
	for _, object := range objects {
		must(t, c.Create(t.Context(), object))
	}
}

func (c *testCluster) patch(t *testing.T, object client.Object, patch string) {
	t.Helper()
	must(t, c.Patch(t.Context(), object, client.RawPatch(client.Merge.Type(), []byte(patch))))
}

func web(namespace string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: "web"}
}

// export creates and exports the Service web. Its pod has the same IP in every cluster.
func (c *testCluster) export(t *testing.T, namespace string) {
	t.Helper()
	pods := &discoveryv1.EndpointSlice{
		ObjectMeta: web(namespace), AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(80))}},
		Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.244.0.7"}, NodeName: new("node")}},
	}
	pods.Labels = map[string]string{discoveryv1.LabelServiceName: "web"}
	c.create(t, pods, &corev1.Service{ObjectMeta: web(namespace), Spec: corev1.ServiceSpec{
		Selector: map[string]string{"app": "web"}, Ports: []corev1.ServicePort{{Name: "http", Port: 80}},
	}}, &mcsv1.ServiceExport{ObjectMeta: web(namespace)})
}

// awaitImport waits for the reason of the ServiceImport's condition, followed by its remote endpoints.
func (c *testCluster) awaitImport(t *testing.T, namespace, want string) *mcsv1.ServiceImport {
	t.Helper()
	var serviceImport *mcsv1.ServiceImport
	eventually(t, want, func() string {
		serviceImport = &mcsv1.ServiceImport{}
		must(t, client.IgnoreNotFound(c.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "web"}, serviceImport)))
		var list discoveryv1.EndpointSliceList
		must(t, c.List(t.Context(), &list, client.InNamespace(namespace), client.MatchingLabels{discoveryv1.LabelServiceName: plan.ImportServiceName("web")}))
		got := reason(serviceImport.Status.Conditions, "Ready")
		for _, slice := range list.Items {
			got += fmt.Sprintf(" %s ready=%t", slice.Endpoints[0].Addresses[0], *slice.Endpoints[0].Conditions.Ready)
		}
		return got
	})
	return serviceImport
}

func (c *testCluster) awaitExport(t *testing.T, namespace, condition, wantReason string) {
	t.Helper()
	eventually(t, wantReason, func() string {
		var export mcsv1.ServiceExport
		must(t, c.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "web"}, &export))
		return reason(export.Status.Conditions, condition)
	})
}

func (c *testCluster) awaitNoDerivedObjects(t *testing.T, namespace string) {
	t.Helper()
	for _, list := range []client.ObjectList{&corev1.ServiceList{}, &discoveryv1.EndpointSliceList{}, &mcsv1.ServiceImportList{}} {
		eventually(t, "0", func() string {
			must(t, c.List(t.Context(), list, client.InNamespace(namespace), client.HasLabels{v1alpha1.LabelTrafficDriver}))
			return fmt.Sprint(meta.LenList(list))
		})
	}
}

func reason(conditions []metav1.Condition, conditionType string) string {
	if c := meta.FindStatusCondition(conditions, conditionType); c != nil {
		return c.Reason
	}
	return ""
}

// testHub runs the controller. Besides east and west, it has a cluster without the CRDs, which must never be contacted.
type testHub struct {
	component.Catalog
	east, west *testCluster
	clusters   *cachetesting.FakeControllerSource
	// changeLeader starts a new term.
	changeLeader func()
}

func (*testHub) WaitSynced(context.Context) error   { return nil }
func (*testHub) Namespace(string) *corev1.Namespace { return nil }

func startHub(t *testing.T) *testHub {
	h := &testHub{east: startCluster(t, "192.0.2.1"), west: startCluster(t, "192.0.2.2"), clusters: cachetesting.NewFakeControllerSource()}
	h.setCluster("east")
	h.setCluster("west")
	h.clusters.Add(&v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "without-crds", Labels: map[string]string{labelParticipation: "enabled"}}})
	run, err := Component.NewController(component.Member{
		VerifyLeader: context.Cause,
		Catalog:      h, Metrics: prometheus.NewRegistry(), Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Feed: func(client.Object) (cache.ListerWatcher, error) { return h.clusters, nil },
		Clusters: clustercache.New(func(_ context.Context, name string) (net.Conn, error) {
			if c := map[string]*testCluster{"east": h.east, "west": h.west}[name]; c != nil {
				return net.Dial("tcp", c.tunnel.Listener.Addr().String())
			}
			t.Errorf("the hub connected to cluster %s", name)
			return nil, net.ErrClosed
		}),
	})
	must(t, err)
	stop := func() {}
	h.changeLeader = func() {
		stop()
		stop = start(t.Context(), func(ctx context.Context) { run(ctx) })
	}
	h.changeLeader()
	t.Cleanup(func() { stop(); h.clusters.Shutdown() })
	return h
}

func (h *testHub) setCluster(name string, falseConditions ...string) {
	cluster := &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{labelParticipation: "enabled"}}}
	cluster.Status.Kubernetes = &v1alpha1.KubernetesStatus{CustomKinds: []string{"ServiceExport.multicluster.x-k8s.io", "ServiceImport.multicluster.x-k8s.io"}}
	for _, condition := range falseConditions {
		cluster.Status.Conditions = append(cluster.Status.Conditions, metav1.Condition{Type: condition, Status: metav1.ConditionFalse})
	}
	h.clusters.Modify(cluster)
}

// namespace creates an opted-in namespace in both clusters.
func (h *testHub) namespace(t *testing.T) string {
	namespace := metav1.ObjectMeta{GenerateName: "test-", Labels: map[string]string{v1alpha1.LabelHubNamespace: "true"}}
	first := &corev1.Namespace{ObjectMeta: namespace}
	h.east.create(t, first)
	namespace.Name = first.Name
	h.west.create(t, &corev1.Namespace{ObjectMeta: namespace})
	return first.Name
}

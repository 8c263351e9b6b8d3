package inspection

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clustercache"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type namespaces struct{ component.Catalog }

func (namespaces) Namespace(name string) *corev1.Namespace {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
}

// startTunnel forwards requests to an API server with the agent's permissions.
func startTunnel(t *testing.T, config *rest.Config, mux *http.ServeMux) *clustercache.Cache {
	admin := kubernetes.NewForConfigOrDie(config).RbacV1()
	role, binding, err := agent.Role("placement")
	must(t, err)
	role.Rules = append(role.Rules, rbacv1.PolicyRule{APIGroups: []string{"*"}, Resources: []string{"*"}, Verbs: []string{"get", "list"}})
	_, err = admin.ClusterRoles().Create(t.Context(), role, metav1.CreateOptions{})
	must(t, err)
	_, err = admin.ClusterRoleBindings().Create(t.Context(), binding, metav1.CreateOptions{})
	must(t, err)
	config = rest.CopyConfig(config)
	config.Impersonate.UserName = "system:serviceaccount:tripod-system:tripod-agent"
	must(t, wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		_, err := kubernetes.NewForConfigOrDie(config).CoreV1().Services("default").Get(ctx, "kubernetes", metav1.GetOptions{})
		return err == nil, nil
	}))
	target, _ := url.Parse(config.Host)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(config)
	must(t, err)
	mux.Handle("/", proxy)
	tunnel := httptest.NewServer(mux)
	t.Cleanup(tunnel.Close)
	return clustercache.New(func(context.Context, string) (net.Conn, error) {
		return net.Dial("tcp", tunnel.Listener.Addr().String())
	})
}

// One real API server is both the hub and the cluster. It has no kubelet, so the prober runs in this process.
func TestProbersAreDeployedQueriedAndPruned(t *testing.T) {
	ctx, config, mux := t.Context(), kubeapi.Start(t), http.NewServeMux()
	kubeapi.InstallKinds(t, config)
	api, err := client.New(config, client.Options{Scheme: kinds.Scheme()})
	must(t, err)
	create := func(object client.Object, manifest string) {
		t.Helper()
		must(t, yaml.Unmarshal([]byte(manifest), object))
		must(t, client.IgnoreAlreadyExists(api.Create(ctx, object)))
	}
	partner := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer partner.Close()
	app, policy, namespace := &v1alpha1.Application{}, &v1alpha1.InspectionPolicy{}, &corev1.Namespace{}
	create(namespace, `metadata: {name: pay}`)
	create(&corev1.Namespace{}, `metadata: {name: tripod-system}`)
	create(&corev1.ServiceAccount{}, `metadata: {namespace: pay, name: default}`)
	create(&appsv1.Deployment{}, `{metadata: {namespace: tripod-system, name: tripod-agent},
  spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: agent, image: agent}]}}}}`)
	create(policy, `{metadata: {name: default}, spec: {thresholds: {latencyMillis: 60000}}}`)
	create(app, `{metadata: {namespace: pay, name: web}, spec: {datasets: [db],
  inspection: {podLabels: {egress: cards}, dependencies: [{name: cards, url: "`+partner.URL+`"}]}}}`)

	c := &controller{keys: keyStore{hub: api}, queue: workloop.New[cache.ObjectName]("test", workloop.DefaultBackoff), Member: component.Member{
		Client: api, Catalog: namespaces{}, Clusters: startTunnel(t, config, mux), Log: slog.Default(), VerifyLeader: context.Context.Err,
		WriteStatus: func(ctx context.Context, o client.Object) error { return api.Status().Update(ctx, o) },
	}}
	defer c.queue.ShutDown()
	c.watchTargets = func() bool { return true }
	for _, store := range []*cache.Indexer{&c.policies, &c.applications, &c.datasets, &c.services, &c.placements, &c.clusters} {
		*store = cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	}
	c.policies.Add(policy)
	c.applications.Add(app)
	c.clusters.Add(&v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Status: v1alpha1.ClusterStatus{Kubernetes: &v1alpha1.KubernetesStatus{}}})
	c.datasets.Add(&v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db"},
		Spec: v1alpha1.DatasetSpec{Members: []v1alpha1.DatasetMember{{Cluster: "a"}}}})
	expect := func(object client.Object, row, want string) {
		t.Helper()
		status, _ := statusField(object)
		if wait.PollUntilContextTimeout(ctx, time.Second, time.Minute, true, func(context.Context) (bool, error) {
			must(t, c.reconcile(ctx, cache.MetaObjectToName(object)))
			*status = nil
			must(t, api.Get(ctx, client.ObjectKeyFromObject(object), object))
			return slices.ContainsFunc(matrix.Current(*status, time.Now()), func(r matrix.Result) bool { return matrix.Row(r) == row && r.Reason == want }), nil
		}) != nil {
			t.Fatalf("got %+v, want %s with the reason %q", *status, row, want)
		}
	}
	expect(policy, "Prober", reasonProberPending)
	expect(app, "Prober", reasonProberUnavailable) // The namespace is not opted in.
	namespace.Labels[v1alpha1.LabelHubNamespace] = "true"
	must(t, api.Update(ctx, namespace))
	expect(app, "Prober", reasonProberPending)

	c.prune(ctx)
	var deployment appsv1.Deployment
	must(t, api.Get(ctx, client.ObjectKey{Namespace: "pay", Name: proberName(app)}, &deployment))
	startProber := func(namespace string, template corev1.PodTemplateSpec) {
		pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
		create(pod, `metadata: {namespace: `+namespace+`, name: prober}`)
		pod.Status.Phase, pod.Status.Conditions = corev1.PodRunning, []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		must(t, api.Status().Update(ctx, pod))
		mux.Handle("GET /api/v1/namespaces/"+namespace+"/pods/prober:7081/proxy"+prober.Path, &prober.Server{
			HubKey: c.keys.cached.Load().Public().(ed25519.PublicKey), PodUID: pod.UID, Timeout: time.Minute,
			Resolver: &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("DNS is down") }},
		})
	}
	startProber("pay", deployment.Spec.Template)
	expect(app, "DNS", "DNSLookupFailed")
	expect(app, "Dependency cards", "DestinationDenied")
	policy.Spec.Allow = []v1alpha1.InspectionRule{{Networks: []string{"127.0.0.1/32"}}}
	must(t, api.Update(ctx, policy))
	expect(app, "Dependency cards", "")

	// A node's prober inspects a namespace that Velero restores, within the application's rules.
	get[v1alpha1.Dataset](c.datasets, "pay", "db").Spec.Driver = "velero"
	if c.needsProber("a", &deployment) {
		t.Error("a prober would stay in a namespace that must have no pods")
	}
	expect(app, "Prober", reasonProberPending)
	var nodeProbers appsv1.DaemonSet
	must(t, api.Get(ctx, client.ObjectKey{Namespace: "tripod-system", Name: nodeProberName}, &nodeProbers))
	create(&corev1.ServiceAccount{}, `metadata: {namespace: tripod-system, name: default}`)
	startProber("tripod-system", nodeProbers.Spec.Template)
	expect(app, "Dependency cards", "")
	policy.Spec.Allow = nil
	expect(app, "Dependency cards", "DestinationDenied")

	c.policies.Delete(policy)
	expect(app, "Prober", reasonDisabled)
	var deployments appsv1.DeploymentList
	var daemons appsv1.DaemonSetList
	if wait.PollUntilContextTimeout(ctx, time.Second, time.Minute, true, func(context.Context) (bool, error) {
		c.prune(ctx) // It reads the API server's watch cache, which can lag.
		must(t, errors.Join(api.List(ctx, &deployments), api.List(ctx, &daemons)))
		return len(deployments.Items) == 1 && len(daemons.Items) == 0, nil
	}) != nil {
		t.Errorf("%d Deployments and %d DaemonSets remain, want only the agent", len(deployments.Items), len(daemons.Items))
	}
}

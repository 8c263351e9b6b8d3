package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clustercache"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/cronjobs/gate"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// rig has the real API servers of the clusters a and b. The first is also the hub's. The controller has the
// permissions of the agent's feature standby. The test creates Jobs as Kubernetes' CronJob controller would.
type rig struct {
	*testing.T
	clients     map[string]client.Client
	proxies     map[string]string
	metrics     *prometheus.Registry
	incarnation *atomic.Uint64
	// lost has the clusters without a lease, and the namespaces that the hub no longer has.
	lost      *sync.Map
	namespace string
}

func (r rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func newRig(t *testing.T) rig {
	r := rig{T: t, clients: map[string]client.Client{}, proxies: map[string]string{}, metrics: prometheus.NewRegistry(),
		incarnation: &atomic.Uint64{}, lost: &sync.Map{}}
	hub := kubeapi.Start(t)
	kubeapi.InstallKinds(t, hub)
	r.addCluster("a", hub)
	r.addCluster("b", kubeapi.Start(t))
	run, err := newController(component.Member{
		Client: r.clients["a"], Catalog: r, Metrics: r.metrics, Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Incarnation: r.incarnation.Load,
		WriteStatus: func(ctx context.Context, o client.Object) error { return r.clients["a"].Status().Update(ctx, o) },
		Clusters: clustercache.New(func(ctx context.Context, cluster string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", r.proxies[cluster])
		}),
		Feed: func(example client.Object) (cache.ListerWatcher, error) {
			config, resource := rest.CopyConfig(hub), "applications"
			config.GroupVersion, config.APIPath = &v1alpha1.GroupVersion, "/apis"
			config.NegotiatedSerializer = serializer.NewCodecFactory(kinds.Scheme()).WithoutConversion()
			if _, isHistory := example.(*v1alpha1.CronJobHistory); isHistory {
				resource = "cronjobhistories"
			}
			c, err := rest.RESTClientFor(config)
			return cache.NewListWatchFromClient(c, resource, "", fields.Everything()), err
		},
	})
	r.must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = run(t.Context()) })
	t.Cleanup(running.Wait)
	return r
}

func (r rig) addCluster(name string, config *rest.Config) {
	c, noClient := kinds.NewClient(config)
	role, _, noRole := agent.Role("standby")
	asAgent := rest.CopyConfig(config)
	asAgent.Impersonate.UserName = "agent"
	transport, noTransport := rest.TransportFor(asAgent)
	target, noURL := url.Parse(config.Host)
	r.must(errors.Join(noClient, noRole, noTransport, noURL))
	role.Rules = append(role.Rules, rbacv1.PolicyRule{APIGroups: []string{"*"}, Resources: []string{"*"}, Verbs: []string{"get", "list", "watch"}})
	r.must(c.Create(r.Context(), role))
	r.must(c.Create(r.Context(), &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "agent"},
		RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: role.Name}, Subjects: []rbacv1.Subject{{Kind: "User", Name: "agent"}}}))
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: transport, FlushInterval: -1, Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(target) }})
	r.Cleanup(proxy.Close)
	r.clients[name], r.proxies[name] = c, proxy.Listener.Addr().String()
}

func (r rig) WaitSynced(context.Context) error { return nil }

func (r rig) Clusters() []*v1alpha1.Cluster {
	return []*v1alpha1.Cluster{r.Cluster("a"), r.Cluster("b")}
}

func (r rig) Cluster(name string) *v1alpha1.Cluster {
	c := &v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: name}}
	c.Status.Vantages = []v1alpha1.Vantage{{LastHeard: metav1.NowMicro()}}
	if _, lost := r.lost.Load(name); lost {
		c.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionLeased, Status: metav1.ConditionFalse}}
	}
	return c
}

func (r rig) Namespace(name string) *corev1.Namespace {
	if _, lost := r.lost.Load(name); lost {
		return nil
	}
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
}

func (r rig) object(manifest string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	r.must(yaml.Unmarshal([]byte(manifest), o))
	o.SetNamespace(r.namespace)
	return o
}

// in returns a rig for a new namespace, which has the gated CronJob settle in both clusters. Its schedule is rarely due.
func (r rig) in(t *testing.T, namespace, application string) rig {
	r.T, r.namespace = t, namespace
	for _, cluster := range []string{"a", "b"} {
		r.must(r.clients[cluster].Create(t.Context(), &corev1.Namespace{
			ObjectMeta: metav1.ObjectMeta{Name: namespace, Labels: map[string]string{v1alpha1.LabelHubNamespace: "true"}}}))
		if cluster == "a" && application != "" {
			r.createApplication(application)
		}
		cronJob := r.object(`{apiVersion: batch/v1, kind: CronJob, metadata: {name: settle}, spec: {schedule: "0 0 29 2 *", concurrencyPolicy: Forbid,
			jobTemplate: {spec: {template: {metadata: {labels: {app: books}}, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}}}}}}`)
		gate.Close(cronJob, application)
		r.must(r.clients[cluster].Create(t.Context(), cronJob))
	}
	r.has("a", &v1alpha1.CronJobHistory{}, key{namespace, "settle", application}.historyName(), "clusters: - a - b")
	return r
}

// createApplication creates one that is active in b.
func (r rig) createApplication(name string) {
	const standby = "{cronJobs: AtMostOnce, selector: {}, clusters: [{name: a}, {name: b}]}"
	for manifest, status := range map[string]string{
		"kind: Dataset, spec: {driver: place, members: [{cluster: a}, {cluster: b}]}":   `{"phase":"Steady","primary":"b"}`,
		"kind: Application, spec: {datasets: [" + name + "], standby: " + standby + "}": `{"standby":{"active":"b"}}`,
	} {
		o := r.object("{apiVersion: tripod.dev/v1alpha1, metadata: {name: " + name + "}, " + manifest + "}")
		r.must(r.clients["a"].Create(r.Context(), o))
		r.must(r.clients["a"].Status().Patch(r.Context(), o, client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))))
	}
}

// createJob creates a manual Job if scheduled is zero.
func (r rig) createJob(cluster, name string, scheduled time.Time) {
	var cronJob batchv1.CronJob
	r.must(r.clients[cluster].Get(r.Context(), client.ObjectKey{Namespace: r.namespace, Name: "settle"}, &cronJob))
	job := &batchv1.Job{ObjectMeta: cronJob.Spec.JobTemplate.ObjectMeta, Spec: cronJob.Spec.JobTemplate.Spec}
	job.Namespace, job.Name = r.namespace, name
	job.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(&cronJob, batchv1.SchemeGroupVersion.WithKind("CronJob"))}
	if scheduled.IsZero() {
		job.OwnerReferences[0].Controller = nil
	} else {
		metav1.SetMetaDataAnnotation(&job.ObjectMeta, batchv1.CronJobScheduledTimestampAnnotation, scheduled.Format(time.RFC3339))
	}
	r.must(r.clients[cluster].Create(r.Context(), job))
}

const gone = "is gone"

// has waits until an object's YAML, with single spaces between its words, has some texts. One that begins with ! must be absent.
func (r rig) has(cluster string, example client.Object, name string, texts ...string) {
	r.Helper()
	var all string
	if wait.PollUntilContextTimeout(r.Context(), 50*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		o := example.DeepCopyObject().(client.Object)
		err := r.clients[cluster].Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: name}, o)
		o.SetManagedFields(nil)
		text, _ := yaml.Marshal(o)
		if all = strings.Join(strings.Fields(string(text)), " "); apierrors.IsNotFound(err) {
			all = gone
		}
		return !slices.ContainsFunc(texts, func(text string) bool {
			text, absent := strings.CutPrefix(text, "!")
			return strings.Contains(all, text) == absent
		}), nil
	}) != nil {
		r.Fatalf("%T %s in %s must have %q: %s", example, name, cluster, texts, all)
	}
}

func soon() time.Time { return time.Now().Add(time.Second) }

func TestControllerWithRealAPIServers(t *testing.T) {
	exhaustive.Only(t)
	r := newRig(t)
	t.Run("placed", func(t *testing.T) { r.in(t, "placed", "").losesAClusterAndIsRestored() })
	t.Run("standby", func(t *testing.T) { r.in(t, "standby", "books").startsInTheActiveCluster() })
	t.Run("deleted namespace", func(t *testing.T) {
		r := r.in(t, "deleted", "books")
		r.lost.Store(r.namespace, true)
		r.createJob("b", "waiting", soon())
		r.has("b", &batchv1.Job{}, "waiting", gone)
		r.has("b", &batchv1.CronJob{}, "settle", "!start-gate", "!suspend: true")
	})
}

func (r rig) losesAClusterAndIsRestored() {
	history, job := &v1alpha1.CronJobHistory{}, &batchv1.Job{}
	first := soon()
	r.createJob("b", "first", first)
	r.has("b", job, "first", "suspend: false", "tripod.dev/start-gate: open", "generation: 2 labels: app: books")
	r.createJob("a", "first", first)
	r.has("a", job, "first", gone)

	r.lost.Store("b", true)
	r.createJob("a", "second", first.Add(time.Second))
	r.has("a", history, "settle", "state: Unknown", "reason: PreviousJobUnknown")
	r.createJob("a", "manual", time.Time{})
	r.has("a", job, "manual", "suspend: false")
	r.has("a", job, "second", "suspend: true")
	if n, err := testutil.GatherAndCount(r.metrics, "tripod_cronjob_waiting"); n != 1 {
		r.Errorf("%d CronJobs are waiting according to the metrics, want 1: %v", n, err)
	}
	r.must(r.clients["a"].Patch(r.Context(), r.object("{apiVersion: batch/v1, kind: CronJob, metadata: {name: settle}}"),
		client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"annotations":{%q:"first"}}}`, v1alpha1.AnnotationReleaseJobs))))
	r.has("a", job, "second", "suspend: false")
	r.lost.Delete("b")
	r.has("b", job, "first", "foregroundDeletion")
	var events corev1.EventList
	if r.must(r.clients["a"].List(r.Context(), &events, client.InNamespace(r.namespace))); len(events.Items) != 2 {
		r.Errorf("the Events are %v, want JobUnknown and JobAbandoned", events.Items)
	}

	third := first.Add(2 * time.Second)
	r.createJob("a", "third", third)
	r.must(wait.PollUntilContextCancel(r.Context(), 50*time.Millisecond, true, func(context.Context) (bool, error) { return time.Now().After(third), nil }))
	r.incarnation.Add(1)
	r.has("a", job, "third", gone)
}

func (r rig) startsInTheActiveCluster() {
	scheduled := soon()
	r.createJob("a", "first", scheduled)
	r.createJob("b", "first", scheduled)
	r.has("b", &batchv1.Job{}, "first", "suspend: false")
	r.has("a", &batchv1.Job{}, "first", gone)
	r.must(r.clients["a"].Delete(r.Context(), r.object("{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: books}}")))
	for cluster := range r.clients {
		r.has(cluster, &batchv1.CronJob{}, "settle", "!start-gate", "!suspend: true")
	}
	r.has("a", &v1alpha1.CronJobHistory{}, "settle.books", gone)
}

func TestHistoryNamesDoNotCollide(t *testing.T) {
	names := map[string]key{}
	for _, k := range []key{{"n", "a", "b"}, {"n", "a.b", ""}, {"n", "a.b", "c"}, {"n", "a", "b.c"}, {"n", "a", ""}, {"n", "a", strings.Repeat("b", 253)}} {
		if other, taken := names[k.historyName()]; taken || len(k.historyName()) > 253 {
			t.Errorf("%#v has the name %s, which is too long or also that of %#v", k, k.historyName(), other)
		}
		names[k.historyName()] = k
	}
}

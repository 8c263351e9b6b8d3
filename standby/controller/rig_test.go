package controller_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/standby/controller"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// rig is two real API servers, of the clusters a and b. The first one is the hub's, too. The
// controller has the rights of an agent with the feature standby alone.
type rig struct {
	configs map[string]*rest.Config
	clients map[string]client.Client
	kinds   *runtime.Scheme
}

func newRig(t *testing.T) *rig {
	r := &rig{kinds: runtime.NewScheme(), clients: map[string]client.Client{},
		configs: map[string]*rest.Config{"a": kubeapi.Start(t), "b": kubeapi.Start(t, "--service-cluster-ip-range", "10.97.0.0/16")}}
	must(t, scheme.AddToScheme(r.kinds))
	must(t, v1alpha1.AddToScheme(r.kinds))
	kubeapi.InstallKinds(t, r.configs["a"])
	for name, config := range r.configs {
		c, err := client.New(config, client.Options{Scheme: r.kinds})
		must(t, err)
		r.clients[name] = c
		role, _, err := agent.Role("standby")
		must(t, err)
		must(t, c.Create(t.Context(), role))
		everywhere := team{r, t, ""}
		everywhere.apply(name, "rbac.authorization.k8s.io/v1 ClusterRole sees", "rules: [{apiGroups: ['*'], resources: ['*'], verbs: [get, list, watch]}]")
		for _, role := range []string{"sees", role.Name} {
			everywhere.apply(name, "rbac.authorization.k8s.io/v1 ClusterRoleBinding "+role,
				"roleRef: {kind: ClusterRole, name: "+role+"}, subjects: [{kind: User, name: agent}]")
		}
	}
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *rig) WaitSynced(context.Context) error { return nil }

func (r *rig) Cluster(string) *v1alpha1.Cluster { return &v1alpha1.Cluster{} }

func (r *rig) Namespace(name string) *corev1.Namespace {
	namespace := &corev1.Namespace{}
	namespace.Name, namespace.UID = name, "of-the-hub"
	return namespace
}

func (r *rig) feed(example client.Object) (cache.ListerWatcher, error) {
	config := rest.CopyConfig(r.configs["a"])
	config.GroupVersion, config.APIPath, config.NegotiatedSerializer = &v1alpha1.GroupVersion, "/apis", serializer.NewCodecFactory(r.kinds).WithoutConversion()
	c, err := rest.RESTClientFor(config)
	_, kind, _ := strings.Cut(fmt.Sprintf("%T", example), ".")
	return cache.NewListWatchFromClient(c, strings.ToLower(kind)+"s", "", fields.Everything()), err
}

// lead runs a leader until stop is called, or the test ends.
func (r *rig) lead(t *testing.T) (stop func()) {
	c, err := controller.New(controller.Config{
		Hub: r.clients["a"], Catalog: r, Feed: r.feed, Registerer: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler),
		WriteStatus: func(ctx context.Context, o client.Object) error { return r.clients["a"].Status().Update(ctx, o) },
		Admit:       func(map[string]string, *unstructured.Unstructured) error { return nil },
		Reach: func(cluster string) (*rest.Config, *http.Client, error) {
			config := rest.CopyConfig(r.configs[cluster])
			config.Impersonate.UserName = "agent"
			c, err := rest.HTTPClientFor(config)
			return config, c, err
		},
	})
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// team works in one namespace. Objects are named "APIVERSION KIND NAME".
type team struct {
	*rig
	t         *testing.T
	namespace string
}

const application = "tripod.dev/v1alpha1 Application shop"

// newTeam has an application without datasets that is active in a.
func (r *rig) newTeam(t *testing.T, namespace, more string) team {
	m := team{r, t, namespace}
	team{r, t, ""}.apply("a", "v1 Namespace "+namespace, "metadata: {labels: {tripod.dev/hub-namespace: 'true'}}")
	m.apply("a", application, "spec: {standby: {selector: {matchLabels: {app: shop}}, clusters: [{name: a}, {name: b}], "+more+"}}")
	m.move("a")
	return m
}

// move does what the engine does.
func (m team) move(to string) {
	m.t.Helper()
	m.setPrimary(to)
	m.has("a", application, "active: "+to)
}

func (m team) setPrimary(to string) {
	m.t.Helper()
	var datasets v1alpha1.DatasetList
	m.until("the application has a place", func() (bool, any) {
		err := m.clients["a"].List(m.t.Context(), &datasets, client.InNamespace(m.namespace))
		return len(datasets.Items) == 1, err
	})
	must(m.t, m.clients["a"].Status().Patch(m.t.Context(), &datasets.Items[0],
		client.RawPatch(types.MergePatchType, []byte(`{"status":{"phase":"Steady","primary":"`+to+`"}}`))))
}

func (m team) object(name, body string) *unstructured.Unstructured {
	m.t.Helper()
	parts, o := strings.Fields(name), &unstructured.Unstructured{}
	text, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, %s}", parts[0], parts[1], body))
	must(m.t, err)
	must(m.t, o.UnmarshalJSON(text))
	o.SetNamespace(m.namespace)
	o.SetName(parts[2])
	return o
}

// apply is server-side, without force, as Helm's. Without labels of its own the object has the application's.
func (m team) apply(cluster, name, body string) {
	m.t.Helper()
	o := m.object(name, body)
	if o.GetLabels() == nil {
		o.SetLabels(map[string]string{"app": "shop"})
	}
	must(m.t, m.clients[cluster].Apply(m.t.Context(), client.ApplyConfigurationFromUnstructured(o), client.FieldOwner("helm")))
}

func (m team) delete(cluster, name string) {
	m.t.Helper()
	must(m.t, m.clients[cluster].Delete(m.t.Context(), m.object(name, "")))
}

const gone = "is gone"

// read is an object as YAML with single spaces between its words.
func (m team) read(cluster, name string) string {
	o := m.object(name, "")
	if err := m.clients[cluster].Get(m.t.Context(), client.ObjectKeyFromObject(o), o); apierrors.IsNotFound(err) {
		return gone
	}
	text, _ := yaml.Marshal(o.Object)
	return strings.Join(strings.Fields(string(text)), " ") + " "
}

// has waits until an object has some texts; one that begins with ! must be absent.
func (m team) has(cluster, name string, texts ...string) (all string) {
	m.t.Helper()
	m.until(fmt.Sprintf("%s in %s has %q", name, cluster, texts), func() (bool, any) {
		all = m.read(cluster, name)
		for _, text := range texts {
			if text, absent := strings.CutPrefix(text, "!"); strings.Contains(all, text) == absent {
				return false, all
			}
		}
		return true, nil
	})
	return all
}

func (m team) until(what string, holds func() (bool, any)) {
	m.t.Helper()
	var last any
	err := wait.PollUntilContextTimeout(m.t.Context(), 20*time.Millisecond, time.Minute, true, func(context.Context) (done bool, _ error) {
		done, last = holds()
		return done, nil
	})
	if err != nil {
		m.t.Fatalf("wait until %s: %v\nthe application: %s", what, last, m.status())
	}
}

func (m team) status() string {
	_, status, _ := strings.Cut(m.read("a", application), " status: conditions:")
	return status
}

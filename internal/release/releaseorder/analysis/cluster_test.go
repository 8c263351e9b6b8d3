package analysis

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/proxy"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

var (
	task = releaseorder.Task{Cluster: "north", Step: "canary/web/canary", Application: v1alpha1.ReleaseApplication{Name: "web", Revision: 7},
		Order: &v1alpha1.ReleaseOrder{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "friday", UID: "order"}}}
	updatedPods = releaseorder.Pods{Cluster: "north", Selectors: []string{"version=new"}}
	stablePods  = releaseorder.Pods{Cluster: "north", Selectors: []string{"version=old"}}
)

// cluster serves objects from memory, and proxies with the API server's own handler. A real API server refuses to proxy
// to loopback addresses.
type cluster struct {
	client.Client
	Analyzer
	// interceptProxy, if set, answers instead of the proxy.
	interceptProxy http.HandlerFunc
	// started, if set, is called when the hub has started a Job.
	started func(*batchv1.Job)
}

func readyPod(name, version string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name, UID: types.UID(name), Labels: map[string]string{"version": version}},
		Status: corev1.PodStatus{PodIP: "127.0.0.1", Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
}

func newCluster(t *testing.T, objects ...client.Object) *cluster {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay", Labels: map[string]string{v1alpha1.LabelHubNamespace: "true"}}}
	c := &cluster{Client: fake.NewClientBuilder().WithObjects(append(objects, namespace, readyPod("web.new", "new"), readyPod("web-old", "old"))...).Build()}
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/namespaces/{namespace}/{resource}/{name}/proxy/{path...}", c.serveProxy)
	mux.HandleFunc("/api/v1/namespaces/{name}", c.serve(&corev1.Namespace{}))
	mux.HandleFunc("/api/v1/namespaces/{namespace}/services/{name}", c.serve(&corev1.Service{}))
	mux.HandleFunc("/apis/batch/v1/namespaces/{namespace}/jobs", c.serve(&batchv1.Job{}))
	mux.HandleFunc("/apis/batch/v1/namespaces/{namespace}/jobs/{name}", c.serve(&batchv1.Job{}))
	mux.HandleFunc("/api/v1/namespaces/pay/pods", func(w http.ResponseWriter, r *http.Request) {
		selector, _ := labels.Parse(r.FormValue("labelSelector"))
		pods := &corev1.PodList{}
		respond(w, pods, c.List(r.Context(), pods, client.MatchingLabelsSelector{Selector: selector}))
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	c.Analyzer = Analyzer{Hub: c.Client, SealKey: []byte("key"), RESTConfig: func(name string) *rest.Config {
		config := &rest.Config{Host: server.URL, QPS: -1, ContentConfig: rest.ContentConfig{ContentType: "application/json"}}
		if name != "north" {
			config.Host += "/lost"
		}
		return config
	}}
	return c
}

func (c *cluster) serve(empty client.Object) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		object, ctx := empty.DeepCopyObject().(client.Object), r.Context()
		object.SetNamespace(r.PathValue("namespace"))
		object.SetName(r.PathValue("name"))
		body, _ := io.ReadAll(r.Body)
		switch r.Method {
		case http.MethodGet:
			respond(w, object, c.Get(ctx, client.ObjectKeyFromObject(object), object))
		case http.MethodDelete:
			respond(w, object, c.Delete(ctx, object))
		case http.MethodPost:
			json.Unmarshal(body, object)
			object.SetUID(uuid.NewUUID())
			respond(w, object, c.Create(ctx, object))
		case http.MethodPatch:
			err := c.Patch(ctx, object, client.RawPatch(types.MergePatchType, body))
			if c.started != nil {
				c.started(object.(*batchv1.Job).DeepCopy())
			}
			respond(w, object, err)
		}
	}
}

func (c *cluster) serveProxy(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Audit-Id", "1")
	if c.interceptProxy != nil {
		c.interceptProxy(w, r)
		return
	}
	scheme, _, port, _ := utilnet.SplitSchemeNamePort(r.PathValue("name"))
	location := &url.URL{Scheme: scheme, Host: "127.0.0.1:" + port, Path: "/" + r.PathValue("path")}
	proxy.NewUpgradeAwareHandler(location, &http.Transport{DisableKeepAlives: true}, true, false, responder{}).ServeHTTP(w, r)
}

type responder struct{}

func (responder) Error(w http.ResponseWriter, _ *http.Request, err error) { respond(w, nil, err) }

func respond(w http.ResponseWriter, object any, err error) {
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		status := apierrors.NewInternalError(err).Status()
		if known, ok := any(err).(apierrors.APIStatus); ok {
			status = known.Status()
		}
		status.Kind, status.APIVersion = "Status", "v1"
		w.WriteHeader(int(status.Code))
		object = status
	}
	json.NewEncoder(w).Encode(object)
}

// expect checks a measurement against "RESULT: part of the message".
func expect(t *testing.T, got v1alpha1.Measurement, want string) {
	t.Helper()
	result, message, _ := strings.Cut(want, ": ")
	if string(got.Result) != result || !strings.Contains(got.Message, message) {
		t.Errorf("got %s: %s\nwant %s", got.Result, got.Message, want)
	}
	if got.At.IsZero() || len(got.Message) > maxMessageBytes || strings.Contains(got.Message, "confidential") {
		t.Errorf("the measurement breaks the Analyzer's contract: %+v", got)
	}
}

func TestNothingRunsOutsideOptedInNamespaces(t *testing.T) {
	c := newCluster(t, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "foreign"}})
	for namespace, want := range map[string]string{"foreign": "NoData: is not opted in", "kube-system": "NoData: belongs to Kubernetes"} {
		task := task
		task.Application.Namespace = namespace
		expect(t, c.Migrate(t.Context(), task, migration), want)
		for _, check := range []v1alpha1.ReleaseCheck{jobCheck, {HTTP: &v1alpha1.HTTPCheck{}}, {Prometheus: &v1alpha1.PrometheusCheck{}}} {
			expect(t, c.Measure(t.Context(), task, check, updatedPods, stablePods), want)
		}
	}
}

func TestNothingRunsInAClusterThatTheRequesterCannotUse(t *testing.T) {
	c, task := newCluster(t), task
	task.Order = task.Order.DeepCopy()
	task.Order.Annotations = map[string]string{releaseorder.AnnotationUsableClusters: `{"pay":["south"],"shop":["*"]}`}
	expect(t, c.Migrate(t.Context(), task, migration), "NoData: could not use that cluster")
	for _, check := range []v1alpha1.ReleaseCheck{jobCheck, {HTTP: &v1alpha1.HTTPCheck{}}, {Prometheus: &v1alpha1.PrometheusCheck{}}} {
		expect(t, c.Measure(t.Context(), task, check, updatedPods, stablePods), "NoData: could not use that cluster")
	}
}

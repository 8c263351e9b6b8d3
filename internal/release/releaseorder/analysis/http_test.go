package analysis

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

func httpCheck(t *testing.T, pod http.HandlerFunc) v1alpha1.ReleaseCheck {
	server := httptest.NewServer(pod)
	t.Cleanup(server.Close)
	port := int32(server.Listener.Addr().(*net.TCPAddr).Port)
	return v1alpha1.ReleaseCheck{HTTP: &v1alpha1.HTTPCheck{Port: port, Path: "/", Requests: 4, TimeoutSeconds: 2}}
}

func TestHTTPCheckBlamesOnlyThePod(t *testing.T) {
	text := func(code int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, code) }
	}
	status := func(message string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			respond(w, nil, apierrors.NewServiceUnavailable(message))
		}
	}
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	var requests atomic.Int32
	for name, test := range map[string]struct {
		pod, proxy http.HandlerFunc
		want       string
	}{
		"a healthy pod":            {pod: text(200, "confidential"), want: "Passed: value 0 "},
		"the pod's own 503":        {pod: text(503, "confidential"), want: "Failed: Pod web.new responded with HTTP status 503"},
		"the pod's own 429":        {pod: text(429, "confidential"), want: "Failed: 429"},
		"a redirect":               {pod: http.RedirectHandler("/api/v1/namespaces/pay", http.StatusFound).ServeHTTP, want: "Failed: 302"},
		"a closed connection":      {pod: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, want: "Failed: closed the connection"},
		"a slow pod":               {pod: hang, want: "Failed: did not respond within 2s"},
		"a refused connection":     {proxy: status(proxyErrorPrefix + "dial tcp 127.0.0.1:80: connect: connection refused"), want: "Failed: refused"},
		"dropped packets":          {proxy: hang, want: "NoData: check that the API server may connect"},
		"a stopped egress proxy":   {proxy: status(proxyErrorPrefix + "dial unix /konnectivity.socket: connect: connection refused"), want: "NoData"},
		"an error of the agent":    {proxy: status("dial tcp 127.0.0.1:6443: connect: connection refused"), want: "NoData"},
		"an overloaded API server": {proxy: text(429, "Too many requests, please try again later."), want: "NoData"},
		"a load balancer": {want: "NoData", proxy: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Del("Audit-Id")
			w.WriteHeader(http.StatusBadGateway)
		}},
		"one failure is not retried": {want: "Failed: value 0.25", pod: func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) == 1 {
				w.Header().Set("Retry-After", "0")
				w.WriteHeader(http.StatusInternalServerError)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			c.interceptProxy = test.proxy
			var got v1alpha1.Measurement
			for range 3 { // An overloaded machine causes missing data.
				got = c.Measure(t.Context(), task, httpCheck(t, test.pod), updatedPods, stablePods)
				if got.Result != v1alpha1.MeasurementNoData || strings.HasPrefix(test.want, "NoData") {
					break
				}
			}
			expect(t, got, test.want)
		})
	}
}

func TestHTTPCheckIgnoresStoppedAndHostNetworkPods(t *testing.T) {
	onHost, inPlace := readyPod("on-host", "host"), readyPod("in-place", "new")
	onHost.Spec.HostNetwork, inPlace.Labels[labelServing] = true, "false"
	c := newCluster(t, onHost, inPlace)
	check := httpCheck(t, func(w http.ResponseWriter, r *http.Request) {
		restarted := inPlace.DeepCopy()
		restarted.Status.Conditions = nil
		c.Status().Update(r.Context(), restarted)
		c.Delete(r.Context(), readyPod("web.new", "new"))
		w.WriteHeader(http.StatusInternalServerError)
	})
	expect(t, c.Measure(t.Context(), task, check, updatedPods, stablePods), "NoData: stopped during the measurement")
	expect(t, c.Measure(t.Context(), task, check, updatedPods, stablePods), "NoData: none of the measured pods")
	expect(t, c.Measure(t.Context(), task, check, releaseorder.Pods{Cluster: "north", Selectors: []string{"version=host"}}, stablePods), "NoData: hostNetwork")
}

func TestHTTPCheckPrefersPodsThatDeclareItsPort(t *testing.T) {
	check, server := httpCheck(t, nil), readyPod("server", "new")
	server.Spec.Containers = []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: check.HTTP.Port}}}}
	c := newCluster(t, server)
	c.interceptProxy = func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != proxyPath("http", server, check.HTTP.Port)+"/" {
			w.WriteHeader(http.StatusNotFound)
		}
	}
	expect(t, c.Measure(t.Context(), task, check, updatedPods, stablePods), "Passed")
}

func TestAPodThatHangsCompletelyFailsIfOthersAreReachable(t *testing.T) {
	for name, hadData := range map[string]bool{"a stable pod responds": false, "the pod responded before": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, task := newCluster(t), task
			task.HadData = hadData
			c.interceptProxy = func(_ http.ResponseWriter, r *http.Request) {
				if hadData || !strings.Contains(r.URL.Path, "web-old") {
					<-r.Context().Done()
				}
			}
			var got v1alpha1.Measurement
			for i := 0; i < 3 && got.Result != v1alpha1.MeasurementFailed; i++ { // An overloaded machine causes missing data.
				got = c.Measure(t.Context(), task, httpCheck(t, nil), updatedPods, stablePods)
			}
			expect(t, got, "Failed: did not respond within 2s")
		})
	}
}

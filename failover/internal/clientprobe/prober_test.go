package clientprobe

import (
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
)

func allowAll(string, netip.AddrPort) error { return nil }

// probe runs some rounds against a server, and returns the application's result if there is one.
func probe(t *testing.T, p *Prober, server *httptest.Server, spec v1alpha1.ApplicationProbe, rounds int) (failover.ProbeResult, bool) {
	address := netip.MustParseAddrPort(server.Listener.Addr().String())
	name := metav1.ObjectMeta{Namespace: "pay", Name: "web"}
	spec.Service = name.Name
	apps := []*v1alpha1.Application{{ObjectMeta: name, Spec: v1alpha1.ApplicationSpec{Services: []string{name.Name}, Probe: &spec}}}
	services := []*v1alpha1.GlobalService{{ObjectMeta: name, Status: v1alpha1.GlobalServiceStatus{Active: []string{"north-1"}},
		Spec: v1alpha1.GlobalServiceSpec{Host: "example.com",
			Endpoints: []v1alpha1.ServiceEndpoint{{Cluster: "north-1", Address: address.Addr().String(), Port: int32(address.Port())}}}}}
	for p.Sync(apps, services); rounds > 0; rounds-- {
		var attempts errgroup.Group
		for range 4 { // A round is due at every fourth tick, or more often.
			p.startRounds(t.Context(), &attempts)
		}
		_ = attempts.Wait()
	}
	result, known := p.Sync(apps, services)[types.NamespacedName{Namespace: "pay", Name: "web"}]
	return result, known
}

func TestAnAddressFailsAfterThreeAttemptsAndRecoversAfterOne(t *testing.T) {
	var status atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ready" || !strings.HasPrefix(r.Host, "example.com:") {
			t.Errorf("the probe has requested %s%s", r.Host, r.URL)
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(int(status.Load()))
	}))
	defer server.Close()
	p, spec := &Prober{Authorize: allowAll}, v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolHTTP, Path: "/ready"}
	if _, known := probe(t, p, server, spec, 0); known {
		t.Error("there is a result before the first attempt")
	}
	for _, step := range []struct{ status, rounds, succeeded int }{{200, 1, 1}, {503, 2, 1}, {503, 1, 0}, {302, 1, 1}} {
		status.Store(int32(step.status))
		if got, _ := probe(t, p, server, spec, step.rounds); got.Succeeded != step.succeeded || len(got.Failures) != 1-step.succeeded {
			t.Errorf("after %+v the result is %+v", step, got)
		}
	}
}

func TestEachProtocolNamesItsFailure(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	want := func(spec v1alpha1.ApplicationProbe, failure string) {
		t.Helper()
		got, _ := probe(t, &Prober{Authorize: allowAll}, server, spec, netprobe.FailureThreshold)
		if (got.Succeeded == 1) != (failure == "") || !strings.Contains(strings.Join(got.Failures, ""), failure) {
			t.Errorf("%s: got %+v, want the failure %q", spec.Protocol, got, failure)
		}
	}
	want(v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolTCP}, "")
	want(v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolHTTPS, CABundle: ca}, "")
	want(v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolHTTPS}, "certificate")
	want(v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolHTTP}, "HTTP status 400")
	server.Close()
	want(v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolTCP}, "connection refused")
}

func TestOnlyAuthorizedAddressesAreProbed(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the server was probed") }))
	defer server.Close()
	deny := func(string, netip.AddrPort) error { return errors.New("outside the allowed networks") }
	for _, p := range []*Prober{{}, {Authorize: deny}} {
		if got, _ := probe(t, p, server, v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolHTTP}, 1); got.Skipped == "" {
			t.Errorf("the result is %+v", got)
		}
	}
}

func TestARedirectDoesNotVerifyAnApplication(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("/login", http.StatusFound))
	defer server.Close()
	spec := v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProtocolHTTP, Verifies: v1alpha1.VerifiesApplication}
	if got, _ := probe(t, &Prober{Authorize: allowAll}, server, spec, netprobe.FailureThreshold); got.Succeeded != 0 || got.Passing() {
		t.Errorf("the result is %+v", got)
	}
}

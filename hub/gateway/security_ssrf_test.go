package gateway

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/endpoints/request"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/reach"
)

// TestSSRFANameIsJudgedByWhereItLeads: the address is judged when it is dialed, so a
// name that leads to loopback is no way around, and nothing is sent there.
func TestSSRFANameIsJudgedByWhereItLeads(t *testing.T) {
	asked := false
	inside := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked = true
		_, _ = io.WriteString(w, "inside")
	}))
	t.Cleanup(inside.Close)
	_, port, err := net.SplitHostPort(inside.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	direct := accepted("north-1")
	direct.Spec.Access = v1alpha1.ClusterAccess{
		Mode: v1alpha1.AccessDirect, Server: "https://localhost:" + port,
		CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: inside.Certificate().Raw}),
	}
	get := func(limits reach.Limits) (int, string) {
		routes, err := New(Config{
			Dialer: &member{}, Clusters: clusters{"north-1": direct}, Fleet: http.NotFoundHandler(), Reach: limits,
			ClientCertificate: func() (*tls.Certificate, error) { return &tls.Certificate{}, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer routes.Close()
		answer := httptest.NewRecorder()
		r := httptest.NewRequest("GET", "/clusters/north-1/api", nil)
		routes.Handler(http.NotFoundHandler()).ServeHTTP(answer, r.WithContext(request.WithUser(r.Context(), ann)))
		var status metav1.Status
		_ = json.Unmarshal(answer.Body.Bytes(), &status) // some answers are none
		return answer.Code, status.Message
	}
	code, message := get(reach.Limits{})
	if code != http.StatusServiceUnavailable || !strings.Contains(message, "directAccess.allow") || asked {
		t.Errorf("got %d %q; the server inside was asked: %t", code, message, asked)
	}
	// The test can fail: with loopback on the list the name is dialed (and TLS says
	// that the certificate is for another name).
	if code, message = get(reach.Limits{Clusters: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"),
		netip.MustParsePrefix("::1/128")}}); code == http.StatusServiceUnavailable {
		t.Errorf("got %d %q", code, message)
	}
}

package hook

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAnHTTPStepUsesHTTPSProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusProxyAuthRequired) }))
	defer proxy.Close()
	t.Setenv("HTTPS_PROXY", proxy.URL)
	t.Setenv("NO_PROXY", "none.test")
	dialer := net.Dialer{Control: func(_, _ string, socket syscall.RawConn) error {
		if socket != nil {
			return errors.New("the test allows no direct connection")
		}
		return nil
	}}
	call := called(v1alpha1.PlanHook{HTTP: &v1alpha1.HTTPHook{URL: "https://192.0.2.1"}})
	call.Judged = true
	if result := New(Config{Dialer: dialer}).Do(t.Context(), call); !strings.Contains(result.Message, "Proxy Authentication Required") {
		t.Errorf("the result is %+v, want the proxy's answer", result)
	}
}

package notice

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestANoticeUsesHTTPSProxy(t *testing.T) {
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
	to := readAddress(&corev1.Secret{Data: map[string][]byte{"url": []byte("https://192.0.2.1"), "key": []byte(strings.Repeat("A", shortestKey))}}, &dialer)
	if err := to.send(t.Context(), event{}); err == nil || !strings.Contains(err.Error(), "Proxy Authentication Required") {
		t.Errorf("the error is %v, want the proxy's answer", err)
	}
}

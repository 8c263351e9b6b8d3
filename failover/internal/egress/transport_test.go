package egress

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// tunnelTo is a proxy that connects every CONNECT request to one server, and counts the requests.
func tunnelTo(t *testing.T, server string, requests *atomic.Int32) *httptest.Server {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		upstream, err1 := net.Dial("tcp", server)
		client, _, err2 := http.NewResponseController(w).Hijack()
		if err := errors.Join(err1, err2); err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() {
			defer upstream.Close()
			_, _ = io.Copy(upstream, client)
		}()
		_, _ = io.Copy(client, upstream)
	}))
	t.Cleanup(proxy.Close)
	return proxy
}

// No request of this test leaves the process's own servers: the proxy ignores the requested
// host, names are resolved from a table, and the direct dialer is replaced.
func TestTheProxyCarriesOnlyHTTPSToServersThatTheDialerAllows(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	var requests atomic.Int32
	proxy := tunnelTo(t, server.Listener.Addr().String(), &requests)
	t.Setenv("HTTPS_PROXY", proxy.URL)
	t.Setenv("HTTP_PROXY", proxy.URL)
	t.Setenv("NO_PROXY", "internal.test")

	trusted := server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	trusted.ServerName = "example.com" // The name in httptest's certificate.
	transport := New(trusted, &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		if address != "192.0.2.1:443" { // This also refuses the proxy's own address.
			return errors.New("restricted")
		}
		return nil
	}})
	defer transport.CloseIdleConnections()
	transport.direct.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("dialed directly") }
	allowed, restricted := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	transport.lookup = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if found := map[string][]netip.Addr{"pager.test": {allowed}, "mixed.test": {allowed, restricted}}[host]; found != nil {
			return found, nil
		}
		return nil, errors.New("no such host")
	}

	for address, wantError := range map[string]string{
		"https://pager.test":        "",
		"https://192.0.2.1":         "",
		"https://unresolvable.test": "",
		"https://pager.test:6443":   "restricted",
		"https://192.0.2.2":         "restricted",
		"https://mixed.test":        "restricted",
		"https://3221225986":        "standard notation",
		"https://0xc0.0.2.0x2":      "standard notation",
		"https://a.internal.test":   "dialed directly",
		"http://pager.test":         "dialed directly",
		proxy.URL:                   "dialed directly",
	} {
		before := requests.Load()
		response, err := (&http.Client{Transport: transport}).Get(address)
		if err == nil {
			response.Body.Close()
		}
		proxied := requests.Load() > before
		if proxied != (wantError == "") || (err == nil) != proxied || err != nil && !strings.Contains(err.Error(), wantError) {
			t.Errorf("%s: proxied %t, error %v; want error %q", address, proxied, err, wantError)
		}
	}
}

package endpoint

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAProxysFailureIsNamedWithoutItsPassword(t *testing.T) {
	for want, tc := range map[string]struct {
		limit  time.Duration
		answer http.HandlerFunc
	}{
		"403 Forbidden. The proxy must allow CONNECT": {time.Minute, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }},
		"the proxy 127.0.0.1":                         {50 * time.Millisecond, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }},
	} {
		server := httptest.NewServer(tc.answer)
		proxy, err := ParseProxy("http://ann:secret@" + server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, err = proxy.Dial(t.Context(), server.Listener.Addr().String(), tc.limit)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q and no password", err, want)
		}
		server.Close()
	}
	for _, text := range []string{"proxy:3128", "socks5://ann:secret@proxy", "http://ann:secret%@proxy"} {
		if _, err := ParseProxy(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want a refusal without the password", text, err)
		}
	}
}

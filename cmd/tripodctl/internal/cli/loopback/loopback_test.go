package loopback

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/consoledoor"
)

// member answers with what it was shown.
func member(t *testing.T, doors int) (address string, config *rest.Config) {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == consoledoor.Path {
			w.WriteHeader(doors)
			fmt.Fprintf(w, `{"prefixes": ["https://%s"]}`, r.Host)
			return
		}
		fmt.Fprintf(w, "%s as [%s%s] %v", r.URL.Path, r.Header.Get("Authorization"), r.Header.Get("Cookie"), r.Header.Values(protocols))
	}))
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return server.Listener.Addr().String(), &rest.Config{BearerToken: "ann", TLSClientConfig: rest.TLSClientConfig{CAData: ca}}
}

func TestOnlyThePageWithTheKeyGetsTheLogin(t *testing.T) {
	hub, config := member(t, http.StatusOK)
	stranger, _ := member(t, http.StatusOK)
	s, err := Listen(t.Context(), config, []string{hub}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer s.listener.Close()
	own, key, api := s.listener.Addr().String(), "Bearer "+s.key, via+hub+"/api"
	socket := "v5.channel.k8s.io, " + keyProtocol + base64.RawURLEncoding.EncodeToString([]byte(s.key))
	for what, c := range map[string]struct {
		host, path string
		header     map[string]string
		want       string
	}{
		"the page": {own, api, map[string]string{"Authorization": key, "Origin": "http://" + own, "Cookie": "a=b"},
			"200 /api as [Bearer ann] []"},
		"its WebSocket":                   {own, api, map[string]string{protocols: socket}, "200 /api as [Bearer ann] [v5.channel.k8s.io]"},
		"another user of the machine":     {own, api, nil, "401"},
		"who guesses":                     {own, api, map[string]string{"Authorization": key + "x"}, "401"},
		"who asks for the members":        {own, consoledoor.Path, nil, "401"},
		"another web page":                {own, api, map[string]string{"Authorization": key, "Origin": "http://127.0.0.1:1"}, "403"},
		"a name that resolves to here":    {"pages.example.test", api, map[string]string{"Authorization": key}, "403"},
		"a server that is no hub member":  {own, via + stranger + "/api", map[string]string{"Authorization": key}, "404"},
		"files are fetched with no login": {own, "/console/../api", nil, "200 /console/../api as [] []"},
	} {
		request, answer := httptest.NewRequest(http.MethodGet, "http://"+c.host+c.path, nil), httptest.NewRecorder()
		for name, value := range c.header {
			request.Header.Set(name, value)
		}
		s.ServeHTTP(answer, request)
		if got := fmt.Sprint(answer.Code, " ", answer.Body); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", what, got, c.want)
		}
	}
}

func TestAnOlderHubIsNamedAsTheCause(t *testing.T) {
	hub, config := member(t, http.StatusForbidden)
	if _, err := Listen(t.Context(), config, []string{hub}, 0); err == nil || !strings.Contains(err.Error(), "Upgrade the hub") {
		t.Errorf("got %v, want the advice to upgrade", err)
	}
}

package hubconn

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/client-go/rest"
)

func TestAReadyMemberIsPreferred(t *testing.T) {
	serve := func(handler http.HandlerFunc) *httptest.Server {
		server := httptest.NewTLSServer(handler)
		t.Cleanup(server.Close)
		return server
	}
	healthy := serve(func(http.ResponseWriter, *http.Request) {})
	obsolete := serve(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	hung := serve(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	stopped := serve(nil)
	stopped.Close()
	for name, servers := range map[string][]*httptest.Server{
		"after a recovery": {obsolete, hung, healthy},
		"without a quorum": {stopped, hung},
	} {
		var members []string
		for _, server := range servers {
			members = append(members, server.Listener.Addr().String())
		}
		got := readyFirst(t.Context(), &rest.Config{TLSClientConfig: rest.TLSClientConfig{Insecure: true}}, members)
		if len(got) != len(members) || got[0] != members[len(members)-1] {
			t.Errorf("%s, the order is %v, want the last of %v first", name, got, members)
		}
	}
}

package clustercache

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

func TestClientsShareTheTunnelsAndSendNoCredentials(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization")+r.Header.Get("Impersonate-User") != "" {
			t.Errorf("the request has credentials: %v", r.Header)
		}
	}))
	defer api.Close()
	var dialed []string
	clusters := New(func(ctx context.Context, cluster string) (net.Conn, error) {
		dialed = append(dialed, cluster)
		return new(net.Dialer).DialContext(ctx, "tcp", api.Listener.Addr().String())
	})
	defer clusters.Close()
	for _, cluster := range []string{"north-2", "south-1", "north-2"} {
		clientset, err := clusters.Clientset(cluster)
		if err == nil {
			_, err = clientset.Discovery().RESTClient().Get().AbsPath("/readyz").DoRaw(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"north-2", "south-1"}; !slices.Equal(dialed, want) {
		t.Errorf("dialed %v, want %v", dialed, want)
	}
}

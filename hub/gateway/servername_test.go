package gateway

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"tripod.dev/tripod/hub/api/endpoint"
)

// TestNothingThatIsMeantForAPlaceReachesTheHub: a client that drops the path of its
// context is answered as if it had sent it, or refused.
func TestNothingThatIsMeantForAPlaceReachesTheHub(t *testing.T) {
	const configMap = "/api/v1/namespaces/shop/configmaps/probe"
	tests := map[string]struct {
		context, target string
		to              destination
		cluster, inner  string
		refusal         error
	}{
		"a cluster's path is dropped":                  {"/clusters/north-1", configMap, toCluster, "north-1", configMap, nil},
		"a cluster's path is sent":                     {"/clusters/north-1", "/clusters/north-1" + configMap, toCluster, "north-1", configMap, nil},
		"the query stays":                              {"/clusters/north-1", "/api/v1/pods?watch=1", toCluster, "north-1", "/api/v1/pods?watch=1", nil},
		"an escape stays":                              {"/clusters/north-1", "/api/v1/x%3Ay%2525", toCluster, "north-1", "/api/v1/x%3Ay%2525", nil},
		"the root":                                     {"/clusters/north-1", "/", toCluster, "north-1", "/", nil},
		"a name that only begins like the cluster's":   {"/clusters/north-1", "/clusters/north-10/api", toCluster, "north-1", "/clusters/north-10/api", nil},
		"another cluster is not reached by its path":   {"/clusters/north-1", "/clusters/north-2/api", toCluster, "north-1", "/clusters/north-2/api", nil},
		"a doubled slash is refused as everywhere":     {"/clusters/north-1", "//clusters/north-1/api", toNowhere, "", "", errDots},
		"an encoded path is refused as everywhere":     {"/clusters/north-1", "/%63lusters/north-1/api", toNowhere, "", "", errEncoded},
		"the fleet's path is dropped":                  {"/fleet", "/api/v1/pods", toFleet, "", "/api/v1/pods", nil},
		"an application's path is dropped":             {"/applications/pay/ledger", configMap, toNowhere, "", "", errDroppedApplication},
		"an application's path is sent":                {"/applications/pay/ledger", "/applications/pay/ledger/api", toApplication, "", "/api", nil},
		"an application's kind is not an application":  {"/applications/pay/ledger", "/applicationsx/pay/ledger/api", toNowhere, "", "", errDroppedApplication},
		"the hub's own context leads wherever it says": {"", "/clusters/north-1/api", toCluster, "north-1", "/api", nil},
		"the hub's own context leads to the hub":       {"", configMap, toHub, "", configMap, nil},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodDelete, test.target, nil)
			r.TLS = &tls.ConnectionState{ServerName: endpoint.ServerNameFor(test.context)}
			var got route
			(&Routes{}).Front(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = readingOf(r).route })).ServeHTTP(httptest.NewRecorder(), r)
			if got.to != test.to || got.cluster != test.cluster || !errors.Is(got.refusal, test.refusal) {
				t.Fatalf("it leads to %d, cluster %q, refused %v", got.to, got.cluster, got.refusal)
			}
			if got.inner != nil && got.inner.RequestURI() != test.inner {
				t.Errorf("what is asked there is %s, want %s", got.inner.RequestURI(), test.inner)
			}
		})
	}
}

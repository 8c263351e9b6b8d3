package gatewayapi

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"tripod.dev/tripod/cells"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// withKeys makes a GlobalService a cell of testHost. Its backend port differs from that of the front route "api".
func withKeys(keys v1alpha1.KeyRoute) edit {
	return func(g *v1alpha1.GlobalService) {
		keys.Cell, keys.Host, keys.Version, keys.Modulus = g.Name, testHost, g.Generation, 1000
		g.Status.Keys, g.Generation, g.Spec.HTTP.Backend.Port = &keys, 1, 81
	}
}

func (f *fleet) awaitCells(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		f.await(t, name, f.north, proven)
		f.await(t, name, f.south, proven)
	}
}

// routeCells gives the lower half of the slots to cell a in north, and the upper half and the key 7 to cell b in south.
func (f *fleet) routeCells(t *testing.T, location v1alpha1.KeyLocation, edits ...edit) {
	t.Helper()
	f.commit("a", append(edits, withKeys(v1alpha1.KeyRoute{KeyLocation: location, Slots: "0-499", ExcludedKeys: []string{"7"}}))...)
	f.commit("b", append(edits, activeInSouth, withKeys(v1alpha1.KeyRoute{KeyLocation: location, Slots: "500-999", PinnedKeys: []string{"7"}}))...)
	f.awaitCells(t, "a", "b")
}

var receivedCell = regexp.MustCompile(`^` + testHost + `.*Tripod-Cell:\[(\w+)\].*`)

// expectCell compares "CLUSTER CELL" at both gateways. Only the backend port of the cells receives HTTP/2.
func (f *fleet) expectCell(t *testing.T, key, want string, headers ...string) {
	t.Helper()
	for _, c := range []*cluster{f.north, f.south} {
		r, cell := get("http://"+c.ip(1)+":8000/accounts/"+key+"/entries", testHost, append(headers, "X-User", key, "Cookie", "a=b; user="+key)...), "front"
		if r.header.Get("Protocol") == "HTTP/2.0" {
			cell = receivedCell.ReplaceAllString(r.header.Get("Received"), "$1")
		}
		if got := r.outcome + " " + cell; got != want {
			t.Errorf("key %s with %q at %s: got %s, want %s", key, headers, c.name, got, want)
		}
	}
}

func (f *fleet) testKeys(t *testing.T) {
	header := v1alpha1.KeyLocation{Header: "x-user"}
	for _, location := range []v1alpha1.KeyLocation{{PathPrefix: "/accounts/"}, {Cookie: "user"}, header} {
		f.routeCells(t, location)
		for key, want := range map[string]string{"0": "north a", "1007": "north a", "12499": "north a", "-500": "south b", "007": "south b", "x": "north front"} {
			f.expectCell(t, key, want)
			f.expectCell(t, key, "north a", cells.HeaderCell, "a")
			f.expectCell(t, key, "south b", cells.HeaderCell, "b")
		}
	}
	must(t, equal(fmt.Sprint(f.await(t, "b", f.north, proven).Targets[1]), "{keys of api.example.test Active [{south 1}]}"))
	f.testSlotMove(t, header)

	f.commit("a", activeInSouth, withKeys(v1alpha1.KeyRoute{KeyLocation: header, Slots: "0-499"}))
	f.commit("b")
	f.awaitCells(t, "a", "b")
	f.expectCell(t, "1", "south a")
	must(t, equal(strings.Count(f.north.objects(t, "b"), "HTTPRoute"), 2))

	f.testKeysWithGRPC(t, header)
	f.commit("a", withKeys(v1alpha1.KeyRoute{}), deleted)
	f.commit("b", withKeys(v1alpha1.KeyRoute{}), deleted)
	for _, c := range []*cluster{f.north, f.south} {
		eventually(t, func() error { return equal(c.objects(t, "a")+c.objects(t, "b"), "") })
	}
}

// testSlotMove passes through the states in which no route has a slot, and in which two routes have it.
func (f *fleet) testSlotMove(t *testing.T, location v1alpha1.KeyLocation) {
	defer f.load(t, "X-User", "450")()
	must(t, f.north.pods[2].Signal(syscall.SIGSTOP))
	f.commit("a", withKeys(v1alpha1.KeyRoute{KeyLocation: location, Slots: "0-399"}))
	eventually(t, func() error { return equal(f.north.get(1, "X-User", "450").header.Get("Protocol"), "HTTP/1.1") })
	must(t, equal(f.await(t, "a", f.north, "Pending NotServed").ProvenPods < 2, true))
	must(t, f.north.pods[2].Signal(syscall.SIGCONT))
	f.commit("b", activeInSouth, withKeys(v1alpha1.KeyRoute{KeyLocation: location, Slots: "400-999"}))
	f.awaitCells(t, "a", "b")
	f.expectCell(t, "450", "south b")

	// This route of cell a has the largest possible number of matches.
	largest := v1alpha1.KeyRoute{KeyLocation: location, Slots: "0-499"}
	for i := range int64(200) {
		largest.ExcludedKeys = append(largest.ExcludedKeys, fmt.Sprint(1e18+i))
	}
	f.commit("a", withKeys(largest))
	f.awaitCells(t, "a")
	must(t, equal(strings.Contains(f.await(t, "a", f.north, proven).Message, "fit into a gateway route"), true))
	f.expectCell(t, "450", "south b", cells.HeaderCell, "b")
}

// testKeysWithGRPC leaves the front route without a backend, so that only the routes of a cell can serve a call.
func (f *fleet) testKeysWithGRPC(t *testing.T, location v1alpha1.KeyLocation) {
	f.commit("api", withGRPC, withBackend("missing"))
	f.await(t, "api", f.south, "Failed BackendMissing")
	f.routeCells(t, location, withGRPC)
	conn, err := grpc.NewClient(f.north.ip(1)+":8000", grpc.WithAuthority(testHost), grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	defer conn.Close()
	for key, cluster := range map[string]string{"499": "north", "500": "south"} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), location.Header, key)
		_, err = grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: cluster})
		must(t, err)
	}
}

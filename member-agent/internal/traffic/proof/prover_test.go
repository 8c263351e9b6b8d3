package proof

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"tripod.dev/tripod/test/leaks"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, leaks.IgnoreClosingHTTP) }

func TestAPodIsProbedOnNewConnectionsUntilItServesTheToken(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.Close {
			t.Error("the probe keeps its connection open")
		}
		if w.Header().Set("Token", "old"); requests.Add(1) >= 3 {
			w.Header().Set("Token", "new")
		}
	}))
	defer server.Close()
	prover, notified := New(), make(chan struct{}, 10)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer func() { cancel(); prover.Run(ctx) }()
	probe := Probe{Pod: "a", Address: netip.MustParseAddrPort(server.Listener.Addr().String()), Header: "Token", Token: "new"}
	check := func() Result { return prover.Check("route", []Probe{probe}, func() { notified <- struct{}{} }) }
	for i, pod := range []string{"first", "replacement"} {
		if probe.Pod = pod; check().Err == nil {
			t.Fatalf("the %s pod counts as proven before it was asked", pod)
		}
		select {
		case <-notified:
		case <-ctx.Done():
			t.Fatal(check().Err)
		}
		if got := check(); got != (Result{Pods: 1, Proven: 1}) || int(requests.Load()) != 3+i {
			t.Fatalf("got %+v after %d requests", got, requests.Load())
		}
	}
	probe.Absent = true
	check() // Run must stop this probe, which never succeeds.
}

package netcheck

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func loopback(port uint16) []netip.AddrPort {
	return []netip.AddrPort{netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)}
}

func TestIsolation(t *testing.T) {
	const allowed, denied, production, partner = 1, 2, 3, 4
	const isolated, reachable, unproven = "isolated", "reachable", "unproven"
	only := func(blocked error, open ...uint16) func(uint16, time.Duration) error {
		return func(port uint16, _ time.Duration) error {
			if slices.Contains(open, port) {
				return nil
			}
			return blocked
		}
	}
	for name, tc := range map[string]struct {
		network func(port uint16, elapsed time.Duration) error
		want    string
		// untouched must not be dialed.
		untouched []uint16
	}{
		"the plugin drops packets":         {only(os.ErrDeadlineExceeded, allowed), isolated, nil},
		"the plugin rejects packets":       {only(syscall.ECONNREFUSED, allowed), isolated, nil},
		"no plugin enforces the policy":    {only(nil), reachable, []uint16{production, partner}},
		"another policy allows production": {only(syscall.EPERM, allowed, production), reachable, []uint16{partner}},
		"another policy allows a partner":  {only(syscall.EPERM, allowed, partner), reachable, nil},
		"the pod has no network":           {only(syscall.ENETUNREACH), unproven, []uint16{denied, production, partner}},
		"the pod has no more file handles": {only(syscall.EMFILE, allowed), unproven, []uint16{production, partner}},
		"the plugin applies the policy late": {func(port uint16, elapsed time.Duration) error {
			if elapsed < 10*time.Second {
				return nil
			}
			return only(syscall.ECONNREFUSED, allowed)(port, elapsed)
		}, isolated, nil},
		"the listener ends during the check": {func(_ uint16, elapsed time.Duration) error {
			if elapsed == 0 {
				return nil
			}
			return syscall.ECONNREFUSED
		}, unproven, []uint16{partner}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				check := Isolation{Allowed: loopback(allowed), Denied: loopback(denied), Production: loopback(production), Partners: loopback(partner),
					Dial: func(_ context.Context, address netip.AddrPort) error {
						if slices.Contains(tc.untouched, address.Port()) {
							t.Errorf("port %d was dialed", address.Port())
						}
						defer func() { <-time.After(time.Millisecond) }()
						return tc.network(address.Port(), time.Since(began))
					}}
				got, err := unproven, check.Prove(t.Context(), 30*time.Second)
				if err == nil {
					got = isolated
				} else if errors.Is(err, ErrReachable) {
					got = reachable
				}
				if got != tc.want {
					t.Errorf("the pod is %s (%v), want %s", got, err, tc.want)
				}
			})
		})
	}
}

func TestIsolationIsNotProvenWithoutAddresses(t *testing.T) {
	if (Isolation{}).Prove(t.Context(), 0) == nil {
		t.Error("a check without addresses has passed")
	}
}

// Loopback enforces no policy, so both ports of the real listener are reachable.
func TestTheListenerShowsThatNothingIsEnforced(t *testing.T) {
	var addresses [2]netip.AddrPort
	var reserved [2]net.Listener
	for i := range reserved {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		reserved[i], addresses[i] = listener, netip.MustParseAddrPort(listener.Addr().String())
	}
	reserved[0].Close()
	reserved[1].Close()
	ctx, cancel := context.WithCancel(t.Context())
	var listening sync.WaitGroup
	listening.Go(func() {
		if err := Listen(ctx, addresses[0].String(), addresses[1].String()); err != nil {
			t.Error(err)
		}
	})
	check := Isolation{Allowed: addresses[:1], Denied: addresses[1:]}
	if err := retryFor(ctx, time.Minute, func() error { return dialTCP(ctx, addresses[0]) }); err != nil {
		t.Error(err)
	}
	if err := check.Prove(ctx, 0); !errors.Is(err, ErrReachable) {
		t.Errorf("with the listener: %v", err)
	}
	cancel()
	listening.Wait()
	if err := check.Prove(t.Context(), 0); err == nil || errors.Is(err, ErrReachable) {
		t.Errorf("without the listener: %v", err)
	}
}

func TestProbe(t *testing.T) {
	var starting atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/healthy", http.StatusFound)
		case r.URL.Path != "/healthy" || r.Host != "web.example.test" || starting.Swap(false):
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	for _, path := range []string{"/moved", "/broken"} {
		if Probe(t.Context(), server.URL+path, "web.example.test", 0) == nil {
			t.Errorf("the probe of %s has passed", path)
		}
	}
	starting.Store(true)
	if err := Probe(t.Context(), server.URL+"/healthy", "web.example.test", time.Minute); err != nil {
		t.Error(err)
	}
}

package hubconn

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/endpoint"
)

// headStart is how long a member has to report that it is ready, before the next one is asked too.
const headStart = 250 * time.Millisecond

// readyFirst reorders members (HOST:PORT of their APIs): first one that is ready, then those that accept connections.
// A member that is cut off, or that the hub was recovered without, accepts connections and cannot serve them.
func readyFirst(ctx context.Context, config *rest.Config, members []string) []string {
	if len(members) < 2 {
		return members
	}
	ctx, found := context.WithCancel(ctx)
	defer found()
	states := make([]memberState, len(members))
	var probes sync.WaitGroup
	for i := 0; i < len(members) && ctx.Err() == nil; i++ {
		done := make(chan struct{})
		probes.Go(func() {
			defer close(done)
			if states[i] = stateOf(ctx, config, members[i]); states[i] == ready {
				found()
			}
		})
		select {
		case <-done:
		case <-time.After(headStart):
		}
	}
	probes.Wait()
	return slices.SortedStableFunc(slices.Values(members), func(a, b string) int {
		return int(states[slices.Index(members, b)] - states[slices.Index(members, a)])
	})
}

type memberState int

const (
	silent memberState = iota
	listening
	ready
)

// stateOf sends no credentials, so that it never starts a login.
func stateOf(ctx context.Context, config *rest.Config, member string) memberState {
	ctx, cancel := context.WithTimeout(ctx, endpoint.Timeout)
	defer cancel()
	conn, err := endpoint.Dialer([]string{member})(ctx, "tcp", "")
	if err != nil {
		return silent
	}
	defer func() { _ = conn.Close() }()
	tlsConfig, errTLS := rest.TLSConfigFor(rest.AnonymousClientConfig(config))
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, "https://"+member+"/readyz", nil)
	if errTLS != nil || err != nil {
		return listening
	}
	transport := &http.Transport{TLSClientConfig: tlsConfig, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	response, err := transport.RoundTrip(request)
	if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
		return listening
	}
	return ready
}

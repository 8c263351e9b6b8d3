package switchboard

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"tripod.dev/tripod/failover/traffic"
)

// toy is a load balancer with a pool for each service. This file is all that it takes.
type toy struct {
	settings struct {
		// PoolPrefix begins the name of every pool.
		PoolPrefix string `json:"poolPrefix"`
	}

	mu    sync.Mutex
	pools map[string]traffic.Route
	// trouble runs before each Switch, Withdraw and Retain, and may fail or delay it.
	trouble func(ctx context.Context, service string) error
	calls   int
}

func newToy() *toy { return &toy{pools: map[string]traffic.Route{}} }

// kind would be the toy's line in failover/traffic/builtin.
func (t *toy) kind() traffic.Kind {
	open := func(traffic.Member) (traffic.Entry, error) {
		return traffic.Entry{Driver: t, Scope: traffic.OnLeader}, nil
	}
	return traffic.Kind{Name: "Toy", Configure: func(s traffic.Settings) (traffic.Opener, error) { return open, s.Decode(&t.settings) }}
}

func (t *toy) Check(route traffic.Route) (faults []string) {
	for _, e := range route.Endpoints {
		if e.Port == 0 {
			faults = append(faults, fmt.Sprintf("spec.endpoints has %s without a port: the toy needs one", e.Address))
		}
	}
	return faults
}

func (t *toy) Switch(ctx context.Context, route traffic.Route) error {
	return t.change(ctx, route.Service, func() error {
		if had := t.pools[route.Service]; had.UID == route.UID && had.Epoch > route.Epoch {
			return traffic.ErrOlderEpoch
		}
		t.pools[route.Service] = route
		return nil
	})
}

func (t *toy) Withdraw(ctx context.Context, service string) error {
	return t.change(ctx, service, func() error { delete(t.pools, service); return nil })
}

func (t *toy) Retain(ctx context.Context, services []string) error {
	return t.change(ctx, "", func() error {
		maps.DeleteFunc(t.pools, func(service string, _ traffic.Route) bool { return !slices.Contains(services, service) })
		return nil
	})
}

func (t *toy) change(ctx context.Context, service string, f func() error) error {
	t.mu.Lock()
	trouble := t.trouble
	t.calls++
	t.mu.Unlock()
	if trouble != nil {
		if err := trouble(ctx, service); err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return f()
}

func (t *toy) have(trouble func(ctx context.Context, service string) error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trouble, t.calls = trouble, 0
}

func (t *toy) called() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.calls
}

// String has the addresses of each pool.
func (t *toy) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	pools := map[string][]string{}
	for service, route := range t.pools {
		pool := t.settings.PoolPrefix + service
		pools[pool] = nil
		for _, e := range route.Endpoints {
			pools[pool] = append(pools[pool], e.Address)
		}
	}
	return fmt.Sprint(pools)[len("map"):]
}

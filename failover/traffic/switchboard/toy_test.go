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
	mu    sync.Mutex
	pools map[string]traffic.Route
	// trouble runs before each Switch, Withdraw and Retain, and may fail or delay it.
	trouble func(ctx context.Context, service string) error
	calls   int
}

func newToy() *toy { return &toy{pools: map[string]traffic.Route{}} }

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
		pools[service] = nil
		for _, e := range route.Endpoints {
			pools[service] = append(pools[service], e.Address)
		}
	}
	return fmt.Sprint(pools)[len("map"):]
}

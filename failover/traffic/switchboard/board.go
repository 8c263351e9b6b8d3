// Package switchboard is the one watch on GlobalServices that gives each route to the traffic
// drivers that its service names. On the leader it also writes into the services' status how
// the drivers fare, and which endpoints are silent.
package switchboard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/probe"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Config of a Board.
type Config struct {
	Drivers traffic.List
	// Services lists and watches all GlobalServices, as *v1alpha1.GlobalService.
	Services cache.ListerWatcher
	// WriteStatus replaces a service's status, and fails with a conflict if the service has changed.
	WriteStatus func(ctx context.Context, service client.Object) error
	// Report returns an agent's latest report on a service, if there is one. Optional; see Board.Reported.
	Report func(g *v1alpha1.GlobalService, cluster string) (v1alpha1.ClusterRoute, bool)
	// Probes says what the leader may probe; the zero value is nothing.
	Probes probe.Config
	// Registerer takes the metrics; nil registers none.
	Registerer prometheus.Registerer
	Log        *slog.Logger
}

// Board is described in the package comment.
type Board struct {
	config   Config
	services services
	metrics  *metrics
	// lanes are those of the drivers on every member, by name.
	lanes map[string]*lane
	// reporter is nil unless the member leads.
	reporter atomic.Pointer[reporter]
}

// New starts nothing: see Run and Lead.
func New(config Config) (*Board, error) {
	if len(config.Drivers) == 0 || config.Services == nil || config.WriteStatus == nil {
		return nil, errors.New("a bug in Tripod left traffic routing without its drivers, service list or status writer. Please report the bug")
	}
	if config.Log == nil {
		config.Log = slog.Default()
	}
	b := &Board{config: config, services: newServices(config.Services), metrics: newMetrics(config.Registerer), lanes: map[string]*lane{}}
	for _, entry := range config.Drivers {
		if entry.Scope == traffic.OnEveryMember {
			b.lanes[entry.Name] = b.newLane(entry)
		}
	}
	return b, nil
}

// Refusals are the reasons to refuse a write of a service: see traffic.List.Refusals.
func (b *Board) Refusals(before, after *v1alpha1.GlobalService) []string {
	return b.config.Drivers.Refusals(before, after)
}

// Run is every member's work until ctx ends. It is called once. What the member cannot see
// for a while stays as it was seen last.
func (b *Board) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { b.services.RunWithContext(ctx); return nil })
	for _, entry := range b.config.Drivers {
		if entry.Run != nil {
			group.Go(func() error { return named(entry.Name, entry.Run(ctx)) })
		}
		if l := b.lanes[entry.Name]; l != nil {
			group.Go(func() error { return named(entry.Name, l.run(ctx)) })
		}
	}
	return group.Wait()
}

// Lead is the leader's work for one term, beside Run. It must not be called again before it has returned.
func (b *Board) Lead(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	r := b.newReporter()
	for _, entry := range b.config.Drivers {
		if entry.Scope == traffic.InClusters {
			continue
		}
		l := b.lanes[entry.Name]
		if l == nil {
			l = b.newLane(entry)
			group.Go(func() error { return named(entry.Name, l.run(ctx)) })
		}
		r.lanes = append(r.lanes, l)
	}
	b.reporter.Store(r)
	defer b.reporter.Store(nil)
	group.Go(func() error { return r.run(ctx) })
	return group.Wait()
}

// Reported makes the leader update the status of a service, given as NAMESPACE/NAME. It does not block.
func (b *Board) Reported(service string) {
	if r := b.reporter.Load(); r != nil {
		r.queue.Add(service)
	}
}

func named(driver string, err error) error {
	if err != nil {
		return fmt.Errorf("traffic driver %s: %w", driver, err)
	}
	return nil
}

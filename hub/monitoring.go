package hub

import (
	"context"
	"errors"
	"fmt"

	"tripod.dev/tripod/hub/monitor"
	"tripod.dev/tripod/hub/tracing"
)

// monitoring is what a member tells others' tools: metrics of the fleet, and traces.
type monitoring struct {
	fleet  *monitor.Collector
	tracer *tracing.Tracer
}

func (m *controllers) openMonitoring(ctx context.Context) (err error) {
	m.monitoring.fleet = monitor.New(m.committedFleet, m.logger)
	if err := m.metrics.Register(m.monitoring.fleet); err != nil {
		return fmt.Errorf("cannot register the fleet's metrics: %w", err)
	}
	m.monitoring.tracer, err = tracing.New(ctx, m.config.Tracing, tracing.Member{Name: m.config.Name, Version: Version, Registerer: m.metrics, Log: m.logger})
	return err
}

func (m *controllers) committedFleet(ctx context.Context) (fleet monitor.Fleet, err error) {
	var errs [6]error
	fleet.Clusters, _, errs[0] = m.senses.committed.Clusters(ctx)
	fleet.Datasets, _, errs[1] = m.senses.committed.Datasets(ctx)
	fleet.Services, errs[2] = m.senses.committed.GlobalServices(ctx)
	fleet.Applications, errs[3] = m.services.engine.Applications(ctx)
	fleet.Runs, errs[4] = m.services.engine.Runs(ctx)
	fleet.Placements, errs[5] = m.services.engine.Placements(ctx)
	fleet.ReleaseOrders = m.services.catalog.ReleaseOrders()
	return fleet, errors.Join(errs[:]...)
}

// traceRuns is the leader's.
func (m *controllers) traceRuns(ctx context.Context) error {
	return m.monitoring.tracer.Lead(ctx, m.services.engine.Runs)
}

package hub

import (
	"context"
	"net"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/controller"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/internal/regionloss"
	"tripod.dev/tripod/hub/reach"
	"tripod.dev/tripod/hub/rpc"
)

// regions is the member's part in the loss of a region.
type regions struct {
	*regionloss.Service
	// recovery is why the hub could not be recovered when this member started.
	recovery error
}

// recoverFromRegionLoss never fails, because operators must be able to ask the member what went wrong.
func (m *Member) recoverFromRegionLoss(ctx context.Context) error {
	m.regions.recovery = regionloss.RecoverHub(ctx, m.config.DataDir, RaftPort, Founding{Config: m.config, Logger: m.logger}.ofStore())
	if m.regions.recovery != nil {
		m.logger.Error("cannot recover the hub from the loss of a region", "error", m.regions.recovery)
	}
	return nil
}

func (m *Member) openRegions(authorizer rpc.Authorizer) {
	m.regions.Service = regionloss.New(regionloss.Config{
		DataDir: m.config.DataDir, Store: m.store, Box: m.box, Observations: m.senses.observations, Tick: m.lease.Tick, TTL: m.lease.TTL,
		Losses: func(o *regionloss.Objects, outage regionloss.Outage) []v1alpha1.DatasetLoss {
			objects := failover.Snapshot{Applications: o.Applications, Datasets: o.Datasets, Policies: o.Policies}
			return m.services.engine.RegionLosses(objects, o.Clusters, controller.RegionOutage(outage))
		},
		Dialer: net.Dialer{Control: reach.Control(m.limits.Step)}, Authorizer: authorizer,
		Client: m.client, Served: m.apiserver.Ready(), Log: m.logger,
	}, m.regions.recovery)
}

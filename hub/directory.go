package hub

import (
	"context"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/dns"
	"tripod.dev/tripod/hub/internal/directory"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// newDirectory publishes what agents store for an outage of the hub.
func (m *replica) newDirectory(drivers traffic.List) *directory.Publisher {
	config := directory.Config{
		Fleet: m.senses.committed, Interval: m.lease.Tick, Log: m.logger,
		Applied: func() (uint64, int64) { return m.store.Incarnation(), m.store.Revision() },
		DNS:     func(context.Context) (*agentv1.DNSZones, error) { return nil, nil },
	}
	for _, entry := range drivers {
		if server, ok := entry.Driver.(*dns.Server); ok {
			config.DNS = server.Export
		}
	}
	return directory.NewPublisher(config)
}

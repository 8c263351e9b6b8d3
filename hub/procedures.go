package hub

import (
	"context"

	"tripod.dev/tripod/hub/internal/carotation"
	"tripod.dev/tripod/hub/internal/restore"
)

// The operators' long procedures have packages of their own. This file wires them.

func (m *replica) openCARotation(context.Context) error {
	m.caRotation = &carotation.Rotation{
		Member: m.config.Name, APIAddress: m.config.listenOn(APIPort), RPCPort: RPCPort,
		Store: m.store, Identity: m.identity, Fleet: m.senses.committed, Agents: carotation.NewAgentProgress(m.clock), Log: m.logger,
	}
	return nil
}

func (m *Member) newKeyRotation() *keyRotation {
	return &keyRotation{
		Member: m.config.Name, ConfigFile: m.config.EncryptionConfigFile, Store: m.store, Identity: m.identity, Box: m.box,
		RewriteAll: m.apiserver.RewriteAll, RewrapFiles: m.terminals.Rewrap, Log: m.logger,
	}
}

func (m *controllers) newRestoreReview() *restore.Review {
	return &restore.Review{
		Store: m.store, Client: m.client, Fleet: m.senses.committed, Observations: m.senses.observations,
		WaitSynced: m.services.catalog.WaitSynced, Desired: m.services.renderer, Applied: m.services.reports.Latest, Log: m.logger,
	}
}

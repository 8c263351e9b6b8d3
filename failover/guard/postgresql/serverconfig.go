package postgresql

import (
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// serverConfig orders the two writers of postgresql.conf: the guard's worker, and the upkeep of a running standby.
type serverConfig struct {
	mu sync.Mutex
	// standby holds the settings in the file if they are a standby's, and is otherwise nil.
	standby *agentv1.DatabaseSettings
	// verifies is true if primary_conninfo in the file verifies the source.
	verifies bool
}

func (p *configFiles) writeServerConfig(s *agentv1.DatabaseSettings, replica bool) error {
	p.serverConfig.mu.Lock()
	defer p.serverConfig.mu.Unlock()
	if p.serverConfig.standby = nil; replica {
		p.serverConfig.standby = proto.CloneOf(s)
	}
	return p.writeServerConfigLocked(s, replica)
}

// updateSourceVerification rewrites a standby's primary_conninfo after the verification was turned on or off.
// The next reload then reconnects the WAL receiver.
func (p *configFiles) updateSourceVerification() (changed bool, _ error) {
	c := &p.serverConfig
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.standby == nil || c.verifies == p.certificates.Trust().Verifies() {
		return false, nil
	}
	if err := p.writeServerConfigLocked(c.standby, true); err != nil {
		return false, fmt.Errorf("cannot change how the standby verifies its primary: %w", err)
	}
	return true, nil
}

func (p *configFiles) writeServerConfigLocked(s *agentv1.DatabaseSettings, replica bool) error {
	verifies := p.certificates.Trust().Verifies()
	own, err := p.ownSettings(s, replica)
	if err != nil {
		return err
	}
	options := s.GetOptions()
	chosen, _ := userSettings(options) // vet has named what is left out
	if _, set := options["wal_receiver_timeout"]; !set && !replica {
		// In a primary it applies only to subscriptions, whose source can be silent while it decodes a large transaction.
		delete(chosen, "wal_receiver_timeout")
	}
	text := "# Written by tripod-guard before every start; edits are lost.\ninclude_if_exists = 'slots.conf'\n" +
		"include_if_exists = '" + inspectionFile + "'\n" +
		parameters.Format(chosen) + parameters.Format(own) + least(options[parameters.Commits])
	if p.cfg.Apart {
		text += apart
	}
	if p.cfg.Apart && !p.cfg.Listens {
		text += noNetwork
	}
	if err := p.writeIfChanged(p.configuration(), text); err != nil {
		return err
	}
	p.serverConfig.verifies = verifies
	return nil
}

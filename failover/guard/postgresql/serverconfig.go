package postgresql

import (
	"fmt"
	"sync"
	"time"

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
	// sourceChanged is when the standby got its current primary, and sparse is true if the file turns wal_init_zero off.
	sourceChanged time.Time
	sparse        bool
}

// sparsePeriod is how long a standby with a new primary creates WAL segments without filling them with zeros. A new timeline
// always needs a new segment, for which the primary's first commits wait. Later segments are filled, because that makes each flush cheaper.
const sparsePeriod = 10 * time.Second

func (c *serverConfig) wantsSparse() bool {
	return c.standby.GetPrimaryAddress() != "" && time.Since(c.sourceChanged) < sparsePeriod
}

func (p *configFiles) writeServerConfig(s *agentv1.DatabaseSettings, replica bool) error {
	p.serverConfig.mu.Lock()
	defer p.serverConfig.mu.Unlock()
	if s.GetPrimaryAddress() != p.serverConfig.standby.GetPrimaryAddress() {
		p.serverConfig.sourceChanged = time.Now()
	}
	if p.serverConfig.standby = nil; replica {
		p.serverConfig.standby = proto.CloneOf(s)
	}
	return p.writeServerConfigLocked(s, replica)
}

// refreshStandbyConfig rewrites a standby's file after sparsePeriod, and after the verification of its primary was turned on or off.
// In the second case, the next reload reconnects the WAL receiver.
func (p *configFiles) refreshStandbyConfig() (changed bool, _ error) {
	c := &p.serverConfig
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.standby == nil || c.verifies == p.certificates.Trust().Verifies() && c.sparse == c.wantsSparse() {
		return false, nil
	}
	if err := p.writeServerConfigLocked(c.standby, true); err != nil {
		return false, fmt.Errorf("cannot update the standby's postgresql.conf: %w", err)
	}
	return true, nil
}

func (p *configFiles) writeServerConfigLocked(s *agentv1.DatabaseSettings, replica bool) error {
	verifies, sparse := p.certificates.Trust().Verifies(), p.serverConfig.wantsSparse()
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
	if _, set := chosen["wal_init_zero"]; !set && sparse {
		chosen["wal_init_zero"] = "off"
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
	p.serverConfig.verifies, p.serverConfig.sparse = verifies, sparse
	return nil
}

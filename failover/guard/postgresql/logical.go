package postgresql

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/durable"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// slotSettings are what PostgreSQL 17 needs to keep logical slots on its standbys: a standby
// receives through its slot, and a primary decodes only what its sync set has.
func slotSettings(s *agentv1.DatabaseSettings, replica bool) map[string]string {
	switch {
	case !parameters.SynchronizesSlots(s.GetOptions()):
		return nil
	case replica:
		return map[string]string{"primary_slot_name": wal.SlotOf(s.GetCluster())}
	}
	var slots []string
	for _, standby := range awaited(s) {
		slots = append(slots, wal.SlotOf(standby))
	}
	return map[string]string{"synchronized_standby_slots": strings.Join(slots, ",")}
}

// dropLogicalSlots is for a stopped primary that becomes a replica. Its slots would stand still,
// hold back the new primary's vacuum, and give a consumer old changes after the next move.
func (p *place) dropLogicalSlots() error {
	const database = 80 // its offset in a slot's state; a physical slot has none
	states, _ := filepath.Glob(p.data("pg_replslot", "*", "state"))
	for _, path := range states {
		state, err := nofollow.ReadFile(path)
		if err != nil {
			return err
		}
		if len(state) < database+4 || binary.NativeEndian.Uint32(state[database:]) == 0 {
			continue
		}
		slot := filepath.Dir(path)
		fmt.Fprintln(os.Stderr, "tripod-guard: this replica is no longer the primary, so it drops its logical replication slot", filepath.Base(slot))
		// PostgreSQL removes such a folder at its start.
		if err := os.Rename(slot, slot+".tmp"); err != nil {
			return err
		}
	}
	return durable.SyncDir(p.data("pg_replslot"))
}

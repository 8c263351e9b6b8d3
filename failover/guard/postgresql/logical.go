package postgresql

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/retry"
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

// logicalSlots returns the directories of the logical replication slots.
func (p *volumeFiles) logicalSlots() (slots []string, _ error) {
	const database = 80 // its offset in a slot's state; a physical slot has none
	states, _ := filepath.Glob(p.data("pg_replslot", "*", "state"))
	for _, path := range states {
		state, err := nofollow.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if len(state) >= database+4 && binary.NativeEndian.Uint32(state[database:]) != 0 {
			slots = append(slots, filepath.Dir(path))
		}
	}
	return slots, nil
}

// dropLogicalSlots is for a stopped primary that becomes a replica. Its slots would stand still,
// hold back the new primary's vacuum, and give a consumer old changes after the next move.
func (p *volumeFiles) dropLogicalSlots() error {
	slots, err := p.logicalSlots()
	if err != nil {
		return err
	}
	for _, slot := range slots {
		fmt.Fprintln(os.Stderr, "tripod-guard: this replica is no longer the primary, so it drops its logical replication slot", filepath.Base(slot))
		// PostgreSQL removes such a folder at its start.
		if err := os.Rename(slot, slot+".tmp"); err != nil {
			return err
		}
	}
	return durable.SyncDir(p.data("pg_replslot"))
}

// consumerGrace is how long the consumers of logical slots may delay a shutdown. It adds to a switchover's write pause.
const consumerGrace = 2 * time.Second

const consumerSignalInterval = 100 * time.Millisecond

// consumerStopper returns a function that ends the walsenders of logical slots after consumerGrace. PostgreSQL writes its
// shutdown checkpoint only after each consumer has confirmed all changes, which one that hangs or flushes late never does.
// It must be called before the shutdown, while the server accepts connections.
func (e *Engine) consumerStopper(ctx context.Context) func(context.Context) {
	var senders []int
	if slots, _ := e.logicalSlots(); len(slots) > 0 {
		ctx, cancel := context.WithTimeout(ctx, consumerGrace)
		defer cancel()
		const query = "SELECT coalesce(json_agg(active_pid), '[]') FROM pg_replication_slots WHERE slot_type = 'logical' AND active"
		if err := e.queryJSON(ctx, "postgres", query, &senders); err != nil {
			fmt.Fprintln(os.Stderr, "tripod-guard: the shutdown may be slow, because the logical replication clients could not be listed:", err)
		}
	}
	postmaster := e.child.Pid
	return func(ctx context.Context) {
		if len(senders) == 0 || retry.Sleep(ctx, consumerGrace) != nil {
			return
		}
		// After the first SIGTERM, a walsender sends an error to its client. If the socket is full, only another SIGTERM ends that write.
		reported := map[int]bool{}
		retry.Every(ctx, consumerSignalInterval, func() {
			for pid, title := range process.ChildTitles(postmaster) {
				if !slices.Contains(senders, pid) || !walSenderTitle.MatchString(title) {
					continue
				}
				if !reported[pid] {
					fmt.Fprintln(os.Stderr, "tripod-guard: disconnecting a logical replication client that delays the shutdown, process", pid)
					reported[pid] = true
				}
				_ = syscall.Kill(pid, syscall.SIGTERM)
			}
		})
	}
}

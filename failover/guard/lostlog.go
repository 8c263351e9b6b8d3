package guard

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A primary can lose the end of its log: its volume is restored from a snapshot, somebody deletes log files, or the storage
// drops flushed writes. If it then started, it would serve without acknowledged transactions, and a PostgreSQL standby
// would overwrite its own WAL with the primary's. So a primary that restarts is first compared with its standbys.

// standbyTimeout is how long a restart waits for a standby's answer. A standby that gives none is not compared.
const standbyTimeout = 2 * time.Second

// LogComparer compares a stopped primary with its running standbys. Only its engine reads the positions.
type LogComparer interface {
	// StandbyPosition returns how much of the log the standby at address has applied. Calls may be concurrent.
	StandbyPosition(ctx context.Context, address string) (string, error)
	// LostLog describes what the replica lacks to reach one of the positions, if that position continues its own log.
	// Otherwise it returns "".
	LostLog(ctx context.Context, positions []string) (string, error)
}

// restartCheck compares a primary with its standbys before it restarts. Only the guard's worker uses it.
type restartCheck struct {
	comparer LogComparer
	// positions has each standby's last answer in epoch, so that a refused start stays refused while the standby is unreachable.
	epoch     int64
	positions map[string]string
}

// restartWitnesses returns the addresses of the standbys that have acknowledged this replica's commits in epoch.
func restartWitnesses(m Memory, peers []*agentv1.DatasetPeer, epoch int64) (addresses []string) {
	if m.Held != epoch {
		return nil
	}
	for _, peer := range peers {
		if slices.Contains(m.WaitsFor, peer.GetCluster()) || slices.Contains(m.Alternates, peer.GetCluster()) {
			addresses = append(addresses, peer.GetAddress())
		}
	}
	return addresses
}

// run fails if one of the standbys has applied a part of the log that the primary no longer has.
func (r *restartCheck) run(ctx context.Context, epoch int64, standbys []string) error {
	if r.comparer == nil || len(standbys) == 0 {
		return nil
	}
	if r.epoch != epoch || r.positions == nil {
		r.epoch, r.positions = epoch, map[string]string{}
	}
	if r.ask(ctx, standbys); len(r.positions) == 0 {
		return ctx.Err()
	}
	lost, err := r.comparer.LostLog(ctx, slices.Collect(maps.Values(r.positions)))
	if err != nil {
		slog.Warn("cannot compare the primary's log with its standbys before the restart", "error", err)
		return ctx.Err()
	}
	if lost != "" {
		return fmt.Errorf("the primary has lost %s, which a standby has applied. Its volume was probably restored or damaged. "+
			"Fail over to keep that data, or see \"A primary that has lost data\" in docs/failures.md", lost)
	}
	r.positions = nil
	return nil
}

func (r *restartCheck) ask(ctx context.Context, standbys []string) {
	ctx, cancel := context.WithTimeout(ctx, standbyTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex
	for _, address := range standbys {
		asking.Go(func() {
			position, err := r.comparer.StandbyPosition(ctx, address)
			if err != nil {
				slog.Warn("cannot read a standby's position before the primary's restart", "standby", address, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			r.positions[address] = position
		})
	}
	asking.Wait()
}

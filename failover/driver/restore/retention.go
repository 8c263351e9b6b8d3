package restore

import (
	"context"
	"time"
)

// holdEvery is well below the hour between two garbage collections of Velero.
const holdEvery = time.Minute

// holdBackups keeps Velero from expiring backups of earlier releases until ctx ends. It runs in
// the agent, so it also works while the hub or the cluster that took the backups is unreachable.
func (d *Driver) holdBackups(ctx context.Context) {
	ticker := time.NewTicker(holdEvery)
	defer ticker.Stop()
	for failing := false; ; {
		round, cancel := context.WithTimeout(ctx, holdEvery)
		err := d.cluster.HoldLegacyBackups(round)
		cancel()
		if err != nil && !failing && ctx.Err() == nil {
			d.log.Warn("cannot extend the retention of backups taken by an earlier Tripod release, so Velero may delete them when their TTL ends; retrying",
				"error", err)
		}
		failing = err != nil
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

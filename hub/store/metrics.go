package store

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"tripod.dev/tripod/hub/store/fsm"
)

// registerMetrics publishes the metrics of s.
func registerMetrics(m *fsm.Metrics, r prometheus.Registerer, s *Store) error {
	if r == nil {
		return nil
	}
	gauge := func(name, help string, f func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "tripod", Subsystem: "store", Name: name, Help: help}, f)
	}
	var errs []error
	for _, c := range append(m.Collectors(),
		gauge("leader", "1 if this hub member is the Raft leader.", func() float64 {
			if s.IsLeader() {
				return 1
			}
			return 0
		}),
		gauge("term", "Raft term.", func() float64 { return float64(s.raft.CurrentTerm()) }),
		gauge("applied_index", "Index of the last applied Raft entry.", func() float64 { return float64(s.AppliedIndex()) }),
		gauge("commit_index", "Index of the last Raft entry known to be committed.", func() float64 { return float64(s.raft.CommitIndex()) }),
		gauge("revision", "Revision of the key-value state.", func() float64 { return float64(s.Revision()) }),
		gauge("command_level", "Replication format version (Raft command set level) in use on this member.", func() float64 { return float64(s.Level()) }),
		gauge("command_level_understood", "Highest replication format version that this member's binary supports.", func() float64 {
			return float64(s.Understands())
		}),
		gauge("compacted_revision", "Revision up to which the history was compacted.", func() float64 { return float64(s.machine.KV.FirstRev()) }),
		gauge("db_bytes", "Size of the database file.", func() float64 { size, _ := s.Maintenance().Size(); return float64(size) }),
		gauge("db_in_use_bytes", "Part of the database file in use.", func() float64 { _, used := s.Maintenance().Size(); return float64(used) }),
		gauge("quota_bytes", "Limit on the bytes in use in the database file.", func() float64 { return float64(s.cfg.Quota) }),
		gauge("no_space", "1 while this member rejects writes that add data, because of the quota or a full disk.", func() float64 {
			if s.space.Short() || s.machine.Full.Load() {
				return 1
			}
			return 0
		}),
		gauge("data_differ", "1 while this member's data differs from another member's and no majority agrees on which is correct.", func() float64 {
			if s.Maintenance().Differs() {
				return 1
			}
			return 0
		}),
		gauge("relayed_peers", "Hub members that this member cannot reach directly, "+
			"so that a third member relays their Raft traffic.", func() float64 { return float64(len(s.Relays())) }),
		gauge("disk_free_bytes", "Free space under the data directory.", func() float64 { return float64(s.space.Free.Load()) }),
	) {
		errs = append(errs, r.Register(c))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("store: register metrics: %w", err)
	}
	return nil
}

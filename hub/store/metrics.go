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
		gauge("leader", "Whether this hub member is the Raft leader (1) or not (0).", func() float64 {
			if s.IsLeader() {
				return 1
			}
			return 0
		}),
		gauge("term", "Current Raft term of this hub member. The term increases with each leader election.",
			func() float64 { return float64(s.raft.CurrentTerm()) }),
		gauge("applied_index", "Index of the last Raft log entry applied to this hub member's database.",
			func() float64 { return float64(s.AppliedIndex()) }),
		gauge("commit_index", "Index of the last Raft log entry that this hub member knows to be committed.",
			func() float64 { return float64(s.raft.CommitIndex()) }),
		gauge("revision", "Current revision of this hub member's database. As in etcd, the revision increases with each write.",
			func() float64 { return float64(s.Revision()) }),
		gauge("command_level", "Feature level that this hub member uses. The level rises after all members have been upgraded.",
			func() float64 { return float64(s.Level()) }),
		gauge("command_level_understood", "Highest feature level that this member's tripod-hub binary supports.", func() float64 {
			return float64(s.Understands())
		}),
		gauge("compacted_revision", "Revision up to which the history in the hub's database has been compacted. Older revisions cannot be read or watched.",
			func() float64 { return float64(s.machine.KV.FirstRev()) }),
		gauge("db_bytes", "Size of this hub member's database file in bytes, including free pages.",
			func() float64 { size, _ := s.Maintenance().Size(); return float64(size) }),
		gauge("db_in_use_bytes", "Bytes of this hub member's database file that hold data. Defragmentation reclaims the rest.",
			func() float64 { _, used := s.Maintenance().Size(); return float64(used) }),
		gauge("quota_bytes", "Size quota of the hub's database in bytes. When usage exceeds it, writes that add data are rejected.",
			func() float64 { return float64(s.cfg.Quota) }),
		gauge("no_space", "Set to 1 while this hub member rejects writes that add data, because the database exceeds its quota or the disk is full.",
			func() float64 {
				if s.space.Short() || s.machine.Full.Load() {
					return 1
				}
				return 0
			}),
		gauge("data_differ", "Set to 1 while this hub member's data differs from another member's and no majority agrees on which is correct.",
			func() float64 {
				if s.Maintenance().Differs() {
					return 1
				}
				return 0
			}),
		gauge("relayed_peers", "Number of hub members that this member cannot reach directly, so that a third member relays their Raft traffic.",
			func() float64 { return float64(len(s.Relays())) }),
		gauge("disk_free_bytes", "Free bytes on the file system that holds this hub member's data directory.",
			func() float64 { return float64(s.space.Free.Load()) }),
	) {
		errs = append(errs, r.Register(c))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("cannot register metrics: %w", err)
	}
	return nil
}

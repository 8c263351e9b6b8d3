package targets

import (
	"fmt"
	"time"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// StatedLoss returns the data loss that operators have accepted for a promotion of target, and false if their statement
// does not cover it. It replaces the sync set as well, because the lost hub members may have committed another one.
//
// The statement also covers a target that is itself lost. An earlier run can then finish its fence and be replaced.
func StatedLoss(s *snapshot.Snapshot, d *v1alpha1.Dataset, source, target string) (v1alpha1.LossEstimate, bool) {
	if !s.Attested(source) {
		return v1alpha1.LossEstimate{}, false
	}
	stated, declared := s.StatedLoss(d), s.Index().RegionLoss.Spec.RegionLoss
	switch {
	case stated == nil, stated.Target != target && !s.Attested(target):
		return v1alpha1.LossEstimate{}, false
	case stated.Seconds == nil:
		return snapshot.UnboundedLoss(fmt.Sprintf("the hub does not know how far cluster %s was behind when region %s stopped", target, declared.Region)), true
	}
	since := declared.StoppedAt.Add(-time.Duration(*stated.Seconds) * time.Second)
	if s.TraitsOf(d).FromBackup {
		if startedAt, known := BackupTime(s, d, target); !known || startedAt.Before(since) {
			return v1alpha1.LossEstimate{}, false
		}
	}
	return v1alpha1.LossEstimate{Possible: true, Seconds: *stated.Seconds,
		Message: fmt.Sprintf("dataset %s may lose the writes that region %s acknowledged between %s and its stop",
			snapshot.Key(d), declared.Region, since.UTC().Format(time.RFC3339))}, true
}

// BackupTime returns the start of the backup that target restores, or would restore.
func BackupTime(s *snapshot.Snapshot, d *v1alpha1.Dataset, target string) (time.Time, bool) {
	if r := d.Status.Restoring(); r != nil && d.Status.Primary == target {
		return r.StartedAt.Time, true
	}
	b, why := backups.Choose(s, d, target, "")
	if why != "" {
		return time.Time{}, false
	}
	return b.StartedAt.Time, true
}

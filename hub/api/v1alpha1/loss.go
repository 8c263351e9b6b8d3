package v1alpha1

import (
	"cmp"
	"slices"
)

// AcceptedBy is true if the loss does not exceed what an approval accepts. accepted is nil if the approval accepts no
// loss. An unbounded loss must be accepted explicitly, with the extent Unknown.
func (l *LossEstimate) AcceptedBy(accepted *AcceptedLoss) bool {
	if l == nil || !l.Possible {
		return true
	}
	return accepted != nil && accepted.Seconds >= l.Seconds && (l.Extent != LossUnknown || accepted.Extent == LossUnknown)
}

// PossibleLoss returns the time span in which the writes that a run may have lost were
// acknowledged. That is UnknownLossSeconds if nothing bounds it.
func (s *RecoveryRunStatus) PossibleLoss() (seconds int64, possible bool) {
	if s.Loss == nil || !s.Loss.Possible {
		return 0, false
	}
	for _, d := range s.Datasets {
		seconds = max(seconds, *cmp.Or(d.LossSeconds, &s.Loss.Seconds))
	}
	// A standby of the quorum may have come back before anybody accepted the loss.
	return seconds, seconds > 0 || s.Timeline.ApprovedAt != nil
}

// LossBound is a run's RPO. bounded is false if nothing bounds the loss, or if the old primary of
// a failover may have acknowledged writes without waiting for its standby.
func (s *RecoveryRunStatus) LossBound() (seconds int64, bounded bool) {
	if seconds, possible := s.PossibleLoss(); possible {
		return seconds, seconds < UnknownLossSeconds
	}
	return 0, s.Timeline.ClosingAt != nil || !slices.ContainsFunc(s.Datasets, func(d RunDataset) bool { return d.Unenforced != "" })
}

// LostMoreThan is true if a run has missed an RPO. Any possible loss misses an RPO of 0.
func (s *RecoveryRunStatus) LostMoreThan(rpoSeconds int64) bool {
	lost, possible := s.PossibleLoss()
	return possible && (rpoSeconds == 0 || lost > rpoSeconds)
}

// MayHaveLost is true if a run has a possible loss in one Dataset, and not only those of another. After the
// loss of a region, the hub's sync set may be outdated, so that the Dataset's own record of lossless epochs does not count.
func (s *RecoveryRunStatus) MayHaveLost(d *Dataset, rd RunDataset, regionLost bool) bool {
	_, possible := s.PossibleLoss()
	return possible && (regionLost || !slices.Contains(d.Status.LosslessEpochs, rd.Epoch))
}

package release

import (
	"cmp"
	"slices"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// VerifyRollback lists the clusters that a stopped release has returned to the stable revision, until each has been healthy.
// An order verifies its own rollback. Call it after Assign, with the committed status. Fleet must have the clusters' health
// if that status lists any. The result is that of Retain.
func (s Step) VerifyRollback(committed *v1alpha1.ReleaseStatus, timers *Timers) time.Duration {
	s.PendingRollbacks = nil
	if s.InProgress() || committed.Order != nil {
		timers.rollbackSince = time.Time{}
		return 0
	}
	since := cmp.Or(timers.rollbackSince, s.Now)
	rest := s.remaining(since, DeadlineSeconds(s.Policy))
	for _, c := range s.Fleet {
		had := committed.AssignedTo(c.Name)
		i := slices.IndexFunc(committed.PendingRollbacks, func(r v1alpha1.PendingRollback) bool { return r.Cluster == c.Name })
		switch {
		case c.Unavailable != "":
		case had != 0 && had != s.AssignedTo(c.Name):
			s.PendingRollbacks = append(s.PendingRollbacks, v1alpha1.PendingRollback{Cluster: c.Name, Message: "The cluster has not confirmed it"})
		case i >= 0 && c.Unhealthy != "":
			overdue := rest <= 0 || committed.PendingRollbacks[i].Overdue
			s.PendingRollbacks = append(s.PendingRollbacks, v1alpha1.PendingRollback{Cluster: c.Name, Message: c.Unhealthy, Overdue: overdue})
		}
	}
	if len(s.PendingRollbacks) == 0 {
		timers.rollbackSince = time.Time{}
		return 0
	}
	timers.rollbackSince = since
	return max(rest, 0)
}

package traffic

import (
	"time"

	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DrainOverdue is true when a pooler's time to pause has passed since a run's drain began. A clock that has run backwards counts too.
func DrainOverdue(s *snapshot.Snapshot, drain *v1alpha1.RunStep, pooler *v1alpha1.ProxyPooler) bool {
	passed := s.Now.Sub(drain.StartedAt.Time)
	return passed >= time.Duration(pooler.DrainSeconds)*time.Second || passed < -time.Second
}

// poolerPause returns the UID of the run for which a service's poolers must hold new transactions, or is empty. The pause
// follows from the run's committed state, so it cannot outlast the run.
func poolerPause(s *snapshot.Snapshot, datasets []*v1alpha1.Dataset, g *v1alpha1.GlobalService, suspended bool) string {
	if g.Pooler() == nil || len(datasets) == 0 {
		return ""
	}
	app := s.ApplicationOf(datasets[0])
	if app == nil {
		return ""
	}
	for _, run := range outages.MovesOf(s, app) {
		drain := snapshot.FindStep(&run.Status, snapshot.StepDrain, "")
		if drain == nil || drain.State == v1alpha1.StepFailed {
			continue
		}
		switch run.Status.Phase {
		case v1alpha1.RunClosing, v1alpha1.RunFencing, v1alpha1.RunPromoting, v1alpha1.RunReturning:
			return string(run.UID)
		}
		// The run may have found another reason to wait since its drain began.
		if suspended || !run.Changed() && s.Now.Sub(drain.StartedAt.Time) < time.Duration(g.Pooler().DrainSeconds)*time.Second+s.Config.Fresh {
			return string(run.UID)
		}
	}
	return ""
}

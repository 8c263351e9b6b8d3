package targetchecks

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// defaultReplaySeconds is the replay time that is allowed if an application has no RTO objective.
const defaultReplaySeconds = 30

// Replicas returns the databases' own checks of what a promotion requires. The deciding checks
// determine whether a target is ready. Warnings and the primary's checks are advisory.
func Replicas(s *snapshot.Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) (deciding, advisory []v1alpha1.PreflightCheck) {
	for _, d := range datasets {
		for _, m := range d.Spec.Members {
			o, ok := snapshot.FreshObservation(s, d, m.Cluster)
			if !ok {
				continue
			}
			for _, found := range slices.Concat(replayCheck(app, o), o.Checks) {
				c := NewCheck(found.Name, m.Cluster)
				if found.Problem != "" {
					if Fail(&c, "dataset "+d.Name+": "+found.Problem); found.Advisory {
						c.Result = v1alpha1.PreflightWarning
					}
				}
				if c.Result == v1alpha1.PreflightFailed && m.Cluster != d.Status.Primary {
					deciding = append(deciding, c)
				} else {
					advisory = append(advisory, c)
				}
			}
		}
	}
	return deciding, advisory
}

func replayCheck(app *v1alpha1.Application, o snapshot.Observed) []snapshot.CopyCheck {
	if o.ReplayMillis == nil {
		return nil
	}
	c := snapshot.CopyCheck{Name: "Replay"}
	if allowed := int64(cmp.Or(app.Spec.Objectives.RTOSeconds, defaultReplaySeconds)); *o.ReplayMillis > allowed*1000 {
		c.Problem = fmt.Sprintf(
			"a failover to this replica would be slow, because it must first replay WAL or binlog for more than %d s. To see the progress, run tripodctl apps", allowed)
	}
	return []snapshot.CopyCheck{c}
}

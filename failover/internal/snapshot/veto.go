package snapshot

import "tripod.dev/tripod/hub/api/v1alpha1"

// IsAutomaticFailover is true for a failover that the engine started for an outage.
func IsAutomaticFailover(run *v1alpha1.RecoveryRun) bool {
	return run.Spec.Requester == "" && run.Spec.Action == v1alpha1.ActionFailover
}

// StillCoversOutage is true for a finished run that still covers its outage.
func StillCoversOutage(run *v1alpha1.RecoveryRun) bool {
	return Finished(run.Status.Phase) && IsAutomaticFailover(run) && (run.Spec.ForPlan() || wasRejected(run))
}

// Rejection is a user's or a hook's rejection of an automatic failover.
type Rejection struct {
	Run *v1alpha1.RecoveryRun
	// Epoch is the epoch that the role change would have had, or 0 if the run ended before that was
	// planned.
	Epoch int64
	Why   string
}

func isRejection(reason string) bool {
	return reason == ReasonRejected || reason == ReasonAborted || reason == ReasonHookFailed
}

func wasRejected(run *v1alpha1.RecoveryRun) bool {
	return run.Status.Phase == v1alpha1.RunAborted && isRejection(run.Status.Reason)
}

// addRejections indexes the rejections of an automatic run.
func (ix *index) addRejections(r *v1alpha1.RecoveryRun) {
	whole := Rejection{Run: r, Why: r.Status.Message}
	for i := range r.Status.Applications {
		switch a := &r.Status.Applications[i]; {
		case a.State == v1alpha1.ApplicationFailed && isRejection(a.Reason):
			ix.Rejections[EntryKey(a)] = append(ix.Rejections[EntryKey(a)], Rejection{r, a.Epoch, a.Message})
		case wasRejected(r):
			ix.Rejections[EntryKey(a)] = append(ix.Rejections[EntryKey(a)], Rejection{r, a.Epoch, whole.Why})
		}
	}
	switch {
	case !wasRejected(r):
	case !r.Spec.ForPlan():
		for _, rd := range r.Status.Datasets {
			whole.Epoch = max(whole.Epoch, rd.Epoch)
		}
		app := ApplicationKey(r.Spec.Application)
		ix.Rejections[app] = append(ix.Rejections[app], whole)
	case len(r.Status.Applications) == 0:
		ix.PlanRejections[r.Spec.Plan] = append(ix.PlanRejections[r.Spec.Plan], whole)
	}
}

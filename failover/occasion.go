package failover

import (
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Which loss a run is for. A loss lasts until its cluster is heard again, and the run's
// application has no faulty primary there. A failover is for
// the present loss of each cluster that it leaves, until status.alive names the cluster.
// That mark is committed, so the answer needs no clock and outlasts the leader.

// byEngine is true for a failover that the engine decided upon for a loss.
func byEngine(run *v1alpha1.RecoveryRun) bool {
	return run.Spec.Requester == "" && run.Spec.Action == v1alpha1.ActionFailover
}

// occasions says which loss a run, or a word against it, is for.
type occasions struct{ *Snapshot }

func (s *Snapshot) occasion() occasions { return occasions{s} }

// leftBy is true for a cluster in the place that a run leaves.
func (s occasions) leftBy(run *v1alpha1.RecoveryRun, cluster string) bool {
	c, _ := s.Fleet.Cluster(cluster)
	c.Name = cluster // it may have been removed from the fleet
	return anywhere(run.Spec.Leaves()) || within(c, run.Spec.From)
}

// answers is true when a run is for the present loss of a cluster.
func (s occasions) answers(run *v1alpha1.RecoveryRun, cluster string) bool {
	return run.Spec.Action == v1alpha1.ActionFailover && !slices.Contains(run.Status.Alive, cluster) && s.leftBy(run, cluster) && !s.alive(run, cluster)
}

// answered are the clusters whose present loss a run is for.
func (s occasions) answered(run *v1alpha1.RecoveryRun) []string {
	var lost []string
	for _, c := range s.Fleet.Clusters {
		if s.answers(run, c.Name) {
			lost = append(lost, c.Name)
		}
	}
	return lost
}

// heard is true when a hub member has just had a heartbeat of the cluster. The class Healthy
// says less: a member that has just started counts every lease from its start.
func (s occasions) heard(cluster string) bool {
	for _, age := range s.Fleet.Sightings[cluster].HeardBy {
		if age <= s.Config.Suspect {
			return true
		}
	}
	return false
}

// alive is true for a cluster that is not lost now, as far as a run is concerned. An order
// that comes while the lease still runs was not given for a loss.
func (s occasions) alive(run *v1alpha1.RecoveryRun, cluster string) bool {
	return (s.heard(cluster) || !byEngine(run) && untouched(run) && !s.Fleet.Sightings[cluster].LeaseOver) && !s.failing(run, cluster)
}

// failing is true while a primary of the run's application has a fault in the cluster.
func (s occasions) failing(run *v1alpha1.RecoveryRun, cluster string) bool {
	app := s.application(applicationKey(run.Spec.Application))
	return app != nil && slices.ContainsFunc(s.datasetsOf(app), func(d *v1alpha1.Dataset) bool {
		return d.Status.Primary == cluster && s.failures().primaryFaulty(d)
	})
}

// revived are the clusters that status.alive of a failover lacks.
func (s occasions) revived(run *v1alpha1.RecoveryRun) []string {
	if run.Spec.Action != v1alpha1.ActionFailover {
		return nil
	}
	var names []string
	for _, c := range s.Fleet.Clusters {
		if (anywhere(run.Spec.Leaves()) || within(c, run.Spec.From)) && !slices.Contains(run.Status.Alive, c.Name) && s.alive(run, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// witness journals which clusters were found alive.
func (j *journal) witness() {
	j.status().Alive = append(j.status().Alive, j.of.occasion().revived(j.of.was.Run)...)
}

// echoes is true for a run that has ended and still counts for its loss.
func echoes(run *v1alpha1.RecoveryRun) bool {
	return Finished(run.Status.Phase) && byEngine(run) && (run.Spec.ForPlan() || turnedDown(run))
}

// veto is the word of a person or a hook against a failover that the engine had decided upon.
type veto struct {
	run *v1alpha1.RecoveryRun
	// epoch that the role change would have had; 0 if the run ended before that was planned.
	epoch int64
	why   string
}

func saysNo(reason string) bool {
	return reason == ReasonRejected || reason == ReasonAborted || reason == ReasonHookFailed
}

func turnedDown(run *v1alpha1.RecoveryRun) bool {
	return run.Status.Phase == v1alpha1.RunAborted && saysNo(run.Status.Reason)
}

// vetoesTo are the words against failovers of an application, for whatever loss.
func (s occasions) vetoesTo(app *v1alpha1.Application) []veto {
	ix := s.indexed()
	vetoes := ix.vetoes[key(app)]
	if plan := s.planning().automaticPlan(app); plan != nil {
		return slices.Concat(vetoes, ix.planVetoes[plan.Name])
	}
	return vetoes
}

// noteVetoes files what was said against a run of the engine.
func (ix *index) noteVetoes(r *v1alpha1.RecoveryRun) {
	whole := veto{run: r, why: r.Status.Message}
	for i := range r.Status.Applications {
		switch a := &r.Status.Applications[i]; {
		case a.State == v1alpha1.ApplicationFailed && saysNo(a.Reason):
			ix.vetoes[entryKey(a)] = append(ix.vetoes[entryKey(a)], veto{r, a.Epoch, a.Message})
		case turnedDown(r):
			ix.vetoes[entryKey(a)] = append(ix.vetoes[entryKey(a)], veto{r, a.Epoch, whole.why})
		}
	}
	switch {
	case !turnedDown(r):
	case !r.Spec.ForPlan():
		for _, rd := range r.Status.Datasets {
			whole.epoch = max(whole.epoch, rd.Epoch)
		}
		app := applicationKey(r.Spec.Application)
		ix.vetoes[app] = append(ix.vetoes[app], whole)
	case len(r.Status.Applications) == 0:
		ix.planVetoes[r.Spec.Plan] = append(ix.planVetoes[r.Spec.Plan], whole)
	}
}

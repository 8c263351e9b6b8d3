package readiness

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// assessObjectives writes the condition ObjectivesMet, which no decision reads.
func assessObjectives(s *snapshot.Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) {
	if app.Spec.Objectives == (v1alpha1.Objectives{}) {
		meta.RemoveStatusCondition(&app.Status.Conditions, v1alpha1.ConditionObjectivesMet)
		return
	}
	c := metav1.Condition{Type: v1alpha1.ConditionObjectivesMet, ObservedGeneration: app.Generation, LastTransitionTime: metav1.NewTime(s.Now)}
	c.Status, c.Reason, c.Message = evaluateObjectives(s, app, datasets)
	meta.SetStatusCondition(&app.Status.Conditions, c)
}

func evaluateObjectives(s *snapshot.Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) (status metav1.ConditionStatus, reason, message string) {
	rto, rpo := app.Spec.Objectives.RTOSeconds, app.Spec.Objectives.RPOSeconds
	for _, d := range datasets {
		if rpo != nil && !hasCopyWithin(s, d, int64(*rpo)) {
			return metav1.ConditionFalse, "RPOAtRisk",
				fmt.Sprintf("a failover now could lose more data than allowed, because no standby or backup of dataset %s is known to be within the RPO of %d s. "+
					"See tripodctl preflight %s", d.Name, *rpo, snapshot.Key(app))
		}
	}
	run := outages.LastMeasuredMove(s, app)
	if reason, message := applicationMisses(s, app, run); reason != "" {
		return metav1.ConditionFalse, reason, message
	}
	switch {
	case run == nil && rto > 0:
		return metav1.ConditionUnknown, "NotMeasured", fmt.Sprintf("it is unknown whether the application meets its RTO, "+
			"because no switchover or failover has been timed yet. To measure it: tripodctl switchover %s", snapshot.Key(app))
	case run == nil:
		return metav1.ConditionTrue, "Met", "every dataset has a replica that is recent enough to meet the RPO"
	}
	m := run.Status.Measured
	took, action := m.RTO(), strings.ToLower(string(run.Spec.Action))
	switch {
	case rpo != nil && run.Status.LostMoreThan(int64(*rpo)):
		return metav1.ConditionFalse, "RPOMissed",
			fmt.Sprintf("the last %s missed the RPO of %d s. Its data loss was %s. See tripodctl report %s", action, *rpo, m.RPO, run.Name)
	case rto > 0 && snapshot.ParseSeconds(took) > time.Duration(rto)*time.Second:
		return metav1.ConditionFalse, "RTOMissed",
			fmt.Sprintf("the last %s missed the RTO of %d s, because it took %s s. See tripodctl report %s", action, rto, took, run.Name)
	}
	application := "The application's recovery was not measured"
	if served := m.ApplicationRTO(); served != "" {
		application = "The application served after " + served + " s"
	}
	return metav1.ConditionTrue, "Met", fmt.Sprintf("the last %s met the recovery objectives. Run %s took %s s, and its data loss was %s. %s",
		action, run.Name, took, m.RPO, application)
}

// applicationMisses compares the RTO with the application's last move, which may be nil, and with a later outage.
func applicationMisses(s *snapshot.Snapshot, app *v1alpha1.Application, run *v1alpha1.RecoveryRun) (reason, message string) {
	rto, outage := time.Duration(app.Spec.Objectives.RTOSeconds)*time.Second, lastOutage(app)
	switch {
	case run != nil && run.Status.Serving == v1alpha1.ResultNotServing:
		return snapshot.ReasonNotServing, "the application did not serve after its last move. See tripodctl report " + run.Name
	case rto == 0:
	case run != nil && snapshot.ParseSeconds(run.Status.Measured.ApplicationRTO()) > rto:
		return "RTOMissed", fmt.Sprintf("the last move missed the RTO of %v, because the application served only after %s s. See tripodctl report %s",
			rto, run.Status.Measured.ApplicationRTO(), run.Name)
	case outage == nil || outage.Source != v1alpha1.OutageOfProbe || outage.Duration(s.Now) <= rto:
	case run == nil || outage.EndedAt == nil || outage.EndedAt.After(run.Status.Timeline.RoutedAt.Time):
		return snapshot.ReasonOutageTooLong, fmt.Sprintf("the outage that began at %s was longer than the RTO of %v. See tripodctl compliance",
			outage.StartedAt.UTC().Format(time.RFC3339), rto)
	}
	return "", ""
}

// hasCopyWithin is true if a standby is in the sync set, or lags by at most the given seconds. Only the
// sync set guarantees 0.
func hasCopyWithin(s *snapshot.Snapshot, d *v1alpha1.Dataset, seconds int64) bool {
	if app := s.ApplicationOf(d); s.TraitsOf(d).FromBackup && app != nil {
		return slices.ContainsFunc(s.Index().Policies[snapshot.Key(app)], func(p *v1alpha1.BackupPolicy) bool {
			return backups.Within(s, p, time.Duration(seconds)*time.Second)
		})
	}
	return slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool {
		o, fresh := snapshot.FreshObservation(s, d, m.Cluster)
		lag := o.SecondsBehind()
		return m.Cluster != d.Status.Primary && (snapshot.Synchronous(d, m.Cluster) || seconds > 0 && fresh && lag != nil && *lag <= seconds)
	})
}

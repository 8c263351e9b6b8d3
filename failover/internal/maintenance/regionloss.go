package maintenance

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// An evacuation with a statement recovers from the loss of its region (docs/safety.md#a-lost-region). It returns like a
// maintenance.

func (x *Run) evacuates() bool { return x.Committed.Run.Spec.Action == v1alpha1.ActionEvacuate }

// loss returns the run's statement, or nil.
func (x *Run) loss() *v1alpha1.RegionLoss { return x.Committed.Run.Spec.RegionLoss }

func (x *Run) recoverySteps() []task {
	return []task{
		{name: snapshot.StepEndRuns, check: x.earlierWork, result: "the plan runs from before the loss have ended"},
		{name: snapshot.StepFailOver, after: []string{snapshot.StepEndRuns}, check: x.primariesLost, result: "all recoverable primaries are outside the lost region"},
		{name: snapshot.StepCommitAlone, after: []string{snapshot.StepFailOver}, check: x.writesBlocked,
			result: "the primaries accept writes without the lost region"},
		{name: snapshot.StepDrainNames, after: []string{snapshot.StepFailOver}, check: x.namesLeft, result: "the routes point to clusters outside the lost region"},
	}
}

func (x *Run) recoverRegion() {
	m, name := x.Status().Maintenance, detection.SiteName(x.site)
	if m.DrainedAt != nil {
		return
	}
	for _, member := range m.HubMembers {
		if member.Region != x.site.Region { // another survivor
			x.addMember(member)
		}
	}
	blockers, done := x.runSteps(x.recoverySteps())
	if !done {
		x.report(blockers, false, name+" is lost, and its applications are being recovered")
		return
	}
	m.DrainedAt = x.Timestamp()
	x.Enter(v1alpha1.RunDrained)
	x.report(nil, false, fmt.Sprintf("%s is lost, and the fleet runs without it. To bring it back: %s", name, x.Committed.Run.EndCommand()))
}

// recordStatement puts the statement and its signatures into the evidence.
func (x *Run) recordStatement() {
	loss, m := x.loss(), x.Status().Maintenance
	x.Note(snapshot.NoteDecision, loss.Region, fmt.Sprintf("operator %s has declared that region %s had stopped by %s. The statement has the SHA-256 %s, "+
		"was made in hub generation %d on member %s, and attests that these clusters are without power: %s", loss.DeclaredBy, loss.Region,
		loss.StoppedAt.UTC().Format(time.RFC3339Nano), statement.RegionDigest(loss), loss.Incarnation, loss.Member, strings.Join(loss.StoppedClusters, ", ")), 0)
	for _, a := range x.Signatures(x.Committed.Run) {
		x.Note(snapshot.NoteApproval, a.Spec.Approver, a.Spec.Comment, 0)
	}
	var warnings findings
	for _, d := range loss.Datasets {
		if d.Target == "" {
			warnings = append(warnings, v1alpha1.MaintenanceFinding{Object: "Dataset " + d.Namespace + "/" + d.Name, Message: "is not recovered: " + d.Problem})
		}
	}
	m.Warnings = firstFindings(append(warnings, x.warnings()...))
	x.recordWarnings()
}

// recordReconnections ends the statement's attestation for each cluster that has sent a heartbeat.
func (x *Run) recordReconnections() {
	if x.loss() == nil {
		return
	}
	for _, cluster := range x.loss().StoppedClusters {
		if !slices.Contains(x.Status().Alive, cluster) && x.HeardSinceStatement(x.Committed.Run, cluster) {
			x.Status().Alive = append(x.Status().Alive, cluster)
			x.Note(snapshot.NoteObservation, cluster, "the cluster is connected again", 0)
		}
	}
}

// recordWaivers notes for how long primaries have committed alone.
func (x *Run) recordWaivers() {
	var count int
	var longest time.Duration
	for _, d := range x.Datasets {
		if w := d.Status.StandbyWaiver; w != nil && w.Run == x.Committed.Run.Name {
			count, longest = count+1, max(longest, cmp.Or(w.Until, &metav1.Time{Time: x.Now}).Sub(w.Since.Time))
		}
	}
	if count > 0 {
		x.Note(snapshot.NoteResult, x.site.Name(), fmt.Sprintf("%d ZeroLoss datasets could commit without a standby, for at most %v",
			count, longest.Round(time.Second)), 0)
	}
}

// interruptedSource returns the cluster inside that an unfinished change of primary is leaving, or is empty.
func (x *Run) interruptedSource(app *v1alpha1.Application) string {
	for _, d := range x.DatasetsOf(app) {
		if snapshot.RoleInTransit(d) && x.inside(d.Status.PreviousPrimary) {
			return d.Status.PreviousPrimary
		}
	}
	return ""
}

// unrecoverable is true for an application for which the statement names no target.
func (x *Run) unrecoverable(app *v1alpha1.Application) bool {
	return x.loss() != nil && slices.ContainsFunc(x.loss().Datasets, func(d v1alpha1.DatasetLoss) bool {
		return d.Target == "" && d.Namespace == app.Namespace && d.Application == app.Name
	})
}

// strandedServices returns the services of the unrecoverable applications. They have nowhere to route to.
func (x *Run) strandedServices() (services []*v1alpha1.GlobalService) {
	for _, app := range x.Applications {
		if x.unrecoverable(app) {
			services = append(services, x.ServicesOf(app)...)
		}
	}
	return services
}

// earlierWork waits until earlier plan runs have ended, because they would compete with this run's. For a short time it also
// waits for the targets' reports, which may show epochs that the surviving hub member has missed.
func (x *Run) earlierWork() (found findings) {
	for _, run := range x.Index().PlanRuns {
		if !snapshot.Finished(run.Status.Phase) && x.PredatesRegionLoss(run) {
			found = append(found, findingOf("RecoveryRun", run, "", "is about to end"))
		}
	}
	if x.elapsed(snapshot.StepEndRuns) > planning.TargetTimeout {
		return found
	}
	for _, d := range x.Datasets {
		if stated := x.StatedLoss(d); stated != nil && stated.Target != "" && x.Attested(d.Status.Primary) && d.Status.Phase == v1alpha1.DatasetSteady {
			if o, reported := snapshot.FreshObservation(x.Snapshot, d, stated.Target); !reported || o.Epoch > d.Status.Epoch {
				return append(found, v1alpha1.MaintenanceFinding{Object: "Cluster " + stated.Target, Message: "has not reported all of its replicas yet"})
			}
		}
	}
	return found
}

// primariesLost starts the failovers once, and then reports the primaries that they have left behind.
func (x *Run) primariesLost() findings {
	found := x.moveApplications(snapshot.StepFailOver, x.site, v1alpha1.Place{}, x.Committed.Run.Spec.Requester)
	if len(found) > 0 {
		return found
	}
	for _, d := range x.Datasets {
		if app := x.ApplicationOf(d); app != nil && x.inside(d.Status.Primary) && !x.unrecoverable(app) {
			found = append(found, findingOf("Dataset", d, "tripodctl failover "+snapshot.Key(app).String(), "still has its primary in cluster %s", d.Status.Primary))
		}
	}
	return found
}

// writesBlocked returns the primaries outside that do not run yet, or still wait for a standby that is gone.
func (x *Run) writesBlocked() (found findings) {
	for _, d := range x.Datasets {
		if d.Status.Primary == "" || x.inside(d.Status.Primary) || !x.hasReplicaInside(d) {
			continue
		}
		o, _ := snapshot.FreshObservation(x.Snapshot, d, d.Status.Primary)
		waits := d.Spec.Driver != v1alpha1.DriverPlace && slices.ContainsFunc(slices.Concat(o.Acknowledges, o.Quorum, o.ClientsAwait), x.Attested)
		if o.State != v1alpha1.StateRunning || waits {
			found = append(found, findingOf("Dataset", d, describeDataset(d), "does not accept writes in cluster %s yet", d.Status.Primary))
		}
	}
	return found
}

// cloningAfterLoss is true while a replica in the lost region is being filled again, which can take hours.
func (x *Run) cloningAfterLoss() bool {
	return x.loss() != nil && slices.ContainsFunc(x.Datasets, func(d *v1alpha1.Dataset) bool {
		return slices.ContainsFunc(d.Status.Members, func(ms v1alpha1.DatasetMemberStatus) bool {
			return x.inside(ms.Cluster) && (ms.Copy == v1alpha1.CopyPartial || ms.State == v1alpha1.StateCatchingUp)
		})
	})
}

// routesFailed keeps applications out of a rebuilt cluster that lacks their gateway, because no client would reach them there.
func (x *Run) routesFailed() (found findings) {
	if x.loss() == nil {
		return nil
	}
	for _, o := range x.Status().Maintenance.Applications {
		app, away := x.datasetsAway(o)
		if len(away) == 0 {
			continue
		}
		for _, g := range x.ServicesOf(app) {
			if route := g.RouteIn(o.Cluster); route.State == v1alpha1.RouteFailed {
				found = append(found, findingOf("GlobalService", g, "tripodctl preflight "+snapshot.Key(app).String(),
					"cannot be routed in cluster %s: %s", o.Cluster, route.Message))
			}
		}
	}
	return found
}

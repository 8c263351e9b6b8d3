// Package readiness assesses applications and plans before a disaster: preflight checks, health and
// objectives. No decision depends on its results.
package readiness

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Assess writes an application's status: where it is active, whether it is available and protected, and
// whether the next outage would fail over automatically. blocked explains why a current outage is not
// acted upon and names the next command, or is empty.
func Assess(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset,
	services []*v1alpha1.GlobalService, run *v1alpha1.RecoveryRun, blocked string) {
	st := &app.Status
	st.ObservedGeneration = app.Generation
	st.Active = activeClusters(datasets, services, st.Active)
	log := outageLog{s, app, datasets, run}
	log.recordMeasured()
	assessReachable(s, app)
	health := &healthCheck{Snapshot: s, detection: det, app: app}
	health.checkServing(services)
	available, reason, message := combineConditions(s, app, v1alpha1.ConditionAvailable, datasets, "every dataset has a primary that is serving")
	if p := health.outage(); p != nil && (available || snapshot.AvailabilityUnknown(reason) && p.State == v1alpha1.HealthUnavailable) {
		available, reason, message = false, p.Reason, p.Message
	}
	setCondition(s, app, v1alpha1.ConditionAvailable, available, reason, message)
	exposed := ""
	if len(app.DatasetNames()) == 0 {
		exposed = singleCenter(s, app, services)
	}
	protected, reason, message := combineConditions(s, app, v1alpha1.ConditionProtected, datasets,
		"every dataset has the replication or backups that its spec.protection requires")
	if exposed != "" {
		protected, reason, message = false, "SingleCenter", exposed
	}
	setCondition(s, app, v1alpha1.ConditionProtected, protected, reason, message)
	st.Preflight = preflightChecks(s, det, app, datasets, services)
	deciding, advisory := targetchecks.Replicas(s, app, datasets)
	lacking, noted := targetchecks.Standby(app)
	st.Preflight = slices.Concat(st.Preflight, deciding, lacking, targetchecks.Routes(services), restoreChecks(s, datasets))
	standbyImages, otherImages := targetchecks.Images(targetchecks.PlacementsOf(s, app), datasets)
	st.Preflight = append(st.Preflight, standbyImages...)
	if i := slices.IndexFunc(datasets, commitsWhileSilent); i >= 0 && blocked != "" {
		blocked = fmt.Sprintf("dataset %s still commits writes, and a failover would interrupt its clients; %s", datasets[i].Name, blocked)
	}
	ready, reason, message := readyCondition(st.Preflight, run, blocked, len(datasets))
	if reason == "FenceCoverage" && s.TraitsOf(datasets[0]).NeverGuarded {
		reason, message = restoreReadiness(st.Preflight, datasets[0])
	}
	if ready && exposed != "" {
		ready, reason, message = false, "NoTargetReady", exposed
	}
	st.Preflight = slices.Concat(st.Preflight, advisory, otherImages, noted, targetchecks.Proxies(services), backupChecks(s, app))
	st.Preflight = append(st.Preflight, targetchecks.Revisions(targetchecks.PlacementsOf(s, app), datasets, st.Active)...)
	st.Preflight = append(st.Preflight, targetchecks.Packing(s, st.Preflight, app)...)
	st.Preflight = slices.Concat(st.Preflight, targetchecks.Inspection(app, datasets, s.Now), dependencyChecks(s, app), targetchecks.Consistency(datasets))
	assessHubOutage(s, det, app, datasets)
	assessUpToDate(s, app, datasets)
	assessReplicasEqual(s, app, datasets)
	assessObjectives(s, app, datasets)
	if ready {
		if why := whyNotAutomatic(s, det, app, datasets); why != nil {
			ready, reason, message = false, why.Reason, why.Message
		}
	} else if run == nil && blocked == "" { // Otherwise the message already names the next step.
		message += ". See tripodctl preflight " + snapshot.Key(app).String()
	}
	setCondition(s, app, v1alpha1.ConditionReady, ready, reason, message)
	assessLastRun(s, app)
	st.LastDrill = lastDrill(s, app)
	assessDrillSchedule(s, app)
	health.conclude(datasets, run)
	log.recordDatasets()
}

func assessLastRun(s *snapshot.Snapshot, app *v1alpha1.Application) {
	st := &app.Status
	if last := outages.LastRun(s, app); last != nil {
		st.LastRun = &v1alpha1.LastRun{Name: last.Name, Phase: string(last.Status.Phase), RTOSeconds: last.Status.Measured.RTO(),
			Serving: last.Status.Serving, ApplicationRTOSeconds: last.Status.Measured.ApplicationRTO()}
		if m := last.Status.Measured; m != nil {
			st.LastRun.RPO = m.RPO
		}
	} else if st.LastRun != nil && s.FindRun(st.LastRun.Name) != nil { // the run has been refused since
		st.LastRun = nil
	}
}

func activeClusters(datasets []*v1alpha1.Dataset, services []*v1alpha1.GlobalService, old []string) []string {
	var out []string
	for _, d := range datasets {
		if d.Status.Phase != v1alpha1.DatasetSteady {
			return old
		}
		out = append(out, d.Status.Primary)
	}
	if len(datasets) == 0 {
		for _, g := range services {
			out = append(out, g.Status.Active...)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// combineConditions is true when a condition is true on every dataset. A False condition takes precedence over an Unknown one.
func combineConditions(s *snapshot.Snapshot, app *v1alpha1.Application, kind string, datasets []*v1alpha1.Dataset,
	good string) (is bool, reason, message string) {
	reason = "AsDeclared"
	if len(datasets) == 0 {
		good = "the application has no dataset"
	}
	is, message = true, good
	for _, d := range datasets {
		switch c := meta.FindStatusCondition(d.Status.Conditions, kind); {
		case c == nil:
			return false, "NotReported", fmt.Sprintf("the hub has not evaluated the state of dataset %s yet", d.Name)
		case c.Status == metav1.ConditionFalse:
			return false, c.Reason, "dataset " + d.Name + ": " + c.Message
		case is && (c.Status == metav1.ConditionUnknown || c.Reason == v1alpha1.ReasonStandIn || c.Reason == snapshot.ReasonPrimaryCommits):
			is, reason, message = c.Status == metav1.ConditionTrue, c.Reason, "dataset "+d.Name+": "+c.Message
		}
	}
	if missing := missingDatasets(s, app); missing != "" {
		return false, "DatasetMissing", missing
	}
	return is, reason, message
}

func missingDatasets(s *snapshot.Snapshot, app *v1alpha1.Application) string {
	for _, name := range app.DatasetNames() {
		if s.FindDataset(types.NamespacedName{Namespace: app.Namespace, Name: name}) == nil {
			return fmt.Sprintf("dataset %s/%s does not exist: create it or remove it from spec.datasets", app.Namespace, name)
		}
	}
	return ""
}

func setCondition(s *snapshot.Snapshot, app *v1alpha1.Application, kind string, is bool, reason, message string) {
	status := snapshot.ConditionStatus(is, reason)
	meta.SetStatusCondition(&app.Status.Conditions, metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message,
		ObservedGeneration: app.Generation, LastTransitionTime: transitionTime(app.Status.Conditions, kind, status, s)})
}

func transitionTime(conditions []metav1.Condition, kind string, status metav1.ConditionStatus, s *snapshot.Snapshot) metav1.Time {
	if old := meta.FindStatusCondition(conditions, kind); old != nil && old.Status == status {
		return old.LastTransitionTime
	}
	return metav1.NewTime(s.Now)
}

// preflightChecks checks every other member for what a recovery to it would require.
func preflightChecks(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset,
	services []*v1alpha1.GlobalService) []v1alpha1.PreflightCheck {
	var checks []v1alpha1.PreflightCheck
	asked := map[string]bool{}
	for _, d := range datasets {
		if d.Status.Primary == "" {
			continue
		}
		checks = append(checks, fenceCoverageCheck(s, d))
		for _, m := range d.Spec.Members {
			if m.Cluster == d.Status.Primary {
				continue
			}
			checks = append(checks, reachableCheck(det, m.Cluster), syncMemberCheck(s, d, m), lagCheck(s, d, m.Cluster))
			checks = append(checks, contentsCheck(d, m.Cluster)...)
			if !asked[m.Cluster] {
				asked[m.Cluster] = true
				checks = append(checks, heldCheck(s, app, d, m.Cluster))
				checks = append(checks, targetchecks.Resources(s, app, services, d.Status.Primary, m.Cluster)...)
			}
		}
	}
	return checks
}

func fenceCoverageCheck(s *snapshot.Snapshot, d *v1alpha1.Dataset) v1alpha1.PreflightCheck {
	c := v1alpha1.PreflightCheck{Check: "FenceCoverage", Target: d.Status.Primary, Result: v1alpha1.PreflightPassed}
	if s.TraitsOf(d).NeverGuarded {
		c.Result, c.Message = v1alpha1.PreflightWarning,
			"a failover would need manual confirmation, because Tripod cannot stop this application's writes in an unreachable cluster. "+
				"If the cluster is lost, two users must confirm that it is powered off (tripodctl attest)"
	} else if !replicas.IsGuarded(s, d, d.Status.Primary) && d.StoragePeer(d.Status.Primary) == "" {
		c.Result = v1alpha1.PreflightFailed
		c.Message = fmt.Sprintf("not every process that can write to dataset %s in cluster %s runs under tripod-guard, "+
			"which stops writes when the cluster is cut off. If that cluster is lost, the failover will wait for an operator", d.Name, d.Status.Primary)
	}
	return c
}

func reachableCheck(det detection.Detection, cluster string) v1alpha1.PreflightCheck {
	c := v1alpha1.PreflightCheck{Check: "TargetReachable", Target: cluster, Result: v1alpha1.PreflightPassed}
	if class := det.Classes[cluster]; class != detection.Healthy {
		c.Result, c.Message = v1alpha1.PreflightFailed, fmt.Sprintf("cluster %s is %s, so it cannot be a failover target now. See tripodctl clusters",
			cluster, snapshot.DescribeClass(class))
	}
	return c
}

func syncMemberCheck(s *snapshot.Snapshot, d *v1alpha1.Dataset, m v1alpha1.DatasetMember) v1alpha1.PreflightCheck {
	c := v1alpha1.PreflightCheck{Check: "SyncSet", Target: m.Cluster, Result: v1alpha1.PreflightPassed}
	switch {
	case snapshot.Synchronous(d, m.Cluster):
	case s.TraitsOf(d).FromBackup:
		c.Result, c.Message = v1alpha1.PreflightWarning,
			"this cluster has no live replica, so a failover to it would restore a backup and lose newer writes. Such a failover needs an approval"
	case snapshot.ReplicatesAsynchronously(d, m):
		c.Result, c.Message = v1alpha1.PreflightWarning,
			"this cluster has an asynchronous replica, so a failover to it could lose recent writes and needs an approval"
	default:
		c.Result, c.Message = v1alpha1.PreflightFailed, "this replica is not a synchronous standby yet, so a failover to it could lose acknowledged writes"
	}
	return c
}

func lagCheck(s *snapshot.Snapshot, d *v1alpha1.Dataset, cluster string) v1alpha1.PreflightCheck {
	c := v1alpha1.PreflightCheck{Check: "ReplicationLag", Target: cluster, Result: v1alpha1.PreflightPassed}
	ms := snapshot.MemberStatus(d, cluster)
	switch {
	case ms == nil || ms.State == v1alpha1.StateUnknown:
		c.Result, c.Message = v1alpha1.PreflightFailed, "the replica's state is unknown, because its cluster does not report it. Check that cluster's agent"
	case replicas.WhyIncomplete(s, d, cluster) != "":
		c.Result, c.Message = v1alpha1.PreflightFailed, replicas.WhyIncomplete(s, d, cluster)
	case ms.State != v1alpha1.StateStreaming:
		c.Result, c.Message = v1alpha1.PreflightFailed, fmt.Sprintf("the replica is not streaming from the primary (its state is %s). Check its pod's log", ms.State)
	}
	return c
}

// readyCondition is true when at least one target could take over without an approval.
func readyCondition(checks []v1alpha1.PreflightCheck, run *v1alpha1.RecoveryRun, blocked string, datasets int) (bool, string, string) {
	switch {
	case blocked != "":
		return false, "NotActing", blocked
	case run != nil:
		phase := string(run.Status.Phase)
		if phase == "" {
			phase = "Pending"
		}
		return false, "RunInProgress", fmt.Sprintf("run %s is in %s. See tripodctl run %[1]s",
			run.Name, strings.TrimSuffix("phase "+phase+": "+run.Status.Message, ": "))
	case datasets == 0:
		return true, "Stateless", "the application is stateless (it has no dataset), so it needs no database failover"
	}
	passed, failed := map[string]bool{}, map[string]bool{}
	var why []string
	for _, c := range checks {
		if c.Result == v1alpha1.PreflightPassed {
			passed[c.Target] = true
			continue
		}
		failed[c.Target] = true
		why = append(why, fmt.Sprintf("cluster %s does not pass the preflight check %s: %s", c.Target, c.Check, c.Message))
		if c.Check == "FenceCoverage" {
			return false, "FenceCoverage", c.Message
		}
	}
	for _, c := range checks {
		// These two checks also cover clusters that are not targets.
		if c.Check != "FenceCoverage" && c.Check != "Routes" && passed[c.Target] && !failed[c.Target] {
			return true, "TargetReady", fmt.Sprintf("cluster %s could take over now if the primary failed", c.Target)
		}
	}
	if len(why) == 0 {
		why = []string{"no dataset has a primary yet"}
	}
	return false, "NoTargetReady", strings.Join(why, "; ")
}

// lastDrill summarizes the latest drill of an application.
func lastDrill(s *snapshot.Snapshot, app *v1alpha1.Application) *v1alpha1.LastDrill {
	var last *v1alpha1.RecoveryRun
	for _, r := range s.Index().RunsOf[snapshot.Key(app)] {
		if r.Spec.Action == v1alpha1.ActionDrill && r.Spec.Backup == "" {
			last = automatic.Later(last, r)
		}
	}
	if last == nil {
		return app.Status.LastDrill
	}
	st := last.Status
	out := &v1alpha1.LastDrill{Name: last.Name, Phase: string(st.Phase), Reason: st.Reason, Result: st.Message, FinishedAt: st.Timeline.FinishedAt,
		Application: st.ApplicationDrill}
	if st.Measured != nil {
		out.EstimatedRTOSeconds = st.Measured.EstimatedRTOSeconds
	}
	var results []string
	for _, rd := range st.Datasets {
		out.Cluster = rd.Target
		if j := snapshot.FindStep(&st, snapshot.StepDrill, rd.Name); j != nil && j.State == v1alpha1.StepSucceeded {
			results = append(results, rd.Name+": "+j.Message)
		}
	}
	if st.Message == "" {
		out.Result = strings.Join(results, "; ")
	}
	return out
}

// heldCheck reports that a held target can only be chosen by a user.
func heldCheck(s *snapshot.Snapshot, app *v1alpha1.Application, d *v1alpha1.Dataset, cluster string) v1alpha1.PreflightCheck {
	c := targetchecks.NewCheck("Hold", cluster)
	if held, ok := s.Fleet.Cluster(cluster); ok && held.Hold != "" || held.Maintenance && !replicas.OnlyLosslessTarget(s, []*v1alpha1.Dataset{d}, cluster) {
		c.Result, c.Message = v1alpha1.PreflightWarning, replicas.WhyHeld(s, app, []*v1alpha1.Dataset{d}, cluster)
	} else if ms := snapshot.MemberStatus(d, cluster); ms != nil && ms.HeldSince != nil && !replicas.MayIgnoreHold(s, app, []*v1alpha1.Dataset{d}, cluster) {
		// The message omits the remaining time, which would change the status every second.
		c.Result = v1alpha1.PreflightWarning
		c.Message = fmt.Sprintf(
			"cluster %s is excluded from automatic failover until it has been stable for %v, because it recently had an outage or a change of primary",
			cluster, replicas.HoldTime(app))
	} else if ms != nil && ms.HeldSince != nil && cluster == d.Home() {
		c.Message = fmt.Sprintf("a failover to cluster %s is possible, but a failback is refused until the cluster has been stable for %v",
			cluster, replicas.HoldTime(app))
	}
	return c
}

// contentsCheck is the preflight check of a replica that has been verified.
func contentsCheck(d *v1alpha1.Dataset, cluster string) []v1alpha1.PreflightCheck {
	c := targetchecks.NewCheck(v1alpha1.ConditionReplicasEqual, cluster)
	if why, _ := replicas.WhyContentsDiffer(d, cluster); why != "" {
		targetchecks.Fail(&c, why)
	} else if r := d.Status.Verification.Replica(cluster); r == nil || r.Result != v1alpha1.VerificationEqual {
		return nil
	}
	return []v1alpha1.PreflightCheck{c}
}

// assessReplicasEqual gives the application the worst of its datasets' conditions.
func assessReplicasEqual(s *snapshot.Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) {
	for _, status := range []metav1.ConditionStatus{metav1.ConditionFalse, metav1.ConditionUnknown, metav1.ConditionTrue} {
		for _, d := range datasets {
			if c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionReplicasEqual); c != nil && c.Status == status {
				meta.SetStatusCondition(&app.Status.Conditions, metav1.Condition{Type: c.Type, Status: status, Reason: c.Reason,
					Message: "dataset " + d.Name + ": " + c.Message, ObservedGeneration: app.Generation,
					LastTransitionTime: transitionTime(app.Status.Conditions, c.Type, status, s)})
				return
			}
		}
	}
	meta.RemoveStatusCondition(&app.Status.Conditions, v1alpha1.ConditionReplicasEqual)
}

func assessUpToDate(s *snapshot.Snapshot, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) {
	for _, d := range datasets {
		if c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionUpToDate); c != nil {
			setCondition(s, app, c.Type, false, c.Reason, "dataset "+d.Name+": "+c.Message)
			return
		}
	}
	meta.RemoveStatusCondition(&app.Status.Conditions, v1alpha1.ConditionUpToDate)
}

package readiness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targetchecks"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	maxProblems       = 10
	maxProblemMessage = 600
	// rolloutGrace is how long a placement may be unhealthy before its application is Degraded.
	rolloutGrace = 2 * time.Minute
	// defaultDiskLatencyMillis applies if the application's switchover policy sets no limit.
	defaultDiskLatencyMillis = 25
)

// healthCheck collects the problems of one application. It is the only place that decides
// whether an application is healthy, and no failover depends on its result.
type healthCheck struct {
	*snapshot.Snapshot
	detection detection.Detection
	app       *v1alpha1.Application
	problems  []v1alpha1.HealthProblem
}

func (h *healthCheck) add(state v1alpha1.HealthState, reason, kind, name, message string) {
	h.problems = append(h.problems, v1alpha1.HealthProblem{State: state, Reason: reason, Kind: kind, Name: name,
		Message: strings.ToValidUTF8(message[:min(len(message), maxProblemMessage)], "")})
}

// addCondition adds a problem if a condition of the application is False.
func (h *healthCheck) addCondition(kind string, state v1alpha1.HealthState, reason string) {
	if c := snapshot.FalseCondition(h.app.Status.Conditions, kind); c != nil {
		h.add(state, cmp.Or(reason, c.Reason), "Application", h.app.Name, c.Message)
	}
}

// checkServing examines everything between a client and the application's data.
func (h *healthCheck) checkServing(services []*v1alpha1.GlobalService) {
	for _, name := range h.app.Spec.Placements {
		if p := h.FindPlacement(h.app.Namespace, name); p != nil {
			h.checkPlacement(p)
		} else {
			h.add(v1alpha1.HealthDegraded, "PlacementMissing", "Placement", name, fmt.Sprintf(
				"placement %s does not exist: create it, or remove it from spec.placements", name))
		}
	}
	for _, name := range h.app.Spec.Services {
		if i := slices.IndexFunc(services, func(g *v1alpha1.GlobalService) bool { return g.Name == name }); i >= 0 {
			h.checkService(services[i])
		} else {
			h.add(v1alpha1.HealthDegraded, "ServiceMissing", "GlobalService", name, fmt.Sprintf(
				"GlobalService %s does not exist: create it, or remove it from spec.services", name))
		}
	}
	h.addCondition(v1alpha1.ConditionRunning, v1alpha1.HealthUnavailable, "WorkloadsNotRunning")
	switch c := meta.FindStatusCondition(h.app.Status.Conditions, v1alpha1.ConditionReachable); {
	case c == nil:
	case c.Status == metav1.ConditionFalse:
		h.add(v1alpha1.HealthUnavailable, c.Reason, "Application", h.app.Name, c.Message)
	case c.Status == metav1.ConditionUnknown:
		h.add(v1alpha1.HealthUnknown, c.Reason, "Application", h.app.Name, c.Message)
	case c.Reason == reasonProbePartlyFailed:
		h.add(v1alpha1.HealthDegraded, c.Reason, "Application", h.app.Name, c.Message)
	}
}

func (h *healthCheck) checkPlacement(p *v1alpha1.Placement) {
	add := func(state v1alpha1.HealthState, reason, message string) {
		h.add(state, reason, "Placement", p.Name, fmt.Sprintf("placement %s: %s. See tripodctl explain placement %s", p.Name, message, snapshot.Key(p)))
	}
	switch c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionAvailable); {
	case c != nil && c.Reason == v1alpha1.ReasonClustersLost:
		if !h.probeSucceeds() {
			add(v1alpha1.HealthUnknown, c.Reason, c.Message)
			return
		}
	case c != nil && c.Status == metav1.ConditionFalse:
		add(v1alpha1.HealthUnavailable, c.Reason, c.Message)
		return
	}
	for _, share := range p.Status.Decisions {
		if c, _ := h.Fleet.Cluster(share.Cluster); h.detection.Classes[share.Cluster] == detection.Lost && !c.ExpectedDown {
			add(v1alpha1.HealthDegraded, "ClusterLost", fmt.Sprintf("cluster %s is lost", share.Cluster))
			return
		}
	}
	for _, kind := range []string{v1alpha1.ConditionScheduled, v1alpha1.ConditionApplied, v1alpha1.ConditionHealthy} {
		switch c := meta.FindStatusCondition(p.Status.Conditions, kind); {
		case c == nil:
			add(v1alpha1.HealthProgressing, "RollingOut", "the Placement has no status yet")
		case c.Status == metav1.ConditionTrue:
			continue
		case kind != v1alpha1.ConditionScheduled && h.Now.Sub(c.LastTransitionTime.Time) < rolloutGrace && !hasStuckObject(p):
			add(v1alpha1.HealthProgressing, "RollingOut", c.Message)
		default:
			add(v1alpha1.HealthDegraded, "Not"+kind, c.Message)
		}
		return
	}
}

func hasStuckObject(p *v1alpha1.Placement) bool {
	return slices.ContainsFunc(p.Status.Clusters, func(c v1alpha1.PlacementClusterStatus) bool { return c.Stuck > 0 })
}

func (h *healthCheck) checkService(g *v1alpha1.GlobalService) {
	add := func(state v1alpha1.HealthState, reason, message string) {
		h.add(state, reason, "GlobalService", g.Name, g.Spec.Host+": "+message)
	}
	ready, answering := snapshot.FalseCondition(g.Status.Conditions, v1alpha1.ConditionReady),
		snapshot.FalseCondition(g.Status.Conditions, v1alpha1.ConditionAnswering)
	endpoints := g.EndpointsIn(g.Status.Active)
	mayAnswer := func(e v1alpha1.ServiceEndpoint) bool { return !slices.Contains(g.Status.Silent, e.Target()) }
	usable := func(e v1alpha1.ServiceEndpoint) bool {
		return mayAnswer(e) && (h.detection.Classes[e.Cluster] != detection.Lost || h.probeSucceeds() || h.commitsIn(e.Cluster))
	}
	switch {
	case ready != nil && len(g.Status.Answers) == 0:
		add(v1alpha1.HealthUnavailable, "NoEndpoint", ready.Message)
	case g.CutOffSince(endpoints...) != nil:
		add(v1alpha1.HealthUnavailable, "ClientsCutOff", fmt.Sprintf(
			"the client probers cannot reach the active clusters (%s), although the hub can. Check their network, or run: tripodctl switchover %s",
			strings.Join(g.Status.Active, ", "), snapshot.Key(h.app)))
	case len(endpoints) > 0 && !slices.ContainsFunc(endpoints, mayAnswer):
		add(v1alpha1.HealthUnavailable, "NoEndpoint", fmt.Sprintf(
			"clients cannot connect, because every endpoint in the active clusters (%s) is down or refuses connections",
			strings.Join(g.Status.Active, ", ")))
	case len(endpoints) > 0 && !slices.ContainsFunc(endpoints, usable):
		add(v1alpha1.HealthUnknown, v1alpha1.ReasonClustersLost, fmt.Sprintf(
			"it is unknown whether clients can connect, because every endpoint in the active clusters (%s) is in a lost cluster or refuses connections",
			strings.Join(g.Status.Active, ", ")))
	case ready != nil:
		add(v1alpha1.HealthDegraded, "RouteNotApplied", ready.Message)
	case answering != nil:
		add(v1alpha1.HealthDegraded, "EndpointDown", answering.Message)
	}
}

func (h *healthCheck) probeSucceeds() bool {
	return meta.IsStatusConditionTrue(h.app.Status.Conditions, v1alpha1.ConditionReachable)
}

// commitsIn is true if the standbys show that a primary of the application commits writes in a disconnected cluster.
func (h *healthCheck) commitsIn(cluster string) bool {
	return slices.ContainsFunc(h.DatasetsOf(h.app), func(d *v1alpha1.Dataset) bool { return d.Status.Primary == cluster && commitsWhileSilent(d) })
}

func commitsWhileSilent(d *v1alpha1.Dataset) bool {
	c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionAvailable)
	return c != nil && c.Reason == snapshot.ReasonPrimaryCommits
}

// outage returns the first problem that keeps clients out, or else the first that may keep them out, or nil.
func (h *healthCheck) outage() *v1alpha1.HealthProblem {
	if len(h.problems) == 0 {
		return nil
	}
	if worst := slices.MinFunc(h.problems, compareProblems); worst.State == v1alpha1.HealthUnavailable || snapshot.AvailabilityUnknown(worst.Reason) {
		return &worst
	}
	return nil
}

// compareProblems sorts the worst problem first. Unknown availability is worse than Degraded, which says that clients are served.
func compareProblems(a, b v1alpha1.HealthProblem) int {
	return cmp.Or(
		snapshot.TrueFirst(a.State == v1alpha1.HealthUnavailable, b.State == v1alpha1.HealthUnavailable),
		snapshot.TrueFirst(snapshot.AvailabilityUnknown(a.Reason), snapshot.AvailabilityUnknown(b.Reason)),
		cmp.Compare(a.State.Rank(), b.State.Rank()))
}

// checkDatasets puts the datasets' outages first, because they usually cause the others.
func (h *healthCheck) checkDatasets(datasets []*v1alpha1.Dataset) {
	others := h.problems
	h.problems = nil
	for _, d := range datasets {
		switch c := meta.FindStatusCondition(d.Status.Conditions, v1alpha1.ConditionAvailable); {
		case c == nil:
			h.add(v1alpha1.HealthProgressing, "Forming", "Dataset", d.Name, fmt.Sprintf("the hub has not evaluated the state of dataset %s yet", d.Name))
		case c.Status == metav1.ConditionTrue:
			h.checkDisk(d)
		case c.Status == metav1.ConditionUnknown:
			h.add(v1alpha1.HealthUnknown, c.Reason, "Dataset", d.Name, "dataset "+d.Name+": "+c.Message)
		case c.Reason == "Forming" || snapshot.Bootstrapping(d):
			h.add(v1alpha1.HealthProgressing, "Forming", "Dataset", d.Name, "dataset "+d.Name+": "+c.Message)
		default:
			h.add(v1alpha1.HealthUnavailable, c.Reason, "Dataset", d.Name, "dataset "+d.Name+": "+c.Message)
		}
	}
	if missing := missingDatasets(h.Snapshot, h.app); missing != "" {
		h.add(v1alpha1.HealthUnavailable, "DatasetMissing", "Application", h.app.Name, missing)
	}
	h.problems = append(h.problems, others...)
}

func (h *healthCheck) checkDisk(d *v1alpha1.Dataset) {
	limit := cmp.Or(h.app.Spec.Failover.Switchover.DiskLatencyMilliseconds, defaultDiskLatencyMillis)
	if replicas.DiskSlowerThan(h.Snapshot, d, d.Status.Primary, limit) {
		h.add(v1alpha1.HealthDegraded, "SlowDisk", "Dataset", d.Name, fmt.Sprintf(
			"commits of dataset %s wait more than %d ms for the primary's disk in cluster %s. Check its storage, or run: tripodctl switchover %s",
			d.Name, limit, d.Status.Primary, snapshot.Key(h.app)))
	}
}

// checkProtection examines whether the application would survive a failure.
func (h *healthCheck) checkProtection(datasets []*v1alpha1.Dataset, recovery v1alpha1.RecoveryMode) {
	for _, d := range datasets {
		if c := meta.FindStatusCondition(d.Status.Conditions, snapshot.ConditionDiverged); c != nil {
			h.add(v1alpha1.HealthDegraded, "ReplicaDiverged", "Dataset", d.Name, "dataset "+d.Name+": "+c.Message)
		}
	}
	h.addCondition(v1alpha1.ConditionReplicasEqual, v1alpha1.HealthDegraded, "ReplicaDiffers")
	h.addCondition(v1alpha1.ConditionProtected, v1alpha1.HealthDegraded, "NotProtected")
	for _, c := range h.app.Status.Preflight {
		if cluster, _ := h.Fleet.Cluster(c.Target); c.Result != v1alpha1.PreflightFailed || cluster.Maintenance {
			continue
		}
		reason := "CheckFailed"
		if c.Check == "BackupAge" {
			reason = "BackupTooOld"
		}
		h.add(v1alpha1.HealthDegraded, reason, "Application", h.app.Name, fmt.Sprintf("preflight check %s fails for %s: %s", c.Check, c.Target, c.Message))
	}
	if recovery == v1alpha1.RecoveryBlocked {
		h.addCondition(v1alpha1.ConditionReady, v1alpha1.HealthDegraded, "RecoveryBlocked")
	}
}

// checkMove reports the move that is under way. The short write pause of a planned move is no outage.
func (h *healthCheck) checkMove(run *v1alpha1.RecoveryRun) {
	message := fmt.Sprintf("run %s is moving the application to another cluster, and is in phase %s. See tripodctl run %[1]s",
		run.Name, cmp.Or(run.Status.Phase, "Pending"))
	if run.WaitsForPerson() || run.Status.Phase == v1alpha1.RunPaused {
		h.add(v1alpha1.HealthDegraded, "RunWaits", "RecoveryRun", run.Name, message)
		return
	}
	if at := run.Status.Timeline.ClosingAt; run.Spec.Action.Planned() && at != nil && h.Now.Sub(at.Time) < plannedPauseGrace {
		h.problems = slices.DeleteFunc(h.problems, func(p v1alpha1.HealthProblem) bool { return p.Kind == "Dataset" })
	}
	h.add(v1alpha1.HealthProgressing, "Moving", "RecoveryRun", run.Name, message)
}

// plannedPauseGrace is how long a planned move may pause writes before its application is Unavailable.
const plannedPauseGrace = 10 * time.Second

// conclude writes status.health. The application's conditions and preflight must be up to date.
func (h *healthCheck) conclude(datasets []*v1alpha1.Dataset, run *v1alpha1.RecoveryRun) {
	recovery := recoveryMode(h.app)
	h.checkDatasets(datasets)
	if run != nil {
		h.checkMove(run)
	} else if !slices.ContainsFunc(h.problems, func(p v1alpha1.HealthProblem) bool { return p.Reason == "Forming" }) {
		h.checkProtection(datasets, recovery)
	}
	h.addCondition(v1alpha1.ConditionObjectivesMet, v1alpha1.HealthNoncompliant, "")
	h.addCondition(v1alpha1.ConditionDrillOnSchedule, v1alpha1.HealthNoncompliant, "")
	if spec := h.app.Spec; len(h.app.DatasetNames())+len(spec.Placements)+len(spec.Services) == 0 {
		h.add(v1alpha1.HealthUnknown, "Empty", "Application", h.app.Name,
			"the application's health is unknown, because its spec lists no placement, dataset or service to check")
	}
	slices.SortStableFunc(h.problems, compareProblems)
	health := &v1alpha1.ApplicationHealth{State: v1alpha1.HealthHealthy, Since: metav1.NewTime(h.Now), Recovery: recovery}
	if len(h.problems) > 0 {
		health.State, health.Problems = h.problems[0].State, h.problems[:min(len(h.problems), maxProblems)]
	}
	if old := h.app.Status.Health; old != nil && old.State == health.State {
		health.Since = old.Since
	}
	h.app.Status.Health = health
}

// recoveryMode tells an approval that the application's own policy asks for from a fault.
func recoveryMode(app *v1alpha1.Application) v1alpha1.RecoveryMode {
	switch ready := snapshot.FalseCondition(app.Status.Conditions, v1alpha1.ConditionReady); {
	case ready == nil:
		return v1alpha1.RecoveryAutomatic
	case ready.Reason == snapshot.ReasonManual:
		return v1alpha1.RecoveryManual
	case ready.Reason == snapshot.ReasonApproval, ready.Reason == "NoTargetReady" && onlyAsynchronous(app.Status.Preflight):
		return v1alpha1.RecoveryApproval
	}
	return v1alpha1.RecoveryBlocked
}

// onlyAsynchronous is true if no check fails, and a target is declared asynchronous.
func onlyAsynchronous(checks []v1alpha1.PreflightCheck) bool {
	failed := func(c v1alpha1.PreflightCheck) bool { return c.Result == v1alpha1.PreflightFailed }
	declared := func(c v1alpha1.PreflightCheck) bool {
		return c.Check == "SyncSet" && c.Result == v1alpha1.PreflightWarning
	}
	return !slices.ContainsFunc(checks, failed) && slices.ContainsFunc(checks, declared)
}

func inOneCenter(s *snapshot.Snapshot, clusters []string) bool {
	return len(clusters) > 0 && !slices.ContainsFunc(clusters, func(name string) bool { return s.CenterOf(name) != s.CenterOf(clusters[0]) })
}

// singleCenter explains why the loss of one center would stop an application without datasets, or is empty.
func singleCenter(s *snapshot.Snapshot, app *v1alpha1.Application, services []*v1alpha1.GlobalService) string {
	for _, p := range targetchecks.PlacementsOf(s, app) {
		var clusters []string
		for _, share := range p.Status.Decisions {
			clusters = append(clusters, share.Cluster)
		}
		if p.Spec.WhenLost == v1alpha1.WhenLostMove {
			clusters = append(clusters, p.Spec.Clusters.Names...)
		}
		if inOneCenter(s, clusters) && (p.Spec.WhenLost != v1alpha1.WhenLostMove || len(p.Spec.Clusters.Names) > 0) {
			return fmt.Sprintf("the application would not survive a data center outage, because placement %s runs only in cluster %s. "+
				"Add a cluster in a second data center to the Placement", p.Name, clusters[0])
		}
	}
	for _, g := range services {
		var clusters []string
		for _, e := range g.Spec.Endpoints {
			clusters = append(clusters, e.Cluster)
		}
		if inOneCenter(s, clusters) {
			return fmt.Sprintf("the application would not survive a data center outage, because GlobalService %s has endpoints only in cluster %s. "+
				"Add an endpoint in a second data center", g.Name, clusters[0])
		}
	}
	return ""
}

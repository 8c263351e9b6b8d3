package monitor

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// gauges are all that follow.
var gauges []*prometheus.Desc

func gauge(name, help string, labels ...string) *prometheus.Desc {
	desc := prometheus.NewDesc(name, help+" Only the hub leader reports this metric.", labels, nil)
	gauges = append(gauges, desc)
	return desc
}

const ofCondition = "State of each status condition: 1 if True, 0 if False. The series is absent while the condition is Unknown."

var (
	clusterCondition = gauge("tripod_cluster_condition", ofCondition, "cluster", "region", "center", "condition")
	clusterNodes     = gauge("tripod_cluster_nodes", "Number of ready and not ready nodes in each cluster.", "cluster", "ready")
	clusterRequested = gauge("tripod_cluster_requested_ratio", "Fraction of each cluster's CPU or memory that is requested by pods.", "cluster", "resource")

	applicationCondition = gauge("tripod_application_condition", ofCondition, "namespace", "application", "condition")
	applicationHealth    = gauge("tripod_application_health", "Health of each application. The value is always 1, "+
		"and the labels give the state and the most serious problem.",
		"namespace", "application", "state", "reason")
	estimatedRTO = gauge("tripod_application_estimated_rto_seconds", "Recovery time (RTO) of the application in seconds, "+
		"as estimated by its last failover drill.", "namespace", "application")
	nextDrill = gauge("tripod_application_next_drill_timestamp_seconds", "Unix time at which the application's next scheduled failover drill is due.",
		"namespace", "application")
	applicationActive = gauge("tripod_application_active", "Clusters in which each application is currently active (not on standby). The value is always 1.",
		"namespace", "application", "cluster")
	rtoObjective = gauge("tripod_application_rto_objective_seconds", "Recovery time objective (RTO) configured for the application, in seconds.",
		"namespace", "application")
	lastRTO = gauge("tripod_application_last_rto_seconds", "Recovery time (RTO) measured in the application's last failover or "+
		"switchover, in seconds.", "namespace", "application")
	lastServing = gauge("tripod_application_last_move_serving", "Whether the application served (1) or not (0) after its last failover or switchover. "+
		"The series is absent if that was not measured.", "namespace", "application")
	lastTimeToServe = gauge("tripod_application_last_time_to_serve_seconds", "Time from the start of the write outage in the application's last failover or "+
		"switchover until its probe passed (application RTO), in seconds.", "namespace", "application")
	lastOutage = gauge("tripod_application_last_outage_seconds", "Length of the application's last outage in seconds. It grows while the outage lasts.",
		"namespace", "application")
	lastDrill = gauge("tripod_application_last_drill_timestamp_seconds", "Unix time at which the application's last failover drill ended. "+
		"The phase label gives the result.",
		"namespace", "application", "phase")
	lastApplicationDrill = gauge("tripod_application_last_drill_application_result", "Result of the last drill for an application with spec.applicationDrill. "+
		"The value is always 1, and the result is Serving, NotServing or NotMeasured.", "namespace", "application", "result", "reason")

	datasetCondition = gauge("tripod_dataset_condition", ofCondition, "namespace", "dataset", "condition")
	datasetEpoch     = gauge("tripod_dataset_epoch", "Failover epoch of the dataset, a counter that increases with every change of primary.",
		"namespace", "dataset")
	datasetCopy = gauge("tripod_dataset_copy", "Role and state of each replica of a dataset, given in the labels. The value is always 1.",
		"namespace", "dataset", "cluster", "role", "state")
	datasetFault = gauge("tripod_dataset_fault", "Set to 1 for each replica whose database is not working. The reason label gives the cause.",
		"namespace", "dataset", "cluster", "role", "reason")
	datasetStandIn = gauge("tripod_dataset_stand_in", "Set to 1 for each normally asynchronous replica that temporarily replaces a synchronous standby.",
		"namespace", "dataset", "cluster")
	datasetAlone = gauge("tripod_dataset_commits_alone", "Set to 1 while the primary of a ZeroLoss dataset acknowledges writes that no standby has.",
		"namespace", "dataset")
	lagBytes = gauge("tripod_dataset_lag_bytes", "Replication lag of each replica in bytes of WAL or binlog, as reported in the Dataset's status.",
		"namespace", "dataset", "cluster")
	lagSeconds = gauge("tripod_dataset_lag_seconds", "Replication lag of each replica in seconds, as reported in the Dataset's status.",
		"namespace", "dataset", "cluster")

	replicaVerified = gauge("tripod_dataset_verification_timestamp_seconds", "Unix time at which a replica's table contents were last compared with the "+
		"primary. The result label gives the outcome.",
		"namespace", "dataset", "cluster", "result")
	replicaDifference = gauge("tripod_dataset_replica_difference", "Set to 1 for each table whose contents differ between a replica and the primary (at "+
		"most ten tables per replica).",
		"namespace", "dataset", "cluster", "table", "key_range")

	serviceCondition = gauge("tripod_service_condition", ofCondition, "namespace", "service", "condition")

	placementCondition = gauge("tripod_placement_condition", ofCondition, "namespace", "placement", "condition")
	placementPods      = gauge("tripod_placement_ready_pods", "Number of ready pods in the workloads that a Placement distributes, "+
		"as last reported by each cluster.",
		"namespace", "placement", "cluster")

	runBreakGlass = gauge("tripod_run_break_glass_timestamp_seconds", "Unix time at which each break-glass run was requested. "+
		"Such a run bypasses mandatory recovery plans.", "run", "requester")
	runsByPhase = gauge("tripod_runs", "Number of RecoveryRuns (such as failovers, switchovers and drills) stored in the hub, by action and phase.",
		"action", "phase")
	runStarted = gauge("tripod_run_start_timestamp_seconds", "Unix time at which each unfinished RecoveryRun was created.", "run", "action", "phase")
	runWaits   = gauge("tripod_run_waits_for_person", "Whether an unfinished RecoveryRun is waiting for a person to act (1) or not (0).", "run")
)

func (s scrape) cluster(c *v1alpha1.Cluster) {
	s.conditions(clusterCondition, c.Status.Conditions, c.Name, c.Spec.Region, c.Spec.Center)
	s.capacity(c)
	k := c.Status.Kubernetes
	if k == nil {
		return
	}
	s.tell(clusterNodes, float64(k.ReadyNodes), c.Name, "true")
	s.tell(clusterNodes, float64(k.Nodes-k.ReadyNodes), c.Name, "false")
	share := func(resource string, requested, offered float64) {
		if offered > 0 {
			s.tell(clusterRequested, requested/offered, c.Name, resource)
		}
	}
	share("cpu", k.Requested.CPU.AsApproximateFloat64(), k.Allocatable.CPU.AsApproximateFloat64())
	share("memory", k.Requested.Memory.AsApproximateFloat64(), k.Allocatable.Memory.AsApproximateFloat64())
}

func (s scrape) application(app *v1alpha1.Application) {
	st := &app.Status
	s.conditions(applicationCondition, st.Conditions, app.Namespace, app.Name)
	health, reason := app.CurrentHealth(), ""
	if len(health.Problems) > 0 {
		reason = health.Problems[0].Reason
	}
	s.tell(applicationHealth, 1, app.Namespace, app.Name, string(health.State), reason)
	if st.Drills != nil {
		s.tell(nextDrill, float64(st.Drills.NextTime.Unix()), app.Namespace, app.Name)
	}
	for _, cluster := range slices.Compact(slices.Sorted(slices.Values(st.Active))) {
		s.tell(applicationActive, 1, app.Namespace, app.Name, cluster)
	}
	if rto := app.Spec.Objectives.RTOSeconds; rto > 0 {
		s.tell(rtoObjective, float64(rto), app.Namespace, app.Name)
	}
	if st.LastRun != nil {
		if rto, err := strconv.ParseFloat(st.LastRun.RTOSeconds, 64); err == nil {
			s.tell(lastRTO, rto, app.Namespace, app.Name)
		}
		if rto, err := strconv.ParseFloat(st.LastRun.ApplicationRTOSeconds, 64); err == nil {
			s.tell(lastTimeToServe, rto, app.Namespace, app.Name)
		}
		if result := st.LastRun.Serving; result == v1alpha1.ResultServing || result == v1alpha1.ResultNotServing {
			s.tell(lastServing, truth(result == v1alpha1.ResultServing), app.Namespace, app.Name)
		}
	}
	if len(st.Outages) > 0 {
		s.tell(lastOutage, st.Outages[len(st.Outages)-1].Duration(time.Now()).Seconds(), app.Namespace, app.Name)
	}
	if drill := st.LastDrill; drill != nil && drill.FinishedAt != nil {
		s.tell(lastDrill, float64(drill.FinishedAt.Unix()), app.Namespace, app.Name, drill.Phase)
		if found := drill.Application; found != nil && app.Spec.ApplicationDrill != nil {
			s.tell(lastApplicationDrill, 1, app.Namespace, app.Name, string(found.Result), found.Reason)
		}
		if rto, err := strconv.ParseFloat(drill.EstimatedRTOSeconds, 64); err == nil {
			s.tell(estimatedRTO, rto, app.Namespace, app.Name)
		}
	}
}

func (s scrape) placement(p *v1alpha1.Placement) {
	s.conditions(placementCondition, p.Status.Conditions, p.Namespace, p.Name)
	s.release(p)
	s.images(p)
	s.autoscalers(p)
	for _, c := range p.Status.Clusters {
		s.tell(placementPods, float64(c.ReadyPods), p.Namespace, p.Name, c.Cluster)
	}
}

func (s scrape) dataset(d *v1alpha1.Dataset) {
	s.conditions(datasetCondition, d.Status.Conditions, d.Namespace, d.Name)
	s.tell(datasetEpoch, float64(d.Status.Epoch), d.Namespace, d.Name)
	if d.Status.CommitsAlone.Ongoing() {
		s.tell(datasetAlone, 1, d.Namespace, d.Name)
	}
	told := map[string]bool{} // a series that stands twice would fail the scrape
	for _, m := range d.Status.Members {
		if told[m.Cluster] {
			continue
		}
		told[m.Cluster] = true
		s.tell(datasetCopy, 1, d.Namespace, d.Name, m.Cluster, string(cmp.Or(m.Role, v1alpha1.RoleNone)), string(cmp.Or(m.State, v1alpha1.StateUnknown)))
		if m.Fault != "" {
			s.tell(datasetFault, 1, d.Namespace, d.Name, m.Cluster, string(cmp.Or(m.Role, v1alpha1.RoleNone)), string(m.Fault))
		}
		if slices.Contains(d.Status.CurrentReplacement().StandIns, m.Cluster) {
			s.tell(datasetStandIn, 1, d.Namespace, d.Name, m.Cluster)
		}
		if m.LagBytes != nil {
			s.tell(lagBytes, float64(*m.LagBytes), d.Namespace, d.Name, m.Cluster)
		}
		if m.LagSeconds != nil {
			s.tell(lagSeconds, float64(*m.LagSeconds), d.Namespace, d.Name, m.Cluster)
		}
	}
}

func (s scrape) verification(d *v1alpha1.Dataset) {
	if d.Status.Verification == nil {
		return
	}
	for _, r := range d.Status.Verification.Replicas {
		s.tell(replicaVerified, float64(r.CheckedAt.Unix()), d.Namespace, d.Name, r.Cluster, string(r.Result))
		seen := map[string]bool{} // a duplicate series would fail the scrape
		for _, f := range r.Differences {
			if !seen[f.Table] {
				s.tell(replicaDifference, 1, d.Namespace, d.Name, r.Cluster, f.Table, f.KeyRange)
			}
			seen[f.Table] = true
		}
	}
}

func (s scrape) service(g *v1alpha1.GlobalService) {
	s.conditions(serviceCondition, g.Status.Conditions, g.Namespace, g.Name)
	s.route(g)
}

// runs gives series of their own only to the runs that have not ended.
func (s scrape) runs(runs []*v1alpha1.RecoveryRun) {
	counts := map[[2]string]float64{}
	for _, run := range runs {
		action, phase := string(run.Spec.Action), cmp.Or(string(run.Status.Phase), "Pending")
		counts[[2]string{action, phase}]++
		if run.Spec.Override == v1alpha1.OverrideBreakGlass && run.Spec.Parent == "" {
			s.tell(runBreakGlass, float64(run.CreationTimestamp.Unix()), run.Name, run.Spec.Requester)
		}
		if run.Status.Phase != v1alpha1.RunCompleted && run.Status.Phase != v1alpha1.RunAborted {
			s.tell(runStarted, float64(run.CreationTimestamp.Unix()), run.Name, action, phase)
			s.tell(runWaits, truth(meta.IsStatusConditionTrue(run.Status.Conditions, v1alpha1.ConditionWaitsForPerson)), run.Name)
		}
	}
	for labels, count := range counts {
		s.tell(runsByPhase, count, labels[:]...)
	}
}

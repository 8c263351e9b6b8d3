package main

// unbounded is number.most where more is never bad.
const unbounded = -1

// Units, by Grafana's names.
const (
	count   = "short"
	perSec  = "ops"
	seconds = "s"
	bytes   = "bytes"
	share   = "percentunit"
	yesNo   = "bool_yes_no"
)

// ofMembers keeps, of a metric that other programs have too, the series of hub members.
const ofMembers = " and on (job, instance) tripod_store_term"

// zeros counts the series of a query that are 0. It is unknown without any series, which
// happens while the hub has no leader.
func zeros(query string) string { return "sum(" + query + " == bool 0)" }

func p99(histogram, by string) string {
	return "histogram_quantile(0.99, sum by (le, " + by + ") (rate(" + histogram + "_bucket[$__rate_interval])))"
}

func rate(counter, by string) string {
	return "sum by (" + by + ") (rate(" + counter + "[$__rate_interval]))"
}

var boards = []board{hub, clusters, databases, backups, recoveries, cells}

var hub = board{"Hub", []number{
	{"Members", "count(tripod_store_term)", 3, unbounded},
	{"Leaders", "sum(tripod_store_leader)", 1, 1},
	{"Members out of space", "sum(tripod_store_no_space)", 0, 0},
	{"Members with inconsistent data", "sum(tripod_store_data_differ)", 0, 0},
}, []panel{
	{title: "Leader", query: "tripod_store_leader", unit: yesNo, legend: "{{instance}}"},
	{title: "Raft entries not yet applied", query: "clamp_min(tripod_store_commit_index - tripod_store_applied_index, 0)",
		unit: count, legend: "{{instance}}"},
	{title: "Store writes", query: rate("tripod_store_proposals_total", "outcome"), unit: perSec, legend: "{{outcome}}"},
	{title: "Write latency, 99th percentile", query: p99("tripod_store_proposal_seconds", "instance"), unit: seconds, legend: "{{instance}}"},
	{title: "Store quota usage", query: "tripod_store_db_in_use_bytes / tripod_store_quota_bytes", unit: share, legend: "{{instance}}"},
	{title: "Free disk space", query: "tripod_store_disk_free_bytes", unit: bytes, legend: "{{instance}}"},
	{title: "API requests", query: "sum by (code) (rate(apiserver_request_total[$__rate_interval])" + ofMembers + ")",
		unit: perSec, legend: "{{code}}"},
	{title: "Memory", query: "process_resident_memory_bytes" + ofMembers, unit: bytes, legend: "{{instance}}"},
	{title: "DNS responses", query: rate("tripod_dns_queries_total", "rcode"), unit: perSec, legend: "{{rcode}}"},
	{title: "Pending routes by traffic driver", query: "max by (driver) (tripod_traffic_routes_behind)", unit: count, legend: "{{driver}}"},
	{title: "Lost audit records", query: rate("tripod_audit_failures_total", "instance"), unit: perSec, legend: "{{instance}}"},
	{title: "Certificates", query: "max by (kind, name) (tripod_identity_certificate_expiry_timestamp_seconds) - time()", unit: seconds, column: "valid for"},
}}

var clusters = board{"Clusters", []number{
	{"Healthy", `sum(max by (cluster, class) (tripod_failover_cluster_class{class="Healthy"})) or 0 * count(tripod_failover_cluster_class)`, 1, unbounded},
	{"Lost", `sum(max by (cluster, class) (tripod_failover_cluster_class{class="Lost"})) or 0 * count(tripod_failover_cluster_class)`, 0, 0},
	{"Not ready", zeros(`min by (cluster) (tripod_cluster_condition{condition="Ready"})`), 0, 0},
	{"Circuit breaker open", "max(tripod_failover_breaker_open)", 0, 0},
}, []panel{
	{title: "Clusters", query: "max by (cluster, class) (tripod_failover_cluster_class)"},
	{title: "Conditions", query: "min by (region, center, cluster, condition) (tripod_cluster_condition)", unit: yesNo, column: "true"},
	{title: "Connected hub members", query: "count by (cluster) (tripod_session_live > 0)", unit: count, legend: "{{cluster}}"},
	{title: "Lease grants", query: rate("tripod_session_grants_total", "cluster"), unit: perSec, legend: "{{cluster}}"},
	{title: "Ready nodes", query: `max by (cluster) (tripod_cluster_nodes{ready="true"})`, unit: count, legend: "{{cluster}}"},
	{title: "Requested share of allocatable resources", query: "max by (cluster, resource) (tripod_cluster_requested_ratio)",
		unit: share, legend: "{{cluster}} {{resource}}"},
	{title: "Gateway requests in flight", query: "sum by (cluster) (tripod_gateway_requests_in_flight)", unit: count, legend: "{{cluster}}"},
	{title: "Recent cluster losses (circuit breaker input)", query: "max by (center) (tripod_failover_recent_losses)", unit: count, legend: "{{center}}"},
}}

var databases = board{"Databases", []number{
	{"Datasets", "count(max by (namespace, dataset) (tripod_dataset_epoch))", 0, unbounded},
	{"Not available", zeros(`min by (namespace, dataset) (tripod_dataset_condition{condition="Available"})`), 0, 0},
	{"Not protected", zeros(`min by (namespace, dataset) (tripod_dataset_condition{condition="Protected"})`), 0, 0},
	{"GlobalServices not ready", zeros(`min by (namespace, service) (tripod_service_condition{condition="Ready"})`), 0, 0},
}, []panel{
	{title: "Replicas", query: "max by (namespace, dataset, cluster, role, state) (tripod_dataset_copy)"},
	{title: "Conditions", query: `min by (namespace, dataset, condition) (tripod_dataset_condition{condition=~"Available|Protected|UpToDate"})`,
		unit: yesNo, column: "true"},
	{title: "Replication lag in time, top 20", query: "topk(20, max by (namespace, dataset, cluster) (tripod_dataset_lag_seconds))",
		unit: seconds, legend: "{{namespace}}/{{dataset}} in {{cluster}}"},
	{title: "Replication lag in bytes, top 20", query: "topk(20, max by (namespace, dataset, cluster) (tripod_dataset_lag_bytes))",
		unit: bytes, legend: "{{namespace}}/{{dataset}} in {{cluster}}"},
	{title: "Primaries", query: `count by (cluster) (max by (namespace, dataset, cluster) (tripod_dataset_copy{role="Primary", state="Running"}))`,
		unit: count, legend: "{{cluster}}"},
	{title: "GlobalServices", query: "min by (namespace, service, condition) (tripod_service_condition)", unit: yesNo, column: "true"},
	{title: "Routes by cluster", query: "max by (namespace, service, cluster, state) (tripod_service_route_state)"},
	{title: "Routed share of traffic, top 20", query: "topk(20, max by (namespace, service, entry, destination) (tripod_service_traffic_ratio))",
		unit: share, legend: "{{namespace}}/{{service}} from {{entry}} to {{destination}}"},
}}

const ofPolicy = "namespace, application, policy"

var backups = board{"Backups", []number{
	{"Policies", "count(max by (" + ofPolicy + ") (tripod_backup_max_age_seconds))", 0, unbounded},
	{"Without a recent verified backup", "sum(max by (" + ofPolicy + ") (tripod_backup_age_seconds > bool tripod_backup_max_age_seconds))", 0, 0},
	{"With backup store problems", zeros("min by (" + ofPolicy + ") (tripod_backup_stored)"), 0, 0},
	{"Stores whose last backup failed", "sum(max by (" + ofPolicy + ", store) (tripod_backup_store_failures) > bool 0)", 0, 0},
}, []panel{
	{title: "Newest verified backup", query: "max by (" + ofPolicy + ") (tripod_backup_age_seconds)", unit: seconds, column: "age"},
	{title: "Backup age relative to the policy's maximum", query: "max by (" + ofPolicy + ") (tripod_backup_age_seconds / tripod_backup_max_age_seconds) < +Inf",
		unit: share, legend: "{{namespace}}/{{policy}}"},
	{title: "Consecutive failures", query: "max by (" + ofPolicy + ", store) (tripod_backup_store_failures)", unit: count, column: "failures"},
	{title: "Backups", query: "sum by (phase) (max by (" + ofPolicy + ", phase) (tripod_backups))", unit: count, legend: "{{phase}}"},
	{title: "Restorable in every cluster (1 = yes)", query: "min by (" + ofPolicy + ") (tripod_backup_restorable)", unit: count, column: "restorable"},
}}

var recoveries = board{"Recoveries", []number{
	{"Unavailable applications", zeros(`min by (namespace, application) (tripod_application_condition{condition="Available"})`), 0, 0},
	{"Applications not ready for failover",
		zeros("min by (namespace, application) (tripod_application_ready + tripod_application_not_ready_by_policy)"), 0, 0},
	{"Runs in progress", "count(max by (run) (tripod_run_start_timestamp_seconds)) or 0 * count(tripod_failover_cluster_class)", 0, unbounded},
	{"Runs waiting for an operator", "sum(max by (run) (tripod_run_waits_for_person)) or 0 * count(tripod_failover_cluster_class)", 0, 0},
}, []panel{
	{title: "Runs in progress", query: "time() - max by (run, action, phase) (tripod_run_start_timestamp_seconds)", unit: seconds, column: "duration"},
	{title: "Application health", query: "max by (namespace, application, state, reason) (tripod_application_health)"},
	{title: "Placement conditions", query: "min by (namespace, placement, condition) (tripod_placement_condition)", unit: yesNo, column: "true"},
	{title: "Active clusters by application", query: "max by (namespace, application, cluster) (tripod_application_active)"},
	{title: "RTO of the last run", query: "max by (namespace, application) (tripod_application_last_rto_seconds)", unit: seconds, column: "measured"},
	{title: "RTO of the last run relative to the objective",
		query: "max by (namespace, application) (tripod_application_last_rto_seconds / tripod_application_rto_objective_seconds)", unit: share, column: "share"},
	{title: "Last drill", query: "time() - max by (namespace, application, phase) (tripod_application_last_drill_timestamp_seconds)",
		unit: seconds, column: "ago"},
	{title: "Failing preflight checks", query: "max by (namespace, application, check, target) (tripod_preflight_result) == 2"},
	{title: "Stored runs", query: "max by (action, phase) (tripod_runs)", unit: count, legend: "{{action}} {{phase}}"},
	{title: "Agent command latency, 99th percentile", query: p99("tripod_failover_directive_seconds", "verb"), unit: seconds, legend: "{{verb}}"},
}}

const slotsOfCell = "max by (namespace, keyspace, cell, center) (tripod_cell_slots)"

var cells = board{"Cells", []number{
	{"Cells", "count(" + slotsOfCell + ")", 0, unbounded},
	{"KeySpaces not ready", zeros("min by (namespace, keyspace) (tripod_keyspace_ready)"), 0, 0},
	{"KeySpaces that would not survive a center's loss", zeros("min by (namespace, keyspace) (tripod_keyspace_survives_center_loss)"), 0, 0},
	{"Schema findings", "sum(max by (namespace, keyspace) (tripod_keyspace_schema_findings))", 0, 0},
	{"Slots closed for a move", "sum(max by (namespace, keyspace) (tripod_keyspace_closed_slots))", 0, 0},
}, []panel{
	{title: "Share of slots by center", unit: share, legend: "{{namespace}}/{{keyspace}} in {{center}}",
		query: "sum without (cell) (" + slotsOfCell + ") / ignoring (center) group_left sum without (cell, center) (" + slotsOfCell + ")"},
	{title: "Slots by cell", query: slotsOfCell, unit: count, column: "slots"},
	{title: "Write pause of moves, 99th percentile", query: p99("tripod_slot_move_pause_seconds", "namespace, keyspace"),
		unit: seconds, legend: "{{namespace}}/{{keyspace}}"},
	{title: "Moves since the hub members started", query: "sum by (namespace, keyspace, result) (tripod_slot_moves_total)", unit: count, column: "moves"},
}}

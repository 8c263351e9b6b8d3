package main

import (
	"fmt"
	"slices"
	"strings"
)

// benchmark says how one benchmark is built and started. Its command prints report.Row lines among other output.
type benchmark struct {
	name, summary string
	// build holds the make targets that the command needs, and sets names its packages in the toolbox.
	build, sets string
	command     command
	where       location
	// lab means that the command boots the lab TRIPOD_LAB_NAME with the programs in TRIPOD_PROGRAMS.
	lab bool
	// mysql installs MySQL, and puts its directory into TRIPOD_MYSQL and in the place of mysqlDirectory.
	mysql bool
	// followedBy names the benchmarks that run afterwards, unless --only selects rows.
	followedBy []string
}

// location says with which permissions and file systems a command runs.
type location int

const (
	asUser location = iota
	asRoot
	// asRootWithPriority keeps the clients from starving beside a lab, which has the CPU weight of 64 processes.
	asRootWithPriority
	inToolbox
)

const mysqlDirectory = "$TRIPOD_MYSQL"

// setsWithGit is for commands that build a release from the repository's history.
const setsWithGit = "tests"

var benchmarks = []benchmark{
	{name: "failover", summary: "Single failures beside Patroni, and the phases of a failover and a switchover",
		build: "toolbox build patroni", sets: "peers", command: measure("failover"), where: asRoot, lab: true, followedBy: []string{"peers"}},
	{name: "peers", summary: "Six disasters beside Patroni, pgbench beside plain PostgreSQL, and MySQL beside Group Replication",
		build: "toolbox build patroni", sets: "peers", command: measure("peers"), where: asRoot, lab: true, mysql: true},
	{name: "pooler", summary: "100 switchovers while HikariCP and pgbench write through the pooler (S219)",
		build: "toolbox build", command: scenarios("219", "-switchovers=100").withRounds("-switchovers"), where: inToolbox, lab: true},
	{name: "noise", summary: "False failovers and isolations during disturbances", command: makeTarget("test-no-false-failover")},
	{name: "engine", summary: "The failover engine in one process, with 1,000 and 10,000 applications",
		command: goTest("failover/controller", "^Test(ACenterWithManyApplicationsIsLost|BenchMassFailover)$",
			"-mass-failover", "-applications=1000", "-driver=1s", "-write=5ms")},
	{name: "mass-failover", summary: "1,000 applications move in the lab, beside release 3a31c92 (S22)",
		build: "toolbox build", sets: setsWithGit, where: inToolbox, lab: true,
		command: goTest("test/multikind/scenario", "^Test(BenchMassFailover|S22AnAutomaticFailoverOfThreeReplicas)$", "-peer-release=3a31c92")},
	{name: "region", summary: "The loss and the evacuation of a region (S151, S153 to S155)",
		build: "toolbox build traefik", command: scenarios("15[1345]"), where: inToolbox, lab: true},
	{name: "size", summary: "Takeover, clone, drill, switchover and failover of a large database (S65)",
		build: "toolbox build", sets: "tests", where: inToolbox, lab: true,
		command: scenarios("65", "-taken-over=20480", "-copied=8192", "-clients=2000", "-log=20")},
	{name: "takeover", summary: "The takeover of a MySQL and a MariaDB, as plain processes",
		build: "toolbox", sets: "tests", where: inToolbox, mysql: true,
		command: goTest("member-agent/effector", "^TestBenchTakeover$", "-mariadb", "-mysql-programs", mysqlDirectory, "-takeover-mib=2048")},
	{name: "takeover-lab", summary: "The takeover of a MySQL and a MariaDB in the lab (S144)",
		build: "toolbox build", sets: "tests", command: scenarios("144"), where: inToolbox, lab: true, mysql: true},
	{name: "verify", summary: "Replica verification while clients write",
		build: "toolbox module", sets: "tests", command: goTest("member-agent/effector", "^TestBenchVerify$", "-verify-bench=1024"), where: inToolbox},
	{name: "restore", summary: "Continuous archiving and point-in-time restores, beside plain PostgreSQL with pgBackRest",
		build: "toolbox module s3-server", sets: "tests", where: inToolbox, mysql: true,
		command: goTest("member-agent/effector", "^TestBenchRestore$", "-mysql-programs", mysqlDirectory, "-restore-bench=5120", "-parallel=4").withSubtests()},
	{name: "mirror", summary: "The etcd mirror's first copy, lag, memory, faults and switchover",
		build: "build", command: goTest("failover/driver/internal/etcd", "^TestBenchMirror$", "-etcd.bench").withSubtests()},
	{name: "mirror-lab", summary: "The etcd mirror's switchover in the lab (S24)",
		build: "toolbox build", sets: "tests", command: scenarios("24"), where: inToolbox, lab: true},
	{name: "traffic", summary: "Route changes and a lost center",
		build: "toolbox build traefik", command: measure("traffic"), where: asRootWithPriority, lab: true},
	{name: "overload", summary: "Twice the survivors' capacity, beside no limit and HAProxy (S220)",
		build: "toolbox build traefik", sets: "peers", command: scenarios("220"), where: inToolbox, lab: true,
		followedBy: []string{"dependencies", "feed", "feed-postgresql"}},
	{name: "dependencies", summary: "20 planted dependencies across three clusters (S222)",
		build: "toolbox build otelcol", command: scenarios("222"), where: inToolbox, lab: true},
	{name: "feed", summary: "20 failovers of MariaDB and MySQL under a change feed (S221)", build: "toolbox build", sets: "tests",
		command: scenarios("221", "-feed-failovers=20").withRounds("-feed-failovers"), where: inToolbox, lab: true, mysql: true},
	{name: "feed-postgresql", summary: "20 failovers of PostgreSQL 17 under a change feed", command: makeTarget("test-feed")},
	{name: "applications", summary: "Miniflux, HikariCP and pgbench beside Patroni behind HAProxy",
		build: "toolbox build miniflux", sets: "peers", command: measure("applications"), where: asRootWithPriority, lab: true, followedBy: []string{"cronjobs"}},
	{name: "cells", summary: "Three cells during moves and faults",
		build: "toolbox build traefik", command: measure("cells"), where: asRootWithPriority, lab: true, followedBy: []string{"cell-check", "cell-simulation"}},
	{name: "cell-check", summary: "Throughput with and without a cell's ownership check",
		build: "toolbox", sets: "tests", where: inToolbox,
		command: goTest("failover/guard/postgresql/internal/cell", "^TestCost", "-cells.rounds=20").withRounds("-cells.rounds")},
	{name: "cell-simulation", summary: "Simulated moves with faults, and with 100 cells", command: makeTarget("simulate-cells")},
	{name: "cronjobs", summary: "Simulated schedules of a CronJob during faults", command: makeTarget("simulate-cronjobs")},
	{name: "release", summary: "Release orders beside Deployments and Argo Rollouts",
		build: "toolbox build clients argo-rollouts", command: measure("release"), where: asRootWithPriority, lab: true},
	{name: "isolation", summary: "Isolation and inspection beside Kubernetes' probes and node controller (S130 to S139)",
		build: "toolbox build", command: scenarios("13[0-9]"), where: inToolbox, lab: true, followedBy: []string{"capacity", "images", "noise"}},
	{name: "capacity", summary: "Capacity verdicts beside kube-scheduler", command: makeTarget("test-capacity")},
	{name: "images", summary: "The time until a deleted image is reported", command: makeTarget("test-images")},
	{name: "state", summary: "A change of a standby application beside a direct write",
		build: "toolbox build", sets: "tests", command: measure("state"), where: inToolbox, lab: true},
	{name: "idle", summary: "CPU time of hub, agent and guard at rest, beside release 3a31c92",
		build: "toolbox build", sets: setsWithGit, command: measure("idle"), where: inToolbox, lab: true},
	{name: "store", summary: "The hub's store beside etcd, and its API beside kube-apiserver", build: "build", command: measure("store")},
	{name: "gateway", summary: "Gateway and tunnel beside a bare proxy and TLS", build: "build", command: measure("gateway")},
	{name: "placement", summary: "Objects through hub and agent beside direct writes", build: "build", command: measure("placement")},
	{name: "view", summary: "The agent in a large cluster, and the hub's view of many pods", build: "build", command: measure("view")},
}

// find returns a benchmark by its name, or by the make target that it runs.
func find(name string) (benchmark, error) {
	i := slices.IndexFunc(benchmarks, func(b benchmark) bool { return b.name == name || slices.Equal(b.command.argv, makeTarget(name).argv) })
	if i < 0 {
		return benchmark{}, fmt.Errorf("there is no benchmark %q; `make bench` lists them", name)
	}
	return benchmarks[i], nil
}

func list() string {
	var text strings.Builder
	for _, b := range benchmarks {
		fmt.Fprintf(&text, "%-16s %s", b.name, b.summary)
		if len(b.followedBy) > 0 {
			fmt.Fprintf(&text, "; then %s", strings.Join(b.followedBy, ", "))
		}
		text.WriteString("\n")
	}
	return text.String()
}

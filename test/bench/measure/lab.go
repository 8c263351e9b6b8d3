package main

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/test/bench/idle"
	"tripod.dev/tripod/test/bench/standby"
	"tripod.dev/tripod/test/multikind/bench/cellbench"
	"tripod.dev/tripod/test/multikind/bench/releasebench"
	"tripod.dev/tripod/test/multikind/bench/trafficbench"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/peers"
	"tripod.dev/tripod/test/multikind/scenario"
)

// inLab is benchmark for a command that boots a lab. The runner removes that lab.
func inLab(command *cobra.Command, rounds int, run func(context.Context, measurement, lab.Config) error) *cobra.Command {
	return benchmark(command, rounds, func(ctx context.Context, m measurement) error {
		return run(ctx, m, lab.Config{Name: cmp.Or(os.Getenv("TRIPOD_LAB_NAME"), "bench"), BinDir: m.bin, Nodes: lab.NodesReal})
	})
}

func benchFailover() *cobra.Command {
	folder, patroni := "_bench", true
	command := inLab(&cobra.Command{
		Use: "failover", Short: "Single failures, failovers and switchovers under traffic",
		Long: `The rows failure/COMPONENT/real-distances report the longest time without an acknowledged write.
COMPONENT is switchover, maintenance, primary-crash, primary-disk, primary-hang, primary-node, primary-center,
primary-node-fast and primary-center-fast (with the Fast profile), standby-link, standby-node or standby-center.
--only failover-and-switchover selects a failover and a switchover without network delays.
In every second round, the hub's leader is in the affected center.`,
	}, 10, func(ctx context.Context, m measurement, l lab.Config) error {
		config := scenario.BenchConfig{Lab: l, Only: m.plan.Only, Rounds: m.plan.Rounds, Folder: folder, Out: m.plan.Out, Tell: m.plan.Progress}
		if patroni {
			config.StartPeer = peers.StartPatroni
		}
		return scenario.Bench(ctx, config)
	})
	command.Flags().BoolVar(&patroni, "patroni", patroni, "run three Patroni nodes in the same lab, which get the same faults")
	command.Flags().StringVar(&folder, "folder", folder, "directory for the clients' journals")
	return command
}

func benchPeers() *cobra.Command {
	mysql := os.Getenv("TRIPOD_MYSQL")
	command := inLab(&cobra.Command{
		Use: "peers", Short: "The same disasters and clients on Tripod and its peers",
		Long: `--only is matched against these names:

  DISASTER/tripod, DISASTER/patroni  power-loss, cut, freeze, full-pool, long-replay or planned-move
  commits/postgresql                 pgbench beside plain PostgreSQL
  mysql/commit, mysql/COMPONENT      MySQL under Tripod beside Group Replication; COMPONENT is standby-link, standby-node,
                                     standby-center, primary-crash, primary-disk, primary-hang, primary-node or primary-center`,
	}, fixedRounds, func(ctx context.Context, m measurement, l lab.Config) error {
		return peers.Compare(ctx, peers.Config{Lab: l, Only: m.plan.Only, MySQL: mysql, Out: m.plan.Out, Tell: m.plan.Progress})
	})
	command.Flags().StringVar(&mysql, "mysql", mysql, "directory of a MySQL installation; the default is $TRIPOD_MYSQL")
	return command
}

func benchApplications() *cobra.Command {
	return inLab(&cobra.Command{
		Use: "applications", Short: "Miniflux, HikariCP and pgbench on Tripod, and on Patroni behind HAProxy",
		Long: "The rows are throughput and recovery. --rounds counts the power losses of recovery. A switchover follows each of them.",
	}, 4, func(ctx context.Context, m measurement, l lab.Config) error {
		return peers.CompareApplications(ctx, m.plan, l)
	})
}

func benchTraffic() *cobra.Command {
	var config trafficbench.Config
	command := inLab(&cobra.Command{
		Use: "traffic", Short: "Route changes and a lost center",
		Long: "The rows are proof, weights, lost-center, service and scale. --rounds counts the failovers of lost-center and service.",
	}, 3, func(ctx context.Context, m measurement, l lab.Config) error {
		config.Lab, config.Plan = l, m.plan
		return trafficbench.Run(ctx, config)
	})
	command.Flags().IntVar(&config.Changes, "changes", 1000, "number of weight changes in the row weights")
	command.Flags().IntVar(&config.Routes, "routes", 1000, "number of other routes in the row scale")
	return command
}

func benchCells() *cobra.Command {
	var config cellbench.Config
	command := inLab(&cobra.Command{
		Use: "cells", Short: "Three cells while centers are lost and slots move",
		Long: "The rows are commit, move, lost-center, replicated-check and faults. --rounds counts the power losses of lost-center.",
	}, 3, func(ctx context.Context, m measurement, l lab.Config) error {
		config.Lab, config.Plan = l, m.plan
		return cellbench.Run(ctx, config)
	})
	command.Flags().IntVar(&config.Moves, "moves", 20, "number of moves in the row move")
	command.Flags().IntVar(&config.Faults, "faults", 50, "number of moves in the row faults, each with one fault")
	return command
}

func benchRelease() *cobra.Command {
	var config releasebench.Config
	command := inLab(&cobra.Command{
		Use: "release", Short: "Release orders beside plain Deployments and Argo Rollouts",
		Long: "The rows are overhead, one-cluster, bad-image, lossless, in-place, chart and hosts.\n" +
			"--rounds counts each system's releases in the first three, and its rollbacks on hosts.",
	}, 5, func(ctx context.Context, m measurement, l lab.Config) error {
		config.Lab, config.Plan = l, m.plan
		return releasebench.Run(ctx, config)
	})
	command.Flags().StringSliceVar(&config.Peers, "peers", []string{"deployment", "prestop", "argo"}, "systems to measure beside Tripod; may be empty")
	command.Flags().IntVar(&config.Releases, "releases", 100, "number of Tripod's releases in the row lossless")
	command.Flags().IntVar(&config.Apps, "apps", 2, "number of applications that the row lossless releases concurrently")
	command.Flags().BoolVar(&config.Staged, "staged", false, "in the row lossless, run two pods in each cluster, and release a canary and then each center")
	command.Flags().DurationVar(&config.TimeLimit, "time-limit", 0, "time after which a system starts no more releases in the row lossless; 0 means no limit")
	command.Flags().IntVar(&config.PeerReleases, "peer-releases", 20, "number of each peer's releases in the row lossless")
	command.Flags().IntVar(&config.Pods, "pods", 100, "number of pods in the row in-place")
	command.Flags().IntVar(&config.Edits, "edits", 100, "number of random edits in the row chart")
	command.Flags().Uint64Var(&config.Seed, "seed", 1, "seed of the random edits")
	command.Flags().IntVar(&config.HostReleases, "host-releases", 20, "number of releases in the row hosts")
	return command
}

func benchIdle() *cobra.Command {
	var config idle.Config
	command := inLab(&cobra.Command{
		Use: "idle", Short: "Hub, agent and guard at rest, beside kube-apiserver with etcd, and beside a release",
	}, 3, func(ctx context.Context, m measurement, l lab.Config) error {
		config.Lab, config.Plan = l, m.plan
		return idle.Run(ctx, config)
	})
	command.Flags().IntVar(&config.Applications, "applications", 334, "how many applications are placed in every cluster")
	command.Flags().StringVar(&config.Release, "release", "3a31c92", "the released commit to compare with; an empty value omits that row")
	command.Flags().DurationVar(&config.Duration, "duration", 30*time.Second, durationUsage)
	return command
}

func benchState() *cobra.Command {
	return inLab(&cobra.Command{
		Use: "state", Short: "A change of a standby application beside a direct write",
	}, 3, func(ctx context.Context, m measurement, l lab.Config) error { return standby.Run(ctx, m.plan, l) })
}

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/test/bench/api"
	"tripod.dev/tripod/test/bench/gateway"
	"tripod.dev/tripod/test/bench/placing"
	"tripod.dev/tripod/test/bench/store"
	"tripod.dev/tripod/test/bench/view"
	"tripod.dev/tripod/test/storefleet"
)

// onLoopback is benchmark for a command that runs its servers as local processes. They keep their data in directory.
func onLoopback(command *cobra.Command, run func(ctx context.Context, m measurement, directory string) error) *cobra.Command {
	directory := command.Flags().String("folder", "", "directory for the servers' data; the default is a temporary one, which is removed at the end")
	return benchmark(command, 3, func(ctx context.Context, m measurement) error {
		if *directory != "" {
			return run(ctx, m, *directory)
		}
		temporary, err := os.MkdirTemp("", "tripod-bench-")
		if err != nil {
			return fmt.Errorf("create a directory for the data: %w", err)
		}
		defer func() { _ = os.RemoveAll(temporary) }()
		return run(ctx, m, temporary)
	})
}

func benchStore() *cobra.Command {
	var config store.Config
	command := onLoopback(&cobra.Command{
		Use: "store", Short: "The hub's store beside etcd, and its Kubernetes API beside kube-apiserver",
		Example: "  bench store --only 'put/3/c=16/'\n  bench store --only api/ --rounds 1",
	}, func(ctx context.Context, m measurement, directory string) error {
		config.Plan, config.Folder = m.plan, directory
		config.Ours, config.Peer = storefleet.Ours{Program: filepath.Join(m.bin, "storemember")}, storefleet.Etcd{Program: filepath.Join(m.bin, "kubernode")}
		if err := store.Run(ctx, config); err != nil {
			return err
		}
		return api.Run(ctx, api.Config{Plan: m.plan, BinDir: m.bin, Folder: directory, Duration: config.Duration})
	})
	command.Flags().DurationVar(&config.Duration, "duration", 3*time.Second, durationUsage)
	command.Flags().IntVar(&config.Kills, "kills", 50, "how often the leader is killed for store/leader-kill-gap/p99")
	return command
}

func benchGateway() *cobra.Command {
	var duration time.Duration
	command := onLoopback(&cobra.Command{
		Use: "gateway", Short: "The gateway beside a bare reverse proxy, and the tunnel beside TLS",
		Example: "  bench gateway --only tunnel/ --rounds 1",
	}, func(ctx context.Context, m measurement, directory string) error {
		return gateway.Run(ctx, gateway.Config{Plan: m.plan, Self: m.self, BinDir: m.bin, Folder: directory, Duration: duration})
	})
	command.Flags().DurationVar(&duration, "duration", 3*time.Second, durationUsage)
	return command
}

// farEnd is a child process of the gateway's benchmark.
func farEnd() *cobra.Command {
	return &cobra.Command{Use: "far CONFIG", Hidden: true, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return gateway.RunFar(cmd.Context(), args[0]) }}
}

func benchView() *cobra.Command {
	var config view.Config
	command := onLoopback(&cobra.Command{
		Use: "view", Short: "The agent in a large cluster beside informers, and the fleet's view beside kube-apiserver",
		Example: "  bench view --only '^agent/' --pods 3000\n  bench view --only view/memory --sizes 10000",
	}, func(ctx context.Context, m measurement, directory string) error {
		config.Config, config.Self = api.Config{Plan: m.plan, BinDir: m.bin, Folder: directory}, m.self
		return view.Run(ctx, config)
	})
	command.Flags().IntVar(&config.Pods, "pods", 15_000, "pods of 10 KB in the cluster")
	command.Flags().IntVar(&config.ConfigMaps, "configmaps", 30_000, "ConfigMaps of 1 KB in the cluster")
	command.Flags().IntSliceVar(&config.Sizes, "sizes", []int{10_000, 100_000, 500_000}, "numbers of pods at which the view alone is measured")
	return command
}

// informerPeer is a child process of the view's benchmark.
func informerPeer() *cobra.Command {
	return &cobra.Command{Use: "informer dynamic|typed KUBECONFIG", Hidden: true, Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return view.RunInformers(cmd.Context(), args[0], args[1], cmd.OutOrStdout())
		}}
}

func benchPlacement() *cobra.Command {
	var config placing.Config
	command := onLoopback(&cobra.Command{
		Use: "placement", Short: "Objects that go through hub and agent, beside the same objects written to the cluster",
		Example: "  bench placement --only propagation/p\n  bench placement --unit 100",
	}, func(ctx context.Context, m measurement, directory string) error {
		config.Plan, config.BinDir, config.Folder = m.plan, m.bin, directory
		return placing.Run(ctx, config)
	})
	command.Flags().IntVar(&config.Unit, "unit", 1000, "objects of the small burst; the other sizes are 10 and 30 times that")
	command.Flags().IntVar(&config.Members, "members", 3, "number of hub members: 3, or 1 for the rows placement/1-member/")
	return command
}

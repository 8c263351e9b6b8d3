package main

import (
	"context"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/test/bench/idle"
	"tripod.dev/tripod/test/multikind/lab"
)

func benchIdle() *cobra.Command {
	applications := 334
	command := benchmark(&cobra.Command{
		Use: "idle", Short: "Hub, agent and guard at rest, beside kube-apiserver with etcd",
		Long:    "Boots the lab \"idle\" and leaves it running, for a profiler; `multikind --name idle down` removes it.",
		Example: "  bench idle --duration 30s --applications 500",
	}, "the servers", func(ctx context.Context, m measurement) error {
		return idle.Run(ctx, idle.Config{Plan: m.plan, Duration: m.duration, Applications: applications,
			Lab: lab.Config{Name: "idle", BinDir: m.bin, Nodes: lab.NodesReal}})
	})
	command.Flags().IntVar(&applications, "applications", applications, "how many applications are placed in every cluster")
	command.Flag("folder").Hidden = true // the lab has its own
	return command
}

package main

import (
	"context"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/test/bench/api"
	"tripod.dev/tripod/test/bench/placing"
)

func benchPlacement() *cobra.Command {
	config, members := placing.Config{Unit: 1000}, 3
	command := benchmark(&cobra.Command{
		Use: "placement", Short: "Objects that go through hub and agent, beside the same objects written to the cluster",
		Example: "  bench placement --only propagation/p\n  bench placement --unit 100",
	}, "the servers", func(ctx context.Context, m measurement) error {
		config.Config = api.Config{Plan: m.plan, BinDir: m.bin, Folder: m.folder, Members: members}
		return placing.Run(ctx, config)
	})
	command.Flags().IntVar(&config.Unit, "unit", config.Unit, "objects of the small burst; the other sizes are 10 and 30 times that")
	command.Flags().IntVar(&members, "members", members, "number of hub members: 3, or 1 for the rows placement/1-member/")
	command.Flag("duration").Hidden = true // no row runs for a set time
	return command
}

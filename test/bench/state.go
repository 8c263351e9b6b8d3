package main

import (
	"context"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/test/bench/volumes"
	"tripod.dev/tripod/test/multikind/lab"
)

// stateBenchmarks each measure those of their rows that the plan wants.
var stateBenchmarks = []func(context.Context, measurement) error{
	benchVolumes,
	benchBackups,
	benchStandby,
}

func benchState() *cobra.Command {
	return benchmark(&cobra.Command{
		Use: "state", Short: "State that follows an application, beside the plain tools",
		Example: "  bench state --only state/sent/",
	}, "the volumes", func(ctx context.Context, m measurement) error {
		for _, run := range stateBenchmarks {
			if err := run(ctx, m); err != nil {
				return err
			}
		}
		return nil
	})
}

func benchVolumes(ctx context.Context, m measurement) error {
	if err := volumes.Sent(ctx, m.plan, m.folder); err != nil {
		return err
	}
	return volumes.Snapshot(ctx, m.plan, lab.Config{Name: "state-volumes", BinDir: m.bin})
}

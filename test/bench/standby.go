package main

import (
	"context"

	"tripod.dev/tripod/test/bench/standby"
	"tripod.dev/tripod/test/multikind/lab"
)

func benchStandby(ctx context.Context, m measurement) error {
	return standby.Run(ctx, m.plan, lab.Config{Name: "state-standby", BinDir: m.bin, Nodes: lab.NodesReal})
}

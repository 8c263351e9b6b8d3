// Package view measures the agent in a large cluster beside client-go's informers, and
// the fleet's view beside that cluster's kube-apiserver.
package view

import (
	"context"
	"errors"
	"slices"
	"time"

	"tripod.dev/tripod/test/bench/api"
	"tripod.dev/tripod/test/bench/report"
)

// Config says what is measured, and at which sizes.
type Config struct {
	api.Config
	// Self is this program.
	Self string
	// Pods and ConfigMaps fill the real cluster.
	Pods, ConfigMaps int
	// Sizes are the growing numbers of pods in a view inside this process.
	Sizes []int
}

// Run measures all rows that are asked for.
func Run(ctx context.Context, c Config) error {
	if c.Rounds < 1 || c.Pods < 1 || c.ConfigMaps < 1 || len(c.Sizes) == 0 || c.Sizes[0] < clusters*replicas || !slices.IsSorted(c.Sizes) {
		return errors.New("bench view: rounds, pods and configmaps must be positive, and sizes must grow from at least 200")
	}
	if err := c.measureFleet(ctx); err != nil {
		return err
	}
	if err := c.measureSearch(ctx); err != nil {
		return err
	}
	return c.measureSizes(ctx)
}

// print writes a row if it is asked for. In all rows lower is better.
func (c Config) print(name, unit string, ours float64, peer string, theirs float64) error {
	if !c.Wants(name) {
		return nil
	}
	return report.Row{Bench: name, Unit: unit, Ours: ours, Peer: peer, Theirs: theirs, Better: report.Lower}.Print(c.Out)
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

func percentile(values []float64, p int) float64 {
	return slices.Sorted(slices.Values(values))[len(values)*p/100]
}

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
	"tripod.dev/tripod/test/bench/report/stats"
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

// print writes the row of a single measurement.
func (c Config) print(name, unit string, ours float64, peer string, theirs float64) error {
	return c.printRow(report.Row{Bench: name, Unit: unit, Ours: ours, Peer: peer, Theirs: theirs})
}

// latencyRow compares a percentile of two series of milliseconds.
func latencyRow(name string, p int, ours []float64, peer string, theirs []float64) report.Row {
	return report.Row{Bench: name, Unit: "ms", Ours: stats.Percentile(ours, p), Peer: peer, Theirs: stats.Percentile(theirs, p), Rounds: len(ours)}
}

// printRow writes a row if it is asked for. In all rows lower is better.
func (c Config) printRow(row report.Row) error {
	if row.Better = report.Lower; !c.Wants(row.Bench) {
		return nil
	}
	return row.Print(c.Out)
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// Package trafficbench measures how fast routes change and follow a failover. docs/data/README.md describes the method.
package trafficbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/priority"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	rowProof      = "traffic/proof"
	rowWeights    = "traffic/weights"
	rowLostCenter = "traffic/lost-center"
	rowService    = "traffic/service"
	rowScale      = "traffic/scale"
)

// Config of one run. All fields are required.
type Config struct {
	report.Plan
	Lab lab.Config
	// Changes counts the weight changes under load, and Routes the routes beside the one that changes.
	Changes, Routes int
}

type bench struct {
	Config
	start time.Time
	fleet *scenario.Fleet
}

// Run boots a lab and measures the selected rows. A missed goal is not an error. The caller removes the lab.
func Run(ctx context.Context, config Config) error {
	defer priority.Raise()()
	if rows := []string{rowProof, rowWeights, rowLostCenter, rowService, rowScale}; !slices.ContainsFunc(rows, config.Only.MatchString) {
		return fmt.Errorf("%q matches none of the rows %s", config.Only, strings.Join(rows, ", "))
	}
	if config.Rounds < 1 || config.Changes < 1 || config.Routes <= fewRoutes {
		return fmt.Errorf("--rounds and --changes must be at least 1, and --routes must be above %d", fewRoutes)
	}
	b := &bench{Config: config, start: time.Now()}
	if err := b.setUp(ctx); err != nil {
		return err
	}
	for _, step := range []struct {
		rows    []string
		measure func(context.Context) error
	}{
		{[]string{rowProof}, b.measureProof}, {[]string{rowWeights}, b.measureWeights},
		{[]string{rowLostCenter, rowService}, b.measureFailovers}, {[]string{rowScale}, b.measureScale},
	} {
		if !slices.ContainsFunc(step.rows, b.Only.MatchString) {
			continue
		}
		if err := step.measure(ctx); err != nil {
			return fmt.Errorf("%s: %w", strings.Join(step.rows, " and "), err)
		}
	}
	return nil
}

func (b *bench) logf(format string, values ...any) {
	fmt.Fprintf(b.Progress, "%6.1fs  %s\n", time.Since(b.start).Seconds(), fmt.Sprintf(format, values...))
}

func (b *bench) print(rows ...report.Row) (err error) {
	for _, row := range rows {
		row.Better = report.Lower
		err = errors.Join(err, row.Print(b.Out))
	}
	return err
}

// requests returns a request to a port of each center, except the given ones.
func (b *bench) requests(host, port string, except ...string) (requests []httpload.Request) {
	for _, c := range b.fleet.Lab.Centers() {
		if !slices.Contains(except, c.Name) {
			requests = append(requests, httpload.Request{Address: net.JoinHostPort(c.Address.String(), port), Host: host, Timeout: 2 * time.Second})
		}
	}
	return requests
}

// retry calls try until it succeeds, and returns its last error after the timeout.
func retry(ctx context.Context, interval, timeout time.Duration, try func() error) error {
	var last error
	err := wait.PollUntilContextTimeout(ctx, interval, timeout, true, func(context.Context) (bool, error) {
		last = try()
		return last == nil, nil
	})
	return errors.Join(err, last)
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

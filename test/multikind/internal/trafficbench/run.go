// Package trafficbench measures how fast routes change and follow a failover, beside HAProxy and Traefik
// with their own health checks. docs/data/README.md describes the method.
package trafficbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"regexp"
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
	Lab lab.Config
	// Only selects rows by name.
	Only *regexp.Regexp
	// Rounds counts failovers, Changes weight changes under load, and Routes the routes beside the one that changes.
	Rounds, Changes, Routes int
	// Out receives one JSON object a line.
	Out, Progress io.Writer
}

type bench struct {
	Config
	start time.Time
	fleet *scenario.Fleet
	// balancers holds Tripod first, and then its peers.
	balancers []balancer
}

// balancer divides requests among the clusters. It listens on the same port in every center.
type balancer struct {
	name, port string
	// setWeight changes the weight of the first cluster, and returns when every center uses it.
	setWeight func(ctx context.Context, weight int) error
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
		if row.Better = report.Lower; row.Peer == "" {
			row.Peer, row.Theirs = "objective", row.Goal
		}
		err = errors.Join(err, row.Print(b.Out))
	}
	return err
}

// compare prints the row once for each peer. figures is in the order of b.balancers.
func (b *bench) compare(row report.Row, figures []float64) (err error) {
	for i := 1; i < len(figures); i++ {
		row.Ours, row.Peer, row.Theirs = figures[0], b.balancers[i].name, figures[i]
		err = errors.Join(err, b.print(row))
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

func percentile(values []float64, share float64) float64 {
	return slices.Sorted(slices.Values(values))[int(math.Ceil(share*float64(len(values))))-1]
}

func mean(values []float64) (result float64) {
	for _, v := range values {
		result += v / float64(len(values))
	}
	return result
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

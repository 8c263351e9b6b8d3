// Package placing measures objects on their way through hub and agent, beside the same objects
// written straight to the cluster.
package placing

import (
	"cmp"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/api"
	"tripod.dev/tripod/test/bench/report"
)

// patience bounds each wait.
const patience = 15 * time.Minute

// Config says what is measured.
type Config struct {
	api.Config
	// Unit is the size of the small burst.
	Unit int
}

// bench is a fleet with its agent, and the two ways into its cluster.
type bench struct {
	Config
	*api.Fleet
	placed, direct *way
	arrivals       *arrivals
	// namespaces and templates count those that were made.
	namespaces, templates int
}

// way leads objects to the cluster.
type way struct {
	client.Client
	name   string
	places bool
}

// Name implements report.Bench.
func (w *way) Name() string { return w.name }

// Run measures all rows that are asked for.
func Run(ctx context.Context, c Config) error {
	if c.Rounds < 1 || c.Unit < 10 {
		return errors.New("bench placement: rounds must be positive, and unit at least 10")
	}
	return api.WithFleet(ctx, c.Config, func(f *api.Fleet) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		b := &bench{Config: c, Fleet: f, placed: &way{name: "tripod", places: true}, direct: &way{name: "written to the cluster"}}
		for _, step := range []func(context.Context) error{b.start, b.measureAlone, b.measureClusters, b.measureBursts, b.measureAtSize, b.measureDecisions} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *bench) start(ctx context.Context) (err error) {
	if err := cmp.Or(v1alpha1.AddToScheme(scheme.Scheme), b.StartAgent("only")); err != nil {
		return err
	}
	if b.placed.Client, err = client.New(b.Hub.Unlimited(""), client.Options{}); err != nil {
		return err
	}
	if b.direct.Client, err = client.New(b.Cluster.Unlimited(""), client.Options{}); err != nil {
		return err
	}
	if b.arrivals, err = watchArrivals(ctx, b.Cluster.Unlimited("")); err != nil {
		return err
	}
	_, err = b.applications(ctx, b.placed, 1) // the cluster has joined when this one is there
	return err
}

// print writes a row of times, if it is asked for.
func (b *bench) print(name string, ours time.Duration, peer string, theirs time.Duration) error {
	if !b.Wants(name) {
		return nil
	}
	return report.Row{Bench: name, Unit: "ms", Ours: ours.Seconds() * 1000, Peer: peer, Theirs: theirs.Seconds() * 1000, Better: report.Lower}.Print(b.Out)
}

// each does n things with a number of clients.
func each(n, clients int, do func(i int) error) error {
	var group errgroup.Group
	group.SetLimit(clients)
	for i := range n {
		group.Go(func() error { return do(i) })
	}
	return group.Wait()
}

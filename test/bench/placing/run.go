// Package placing measures objects on their way through hub and agent, beside the same objects
// written straight to the cluster.
package placing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/api"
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
	// leader is the hub leader as of the last call of connectToLeader.
	leader api.HubMember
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
	if c.Members != 1 && c.Members != 3 {
		return fmt.Errorf("bench placement: --members must be 1 or 3, not %d", c.Members)
	}
	return api.WithFleet(ctx, c.Config, func(f *api.Fleet) error {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		b := &bench{Config: c, Fleet: f, placed: &way{name: "tripod", places: true}, direct: &way{name: "written to the cluster"}}
		for _, step := range []func(context.Context) error{b.start, b.measureAlone, b.measureClusters, b.measureBursts, b.measureAtSize} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *bench) start(ctx context.Context) (err error) {
	if err := cmp.Or(v1alpha1.AddToScheme(scheme.Scheme), b.connectToLeader(ctx)); err != nil {
		return err
	}
	b.AgentMember = b.memberAfterLeader(1)
	if err := b.StartAgent(agentReplica); err != nil {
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

// row returns the full name of a row. The results for one member have their own names, so they never replace those for three.
func (c Config) row(parts ...any) string {
	if c.Members == 1 {
		return "placement/1-member/" + fmt.Sprint(parts...)
	}
	return "placement/" + fmt.Sprint(parts...)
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

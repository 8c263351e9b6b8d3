package traffic

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var errInactive = errors.New("this agent pod has stopped updating traffic routes, because it is no longer the active agent pod")

// follow runs one stream until it fails or the controller stops.
func (c *controller) follow(ctx context.Context, member agentv1.RoutesClient) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		stream, err := member.FollowRoutes(ctx)
		if err != nil {
			return err
		}
		group.Go(func() error { return c.reports.send(ctx, stream.Send) })
		for {
			b, err := receiveBatch(stream.Recv)
			if err != nil {
				return err
			}
			c.accept(b)
		}
	})
	group.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-c.done:
			return errInactive
		}
	})
	return group.Wait()
}

// accept merges a batch. A hub member drops a route's report when it sends the route's removal. If the member lags,
// that report can already be about the re-created route, so the member needs it again.
func (c *controller) accept(b batch) {
	c.enqueue(c.table.merge(b))
	for key, r := range b.routes {
		if r == nil && c.table.get(key) != nil {
			c.reports.resend(key)
		}
	}
}

func receiveBatch(receive func() (*agentv1.RouteChange, error)) (batch, error) {
	routes := map[string]*route{}
	for {
		change, err := receive()
		if err != nil {
			return batch{}, err
		}
		switch kind := change.GetKind().(type) {
		case *agentv1.RouteChange_Removed:
			routes[kind.Removed] = nil
		case *agentv1.RouteChange_Route:
			r := &route{Version: version{Revision: kind.Route.GetRevision()}, NamespaceUID: types.UID(kind.Route.GetNamespaceUid()), Service: kind.Route.GetService()}
			if err := r.decode(); err != nil {
				return batch{}, fmt.Errorf("cannot decode a route from the hub: %w", err)
			}
			routes[r.key()] = r
		case *agentv1.RouteChange_Commit:
			for _, r := range routes {
				if r != nil {
					r.Version.Incarnation = kind.Commit.GetIncarnation()
				}
			}
			return batch{version{kind.Commit.GetIncarnation(), kind.Commit.GetRevision()}, kind.Commit.GetSnapshot(), routes}, nil
		}
	}
}

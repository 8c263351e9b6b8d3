package session

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// RouteSource exchanges routes and reports with agents.
type RouteSource interface {
	// Serve sends a cluster's routes and reads its reports until ctx ends or send fails.
	Serve(ctx context.Context, cluster string, send func(*agentv1.RouteChange) error, reports <-chan *agentv1.RouteReport) error
}

type routeService struct {
	agentv1.UnimplementedRoutesServer
	server *Server
}

// FollowRoutes implements agentv1.RoutesServer. The agent may be revoked at any time, so each message is authorized.
func (r routeService) FollowRoutes(stream agentv1.Routes_FollowRoutesServer) error {
	s := r.server
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	id, err := s.agentOf(s.identify(ctx))
	if err != nil {
		return err
	}
	if s.config.Sealed() {
		return status.Error(codes.Unavailable, "the hub was restored from a backup, and sends no traffic routes to agents until an operator approves the "+
			"restore. See `tripodctl hub restore diff`")
	}
	reports := make(chan *agentv1.RouteReport)
	// Only the end of this call interrupts Recv, so the call cannot wait for the goroutine.
	go func() {
		for ctx.Err() == nil {
			report, err := stream.Recv()
			if err == nil {
				err = s.admitted(id, id.Cluster)
			}
			if err != nil {
				cancel(err)
				return
			}
			select {
			case reports <- report:
			case <-ctx.Done():
			}
		}
	}()
	return s.config.Routes.Serve(ctx, id.Cluster, func(change *agentv1.RouteChange) error {
		if err := s.admitted(id, id.Cluster); err != nil {
			return err
		}
		return stream.Send(change)
	}, reports)
}

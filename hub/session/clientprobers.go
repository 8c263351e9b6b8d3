package session

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// AskClientProber asks a client prober directly, and then through the other members, because this member's center may
// be the one that is cut off from the clients. It returns the error of the direct attempt.
func (s *Server) AskClientProber(ctx context.Context, name string, targets []string) ([]bool, error) {
	reachable, err := s.config.AskClientProber(ctx, name, targets)
	if err == nil {
		return reachable, nil
	}
	for _, member := range s.peers.names() {
		conn, unknown := s.peers.conn(member)
		if unknown != nil {
			continue
		}
		response, failed := hubv1.NewClientProbersClient(conn).AskClientProber(ctx, &hubv1.AskClientProberRequest{Name: name, Targets: targets})
		if failed == nil {
			return response.GetReachable(), nil
		}
	}
	return nil, err
}

// clientProberService serves the other members.
type clientProberService struct {
	hubv1.UnimplementedClientProbersServer
	server *Server
}

// AskClientProber only asks directly, so that no request goes in circles.
func (p clientProberService) AskClientProber(ctx context.Context, request *hubv1.AskClientProberRequest) (*hubv1.AskClientProberResponse, error) {
	if _, err := p.server.memberOf(ctx); err != nil {
		return nil, err
	}
	if p.server.config.AskClientProber == nil {
		return nil, status.Error(codes.Unimplemented, "this hub member has no client probers")
	}
	reachable, err := p.server.config.AskClientProber(ctx, request.GetName(), request.GetTargets())
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &hubv1.AskClientProberResponse{Reachable: reachable}, nil
}

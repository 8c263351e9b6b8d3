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
		client, unknown := s.peers.client(member)
		if unknown != nil {
			continue
		}
		if response, failed := client.AskClientProber(ctx, &hubv1.AskClientProberRequest{Name: name, Targets: targets}); failed == nil {
			return response.GetReachable(), nil
		}
	}
	return nil, err
}

// AskClientProber of the Peer service only asks directly.
func (p peerService) AskClientProber(ctx context.Context, request *hubv1.AskClientProberRequest) (*hubv1.AskClientProberResponse, error) {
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

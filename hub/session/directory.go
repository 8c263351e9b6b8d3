package session

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// DirectorySource provides what agents store for an outage of the hub.
type DirectorySource interface {
	// Await returns the cluster's directory once it supersedes current, or nil after a timeout
	// or when ctx ends.
	Await(ctx context.Context, cluster string, current *agentv1.DirectoryVersion) *agentv1.Directory
}

type directoryService struct {
	agentv1.UnimplementedDirectoriesServer
	server *Server
}

// GetDirectory implements agentv1.DirectoriesServer.
func (d directoryService) GetDirectory(ctx context.Context, request *agentv1.GetDirectoryRequest) (*agentv1.GetDirectoryResponse, error) {
	s := d.server
	id, err := s.agentOf(s.identify(ctx))
	if err != nil {
		return nil, err
	}
	if s.config.Sealed() {
		return nil, status.Error(codes.Unavailable, "the hub was restored from a backup, and sends no peer addresses or DNS records to agents until an "+
			"operator approves the restore. See `tripodctl hub restore diff`")
	}
	directory := s.config.Directory.Await(ctx, id.Cluster, request.GetCurrent())
	// The agent may have been revoked while it waited.
	if err := s.admitted(id, id.Cluster); err != nil {
		return nil, err
	}
	return &agentv1.GetDirectoryResponse{Directory: directory}, nil
}

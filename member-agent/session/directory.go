package session

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"tripod.dev/tripod/internal/retry"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// DirectoryStore is the agent's copy of the hub's directory. It is called concurrently, once per hub member.
type DirectoryStore interface {
	// Version is nil while there is no directory.
	Version() *agentv1.DirectoryVersion
	// Update ignores a directory that is not newer. It must not block.
	Update(directory *agentv1.Directory)
}

// pollDirectory long-polls one member until ctx ends. A failure never ends the session.
func (l *link) pollDirectory(ctx context.Context, member agentv1.DirectoriesClient) {
	store := l.sessions.config.Directory
	for store != nil {
		response, err := member.GetDirectory(ctx, &agentv1.GetDirectoryRequest{Current: store.Version()})
		if status.Code(err) == codes.Unimplemented {
			return
		}
		if err == nil {
			if response.GetDirectory() != nil {
				store.Update(response.GetDirectory())
			}
			continue
		}
		if retry.Sleep(ctx, l.sessions.config.Tick) != nil {
			return
		}
		l.log.Debug("cannot fetch DNS records and other agents' addresses from the hub; retrying", "error", err)
	}
}

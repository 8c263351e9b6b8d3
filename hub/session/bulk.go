package session

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var errTellAnew = status.Error(codes.Aborted, "the hub closed this agent pod's connection, because another agent pod has taken over reporting for the "+
	"cluster. This pod must reconnect")

// Bulk implements agentv1.SessionsServer. The stream and its session end together.
func (s *Server) Bulk(stream agentv1.Sessions_BulkServer) error {
	id, err := s.agentOf(s.identify(stream.Context()))
	if err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	session := s.registry.session(id.Cluster, first.GetHello().GetReplica())
	if session == nil || !session.bulk {
		return status.Errorf(codes.PermissionDenied,
			"the hub refused a data stream from agent pod %q, because the pod has no open session with this hub member. The agent must reconnect",
			first.GetHello().GetReplica())
	}
	s.talkers.Go(func() { session.cancel(s.receiveBulk(session, stream)) }) // see converse
	<-session.done
	return status.Error(codes.Unavailable, "the agent's session with this hub member has ended, so the agent must reconnect")
}

func (s *Server) receiveBulk(session *agentSession, stream agentv1.Sessions_BulkServer) error {
	unfollow := func() {}
	for {
		message, err := stream.Recv()
		switch kind := message.GetKind().(type) {
		case *agentv1.AgentMessage_View, *agentv1.AgentMessage_Facts:
			err = s.handle(session, message)
		case *agentv1.AgentMessage_Outcomes:
			if !s.config.Applied.Outcomes(session.cluster, session.replica, kind.Outcomes) {
				err = errTellAnew
			}
		case *agentv1.AgentMessage_Follow:
			unfollow()
			unfollow = s.follow(session, stream, kind.Follow)
		}
		if err != nil {
			return err
		}
	}
}

// follow sends a cluster's orders until the stream ends or stop has returned.
func (s *Server) follow(session *agentSession, stream agentv1.Sessions_BulkServer, asked *agentv1.Follow) (stop func()) {
	if asked.GetId() == 0 || s.config.Desired == nil || session.sealed {
		return func() {}
	}
	ctx, cancel := context.WithCancel(stream.Context())
	ended := make(chan struct{})
	s.talkers.Go(func() {
		defer close(ended)
		err := s.config.Desired.Follow(ctx, session.cluster, asked, func(changes *agentv1.DesiredChanges) error {
			return stream.Send(&agentv1.HubMessage{Kind: &agentv1.HubMessage_Changes{Changes: changes}})
		})
		if ctx.Err() == nil {
			session.cancel(err)
		}
	})
	return func() {
		cancel()
		<-ended
	}
}

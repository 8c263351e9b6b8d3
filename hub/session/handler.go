package session

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var errReplaced = status.Error(codes.Aborted, "the hub closed this connection, because the same agent pod opened a newer connection")

// Session implements agentv1.SessionsServer.
func (s *Server) Session(stream agentv1.Sessions_SessionServer) error {
	id, err := s.agentOf(s.identify(stream.Context()))
	if err != nil {
		s.metrics.refused.Inc()
		return err
	}
	hello, err := s.hello(stream)
	if err != nil {
		s.metrics.refused.Inc()
		return err
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	session := &agentSession{
		id: id, cluster: id.Cluster, replica: hello.GetReplica(), out: newOutbox(), cancel: cancel, done: ctx.Done(),
		beats: make(chan *agentv1.Heartbeat, 1), sealed: s.config.Sealed(), bulk: hello.GetBulk(),
	}
	if old := s.registry.add(session, time.Now()); old != nil {
		old.cancel(errReplaced)
	}
	defer s.registry.remove(session)
	// After the registration: the agent answers Welcome by opening Bulk.
	if err := stream.Send(s.welcome(session, hello)); err != nil {
		return err
	}
	log := s.config.Logger.With("cluster", session.cluster, "replica", session.replica)
	log.Info("an agent connected to this hub member")
	err = s.converse(ctx, session, stream)
	log.Info("an agent disconnected from this hub member", "error", err)
	return err
}

// hello reads the first message of a stream. A hub that is older than what the cluster
// has seen is no hub for it (docs/safety.md#loss-of-quorum).
func (s *Server) hello(stream agentv1.Sessions_SessionServer) (*agentv1.Hello, error) {
	first, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	hello := first.GetHello()
	if hello.GetReplica() == "" {
		return nil, status.Error(codes.InvalidArgument, "the hub refused the connection, because the agent did not begin with a \"Hello\" message that "+
			"names its pod. Check that the agent and hub versions are compatible")
	}
	incarnation := s.config.Incarnation()
	if hello.GetIncarnation() > incarnation {
		return nil, status.Errorf(codes.FailedPrecondition,
			"hub member %q is obsolete, because the hub was recovered without it. Add it again with `tripodctl region return` or `tripodctl hub add`",
			s.config.Name)
	}
	return hello, nil
}

func (s *Server) welcome(session *agentSession, hello *agentv1.Hello) *agentv1.HubMessage {
	incarnation := s.config.Incarnation()
	if session.sealed {
		// The hub that was restored may be given up again in favour of another.
		incarnation = hello.GetIncarnation()
	}
	return &agentv1.HubMessage{Kind: &agentv1.HubMessage_Welcome{Welcome: &agentv1.Welcome{
		Member: s.config.Name, Center: s.config.Center, Incarnation: incarnation,
		TickMillis: s.config.Lease.Shortest().Tick.Milliseconds(), TtlMillis: s.config.Lease.TTL.Milliseconds(), Differences: true, Bulk: session.bulk,
	}}}
}

func (s *Server) receive(session *agentSession, stream agentv1.Sessions_SessionServer) error {
	for {
		message, err := stream.Recv()
		if err != nil {
			return err
		}
		if err := s.handle(session, message); err != nil {
			return err
		}
	}
}

// handle takes one message in the order of the stream. It must not block.
func (s *Server) handle(session *agentSession, message *agentv1.AgentMessage) error {
	switch kind := message.GetKind().(type) {
	case *agentv1.AgentMessage_Heartbeat:
		return s.beat(session, kind.Heartbeat)
	case *agentv1.AgentMessage_View:
		// A delta of a replica that was told to stop may still be on its way.
		if s.registry.streams(session) {
			s.config.View.Apply(session.cluster, session.replica, kind.View)
		}
	case *agentv1.AgentMessage_Facts:
		s.registry.setFacts(session.cluster, kind.Facts)
		s.config.View.Facts(session.cluster, kind.Facts)
	case *agentv1.AgentMessage_Applied:
		s.config.Applied.Applied(session.cluster, kind.Applied)
	case *agentv1.AgentMessage_Result:
		s.pending.resolve(session.cluster, kind.Result)
	case *agentv1.AgentMessage_Hello:
		return status.Error(codes.InvalidArgument, "the hub closed the connection, because the agent sent its opening \"Hello\" message twice. "+
			"Check that the agent and hub versions are compatible")
	}
	return nil // a kind of a newer agent is ignored
}

func (s *Server) beat(session *agentSession, said *agentv1.Heartbeat) error {
	if err := s.admitted(session.id, session.cluster); err != nil {
		return err
	}
	heartbeat, err := session.listener.Whole(said)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	s.metrics.heartbeats.WithLabelValues(session.cluster).Inc()
	heartbeat.Replica, heartbeat.Guard = session.replica, false
	s.registry.heard(session, heartbeat.ManagesDatabases(), time.Now())
	s.config.Heard(session.cluster, heartbeat)
	for {
		select {
		case session.beats <- heartbeat:
			return nil
		default:
		}
		select { // a newer question makes the one that still waits worthless
		case <-session.beats:
		default:
		}
	}
}

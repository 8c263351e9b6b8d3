package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"tripod.dev/tripod/failover/lease"
	"tripod.dev/tripod/member-agent/redial"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	maxMessageBytes = 16 << 20
	// The windows are fixed, so that gRPC sends no pings to find them out. streamWindow is how many
	// bytes of a stream may be sent and not read yet. connectionWindow is how many may be on the
	// line, and so stand before a grant: a quarter of a second's at 8 Mbit/s.
	streamWindow     = 4 << 20
	connectionWindow = 256 << 10
	// unackedTimeout is after how long the kernel gives up a connection whose
	// data the member does not acknowledge: about a TTL.
	unackedTimeout = 5 * time.Second
)

// link is the session with one hub member.
type link struct {
	sessions *Sessions
	address  string
	// installed: the agent was installed with the address.
	installed bool
	log       *slog.Logger
	open      atomic.Bool
	out       atomic.Pointer[outbox]
	// member is the name of the one it leads to; nil until that is known.
	member atomic.Pointer[string]
	stop   context.CancelFunc // of the book's own goroutine
}

// newLink makes a link to the address that the agent was installed with, or to a
// member that the hub told of.
func newLink(s *Sessions, address, member string) *link {
	l := &link{sessions: s, address: address, installed: member == "", log: s.config.Logger.With("member", address)}
	if member != "" {
		l.member.Store(&member)
	}
	return l
}

// leadsTo is the member's name; empty if it is not known yet.
func (l *link) leadsTo() string {
	if name := l.member.Load(); name != nil {
		return *name
	}
	return ""
}

var errHeld = errors.New("another address in --hub leads to the same hub member")

// post is the outbox of the open session, nil while there is none.
func (l *link) post() *outbox { return l.out.Load() }

// run dials for ever, at a pace that depends on how the last attempt ended.
func (l *link) run(ctx context.Context) error {
	config := l.sessions.config
	pace := redial.New(redial.Config{Min: config.RedialMin, Max: config.RedialMax})
	for {
		outcome, err := redial.Unreachable, errHeld
		if !l.sessions.book.heldElsewhere(l) {
			outcome, err = l.once(ctx)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		level, pause := slog.LevelInfo, config.RedialMax
		if errors.Is(err, errHeld) {
			level = slog.LevelDebug
		} else {
			pause = pace.After(outcome, l.sessions.Connected() > 0)
		}
		l.log.Log(ctx, level, "the agent is not connected to a hub member; reconnecting", "error", err, "pause", pause.Round(time.Millisecond))
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		case <-timer.C:
		}
	}
}

// once holds one session from dialling to its end; it was open, and lost, when it got
// as far as Welcome.
func (l *link) once(ctx context.Context) (redial.Outcome, error) {
	config := l.sessions.config
	var reached atomic.Bool
	failed := func(err error) (redial.Outcome, error) {
		if reached.Load() {
			return redial.Refused, err
		}
		return redial.Unreachable, err
	}
	conn, err := grpc.NewClient("passthrough:///"+l.address,
		grpc.WithTransportCredentials(credentials.NewTLS(config.TLS)),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := config.Dial(ctx, address)
			reached.Store(err == nil)
			return conn, err
		}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connectionWindow),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: unackedTimeout}),
	)
	if err != nil {
		return failed(fmt.Errorf("cannot prepare the connection to hub member %q: %w", l.address, err))
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := time.AfterFunc(config.ConnectTimeout, func() { cancel(errors.New("the hub member does not answer")) })
	defer patience.Stop()
	member := agentv1.NewSessionsClient(conn)
	stream, err := member.Session(ctx)
	if err != nil {
		return failed(err)
	}
	welcome, err := l.greet(stream)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return failed(err)
	}
	patience.Stop()
	var polling sync.WaitGroup
	defer polling.Wait()
	defer cancel(nil)
	polling.Go(func() { l.pollDirectory(ctx, agentv1.NewDirectoriesClient(conn)) })
	if follow := l.sessions.config.FollowRoutes; follow != nil {
		polling.Go(func() { follow(ctx, agentv1.NewRoutesClient(conn)) })
	}
	return redial.Lost, l.carry(ctx, cancel, member, welcome, stream)
}

func (l *link) greet(stream agentv1.Sessions_SessionClient) (*agentv1.Welcome, error) {
	incarnation, revision := l.sessions.Seen()
	err := stream.Send(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Hello{Hello: &agentv1.Hello{
		Replica: l.sessions.config.Replica, Version: l.sessions.config.Version, Incarnation: incarnation, Revision: revision,
		Bulk: l.sessions.config.Orders != nil,
	}}})
	if err != nil {
		_, err = stream.Recv() // the reason is there
		return nil, fmt.Errorf("the handshake with hub member %q failed: %w", l.address, err)
	}
	message, err := stream.Recv()
	if err != nil {
		return nil, fmt.Errorf("the handshake with hub member %q failed: %w", l.address, err)
	}
	welcome := message.GetWelcome()
	if welcome == nil {
		return nil, fmt.Errorf("hub member %q sent an unexpected message during the handshake. Check that the hub and the agent run compatible versions",
			l.address)
	}
	if !l.sessions.saw(welcome.GetIncarnation()) {
		return nil, fmt.Errorf("hub member %q has outdated data, because it missed a recovery of the hub (the member has hub generation %d "+
			"instead of %d). The agent refuses that member until it has rejoined the hub",
			l.address, welcome.GetIncarnation(), incarnation)
	}
	return welcome, nil
}

// carry moves messages both ways until the session ends.
func (l *link) carry(ctx context.Context, hangUp context.CancelCauseFunc, member agentv1.SessionsClient,
	welcome *agentv1.Welcome, stream agentv1.Sessions_SessionClient) error {
	out := newOutbox(welcome.GetDifferences())
	name := welcome.GetMember()
	l.member.Store(&name)
	l.out.Store(out)
	l.open.Store(true)
	l.sessions.book.touch()
	defer l.sessions.book.touch()
	defer l.out.Store(nil)
	defer l.open.Store(false)
	l.sessions.toldTick(time.Duration(welcome.GetTickMillis()) * time.Millisecond)
	l.log.Info("session opened", "name", welcome.GetMember(), "center", welcome.GetCenter())
	group, ctx := errgroup.WithContext(ctx)
	from := &source{member: name}
	if welcome.GetBulk() {
		from.bulk = newOutbox(false)
		group.Go(func() error { return l.carryBulk(ctx, member, from.bulk) })
	} else if orders := l.sessions.config.Orders; orders != nil {
		group.Go(func() error { return tellWhole(ctx, orders, out) })
	}
	defer l.sessions.sources.add(from)()
	if observer, ok := l.sessions.config.Receiver.(ConnectionObserver); ok {
		observer.Connected(welcome.GetMember())
	}
	l.sessions.Hurry() // a lease should not wait for the tick
	views := newViews(l.sessions.config.Receiver.Stream, cmp.Or(from.bulk, out))
	defer views.stop()
	group.Go(func() error { return out.run(ctx, stream.Send) })
	group.Go(func() error { return l.receive(ctx, from, stream, views) })
	group.Go(func() error { // Recv ends only with the stream's own context
		<-ctx.Done()
		hangUp(context.Cause(ctx))
		return ctx.Err()
	})
	return group.Wait()
}

func (l *link) receive(ctx context.Context, from *source, stream agentv1.Sessions_SessionClient, views *views) error {
	for {
		message, err := stream.Recv()
		if err != nil {
			return err
		}
		switch kind := message.GetKind().(type) {
		case *agentv1.HubMessage_Grant:
			from.granted(kind.Grant)
			if verdict := l.sessions.answer(kind.Grant); verdict != lease.Accepted {
				l.log.Debug("ignored a renewal of the cluster's lease from a hub member",
					"verdict", verdict.String(), "seq", kind.Grant.GetSeq())
			}
		case *agentv1.HubMessage_Desired:
			if l.sessions.saw(kind.Desired.GetIncarnation()) {
				l.sessions.sources.whole(from, kind.Desired)
			}
		case *agentv1.HubMessage_Directive:
			l.direct(kind.Directive)
		case *agentv1.HubMessage_Members:
			l.sessions.book.learn(kind.Members)
		case *agentv1.HubMessage_Authorities:
			l.sessions.config.Authorities(kind.Authorities)
		case *agentv1.HubMessage_Subscription:
			views.subscribe(ctx, kind.Subscription.GetStart())
		}
	}
}

// direct outlives the session: the work goes on and its result goes to every
// member that can be reached when it is done.
func (l *link) direct(directive *agentv1.Directive) {
	report := func(result *agentv1.DirectiveResult) {
		l.sessions.Broadcast(&agentv1.AgentMessage{Kind: &agentv1.AgentMessage_Result{Result: result}})
	}
	if !l.sessions.saw(directive.GetIncarnation()) {
		seen, _ := l.sessions.Seen()
		report(&agentv1.DirectiveResult{
			Id: directive.GetId(), Outcome: agentv1.Outcome_OUTCOME_REFUSED,
			Message: fmt.Sprintf("the agent ignored an outdated command from before the hub's latest disaster recovery (the command has "+
				"hub generation %d instead of %d)",
				directive.GetIncarnation(), seen),
		})
		return
	}
	l.sessions.desk.take(directive, report)
}

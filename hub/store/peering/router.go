package peering

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tripod.dev/tripod/hub/store/fsm"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/internal/retry"
)

type dialFunc = func(ctx context.Context, address string) (net.Conn, error)

// Router connects this member to the others: directly, or through a third member while the
// direct path is down. A relay only copies bytes, so TLS and Raft still run end to end.
// See DESIGN.md, "Partial partitions". A Router is safe for concurrent use.
type Router struct {
	self        string
	book        *fsm.Book
	tls         *tls.Config
	roots       func() *x509.CertPool
	dial        dialFunc
	sessionPort string
	// timeout is how long a ping may take.
	timeout time.Duration
	log     *slog.Logger
	// links has the other members by name. The map is replaced, never modified.
	links      atomic.Pointer[map[string]*link]
	refreshing sync.Mutex
	// forwarded has the connections that this member opened as a relay for others.
	forwarded *route
}

// link is this member's path to one other member.
type link struct {
	member settings.Member
	route  atomic.Pointer[route]
	// removed tells the link's monitor to stop.
	removed atomic.Bool
	// monitored belongs to Router.Run.
	monitored bool
}

// route is one choice of path. Closing it closes the connections that were dialed on it.
type route struct {
	// via is the relay, or nil for the direct path.
	via    *link
	closed context.Context //nolint:containedctx // it is the lifetime of the route's connections
	close  context.CancelFunc
}

func newRoute(via *link) *route {
	r := &route{via: via}
	r.closed, r.close = context.WithCancel(context.Background())
	return r
}

func (r *route) dial(ctx context.Context, dial dialFunc, address string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.closed, cancel)()
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &routedConn{Conn: conn, release: context.AfterFunc(r.closed, func() { _ = conn.Close() })}, nil
}

type routedConn struct {
	net.Conn
	release func() bool
}

// Close implements net.Conn.
func (c *routedConn) Close() error {
	c.release()
	return c.Conn.Close()
}

func newRouter(cfg settings.Config, book *fsm.Book) *Router {
	r := &Router{
		self: cfg.Name, book: book, tls: cfg.TLS, roots: cfg.TrustedRoots(), dial: cfg.Dial,
		sessionPort: cfg.SessionPort, timeout: cfg.Timing.Heartbeat, log: cfg.Logger, forwarded: newRoute(nil),
	}
	r.links.Store(&map[string]*link{})
	return r
}

// Dial connects to a port of another member on the current route. It is meant for gRPC: a
// direct connection is returned unwrapped, because gRPC sets TCP_USER_TIMEOUT only on those.
func (r *Router) Dial(ctx context.Context, address string) (net.Conn, error) {
	if link := r.linkAt(address); link != nil {
		if route := link.route.Load(); route.via != nil {
			return r.dialOn(ctx, route, address)
		}
	}
	return r.dial(ctx, address)
}

// dialRaft is like Dial, but a direct connection also closes when the route changes.
func (r *Router) dialRaft(ctx context.Context, address string) (net.Conn, error) {
	r.refreshLinks() // Raft dials before Run, and as soon as a member is added
	if link := r.linkAt(address); link != nil {
		return r.dialOn(ctx, link.route.Load(), address)
	}
	return r.dial(ctx, address)
}

func (r *Router) dialOn(ctx context.Context, route *route, address string) (net.Conn, error) {
	if route.via == nil {
		return route.dial(ctx, r.dial, address)
	}
	relay := route.via.member
	conn, err := route.dial(ctx, r.dial, relay.RaftAddress)
	if err == nil {
		conn, err = r.openRelayProtocol(ctx, conn, relay.Name)
	}
	if err == nil {
		if err = relayRequest(ctx, conn, address); err != nil {
			_ = conn.Close()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot relay through member %q: %w", relay.Name, err)
	}
	return conn, nil
}

// linkAt returns the link to the member that listens on address, or nil.
func (r *Router) linkAt(address string) *link {
	for _, l := range *r.links.Load() {
		m := l.member
		if address == m.RaftAddress || address == m.PeerAddress || r.sessionPort != "" && address == net.JoinHostPort(m.Address, r.sessionPort) {
			return l
		}
	}
	return nil
}

// Relays maps each member that is reached through a relay to the name of that relay.
func (r *Router) Relays() map[string]string {
	relays := map[string]string{}
	for name, l := range *r.links.Load() {
		if via := l.route.Load().via; via != nil {
			relays[name] = via.member.Name
		}
	}
	return relays
}

// Run monitors the path to every other member until ctx ends. It calls changed with a
// member's name after the route to that member has changed.
func (r *Router) Run(ctx context.Context, changed func(member string)) {
	var monitors sync.WaitGroup
	defer monitors.Wait()
	for {
		for _, l := range r.refreshLinks() {
			if !l.monitored {
				l.monitored = true
				monitors.Go(func() { (&linkMonitor{router: r, link: l, changed: changed}).run(ctx) })
			}
		}
		if retry.Sleep(ctx, retry.UntilTick(2*r.timeout)) != nil {
			return
		}
	}
}

// refreshLinks adds and removes links to match the address book.
func (r *Router) refreshLinks() map[string]*link {
	r.refreshing.Lock()
	defer r.refreshing.Unlock()
	previous, next := *r.links.Load(), map[string]*link{}
	for _, member := range r.otherMembers() {
		l := previous[member.Name]
		if l == nil || !sameAddresses(l.member, member) {
			l = &link{member: member}
			l.route.Store(newRoute(nil))
		}
		next[member.Name] = l
	}
	r.links.Store(&next)
	for name, l := range previous {
		if next[name] != l {
			l.removed.Store(true)
		}
	}
	return next
}

func sameAddresses(a, b settings.Member) bool {
	return a.RaftAddress == b.RaftAddress && a.PeerAddress == b.PeerAddress && a.Address == b.Address
}

// otherMembers returns the committed members, or the configured ones while none is committed.
func (r *Router) otherMembers() []settings.Member {
	var names []string
	for _, record := range r.book.Records() {
		names = append(names, record.GetName())
	}
	if len(names) == 0 {
		names = r.book.Named()
	}
	var members []settings.Member
	for _, name := range names {
		if member, ok := r.book.Lookup(name); ok && name != r.self {
			members = append(members, member)
		}
	}
	return members
}

// relaysFor returns the members that may relay to target, sorted by name.
func (r *Router) relaysFor(target *link) []*link {
	links := *r.links.Load()
	var relays []*link
	for _, name := range slices.Sorted(maps.Keys(links)) {
		if l := links[name]; name != target.member.Name && l.route.Load().via == nil {
			relays = append(relays, l)
		}
	}
	return relays
}

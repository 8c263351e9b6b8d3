package peering

import (
	"context"
	"errors"
	"net"
	"time"

	"tripod.dev/tripod/internal/retry"
)

const (
	// pingsPerTimeout is how many pings are sent per heartbeat timeout.
	pingsPerTimeout = 2
	// recoveryPings is how many consecutive direct pings must succeed before a working relay is
	// given up, so that a flapping link does not keep closing connections.
	recoveryPings = 6
	// oldMemberInterval is how often a member without the relay protocol is checked for an upgrade.
	oldMemberInterval = 10 * time.Second
)

// linkMonitor pings one member and chooses the route to it. It belongs to one goroutine.
type linkMonitor struct {
	router  *Router
	link    *link
	changed func(member string)
}

func (m *linkMonitor) run(ctx context.Context) {
	for ctx.Err() == nil && !m.link.removed.Load() {
		err := m.watch(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
		case errors.Is(err, errNoRelayProtocol):
			m.use(ctx, nil, 0)
			_ = retry.Sleep(ctx, oldMemberInterval)
		case !m.reroute(ctx):
			_ = retry.Sleep(ctx, m.router.timeout)
		}
	}
}

// watch pings the member on the current route until a ping fails. It returns nil when the
// monitor should stop, or after it has moved from a relay back to the direct path.
func (m *linkMonitor) watch(ctx context.Context) error {
	timeout, via := m.router.timeout, m.link.route.Load().via
	current, direct := m.pinger(via), m.pinger(nil)
	defer current.route.close()
	defer direct.route.close()
	if via != nil {
		timeout *= 2
	}
	for successes := 0; successes < recoveryPings; {
		if err := current.ping(ctx, timeout); err != nil {
			return err
		}
		if via != nil && direct.ping(ctx, m.router.timeout) == nil {
			successes++
		} else {
			successes = 0
		}
		if retry.Sleep(ctx, retry.UntilTick(m.router.timeout/pingsPerTimeout)) != nil || m.link.removed.Load() {
			return nil
		}
	}
	m.use(ctx, nil, abandonAfter)
	return nil
}

// reroute looks for a path after a failed ping, and reports whether it has chosen a relay.
func (m *linkMonitor) reroute(ctx context.Context) bool {
	for _, relay := range m.router.relaysFor(m.link) {
		start := time.Now()
		if !m.reachable(ctx, relay, 2*m.router.timeout) {
			continue
		}
		// A member that was only restarting or short of CPU now answers directly too.
		if m.reachable(ctx, nil, max(m.router.timeout/2, 2*time.Since(start))) {
			break
		}
		return m.use(ctx, relay, 0)
	}
	m.use(ctx, nil, 0)
	return false
}

func (m *linkMonitor) reachable(ctx context.Context, via *link, timeout time.Duration) bool {
	p := m.pinger(via)
	defer p.route.close()
	return p.ping(ctx, timeout) == nil
}

// use changes the route, and closes the connections of the previous one after a grace period.
// It returns false if that route is in use already.
func (m *linkMonitor) use(ctx context.Context, via *link, grace time.Duration) bool {
	previous := m.link.route.Load()
	if previous.via == via || ctx.Err() != nil {
		return false
	}
	m.link.route.Store(newRoute(via))
	if via == nil {
		m.router.log.Info("another hub member is directly reachable again, so its Raft traffic is no longer relayed", "peer", m.link.member.Name)
	} else {
		m.router.log.Warn("a hub member is not reachable directly, so its Raft traffic is relayed through another member",
			"peer", m.link.member.Name, "via", via.member.Name)
	}
	m.changed(m.link.member.Name)
	_ = retry.Sleep(ctx, grace)
	previous.close()
	return true
}

// pinger keeps one connection for pings on a route of its own.
type pinger struct {
	*linkMonitor
	route *route
	conn  net.Conn
}

func (m *linkMonitor) pinger(via *link) *pinger {
	return &pinger{linkMonitor: m, route: newRoute(via)}
}

func (p *pinger) ping(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if p.conn == nil {
		conn, err := p.router.dialOn(ctx, p.route, p.link.member.RaftAddress)
		if err != nil {
			return err
		}
		if p.conn, err = p.router.openRelayProtocol(ctx, conn, p.link.member.Name); err != nil {
			return err
		}
	}
	err := relayRequest(ctx, p.conn, "")
	if err != nil {
		_ = p.conn.Close()
		p.conn = nil
	}
	return err
}

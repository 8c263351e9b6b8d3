package store

import (
	"context"
	"net"
)

// DialMember connects to a port of another member, through a third member while the direct
// path is down. Ports other than the store's own and Config.SessionPort are always dialed directly.
func (s *Store) DialMember(ctx context.Context, address string) (net.Conn, error) {
	return s.layer.Router.Dial(ctx, address)
}

// Relays maps each member that this one cannot reach directly to the member that relays to it.
func (s *Store) Relays() map[string]string { return s.layer.Router.Relays() }

func (s *Store) monitorLinks(ctx context.Context) { s.layer.Router.Run(ctx, s.peers.Abandon) }

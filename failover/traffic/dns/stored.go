package dns

import (
	"context"
	"time"

	"tripod.dev/tripod/failover/traffic"
)

const (
	// leaderPatience is how long a member that starts waits for a leader before it
	// answers from a disk of unknown age.
	leaderPatience = 5 * time.Second
	// catchUpPatience is how long earlier answers stand while the member catches up.
	catchUpPatience = time.Second
	storedEvery     = 250 * time.Millisecond
	// storedTTL keeps resolvers from remembering a route that may be old.
	storedTTL = time.Second
)

// followStored supplies answers until the API has been read, which needs a majority.
func (s *Server) followStored(ctx context.Context) {
	tick := time.NewTicker(storedEvery)
	defer tick.Stop()
	for led := time.Now(); !s.table.ready.Load(); {
		switch {
		case s.config.Stored.HasLeader():
			s.stored.Store(s.readCurrent(ctx))
			led = time.Now()
		case time.Since(led) >= leaderPatience:
			if read := s.readStored(ctx); s.stored.Swap(read) == nil && read != nil {
				s.config.Log.Warn("this hub member cannot reach a hub leader, so it answers DNS queries from its local data, which may be stale", "hosts", len(read.hosts))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// readCurrent is nil while the member is behind its leader: other members know better.
func (s *Server) readCurrent(ctx context.Context) *names {
	bounded, cancel := context.WithTimeout(ctx, catchUpPatience)
	defer cancel()
	if s.config.Stored.Linearize(bounded) != nil {
		return nil
	}
	return s.readStored(ctx)
}

func (s *Server) readStored(ctx context.Context) *names {
	routes, err := s.storedRoutes(ctx)
	if err != nil {
		s.config.Log.Debug("this member cannot answer DNS queries from its local data", "error", err)
		return nil
	}
	return namesOf(routes, 1)
}

// storedRoutes returns the routes on this member's disk, by service.
func (s *Server) storedRoutes(ctx context.Context) (map[string]traffic.Route, error) {
	services, err := s.config.Stored.GlobalServices(ctx)
	if err != nil {
		return nil, err
	}
	routes := map[string]traffic.Route{}
	for _, service := range services {
		if route := traffic.RouteOf(service); checkAddresses(route) == nil && (s.config.Carries == nil || s.config.Carries(service)) {
			route.TTL = min(route.TTL, storedTTL)
			routes[route.Service] = route
		}
	}
	return routes, nil
}

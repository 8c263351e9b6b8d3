package dns

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/traffic"
)

// Name is the driver's in spec.drivers.
const Name = "DNS"

// Open makes the driver: a Server, or one that is off if Listen is empty.
func (c Config) Open() (traffic.Entry, error) {
	entry := traffic.Entry{Name: Name, Driver: off{}, Scope: traffic.OnEveryMember}
	if c.Listen == "" {
		return entry, nil
	}
	server, err := New(c)
	if err != nil {
		return traffic.Entry{}, err
	}
	entry.Driver, entry.Run = server, server.Run
	return entry, nil
}

// Switch implements traffic.Driver.
func (s *Server) Switch(ctx context.Context, route traffic.Route) error {
	err := s.table.Switch(ctx, route)
	s.metrics.switched(err)
	s.metrics.routes(s.table)
	return err
}

// Withdraw implements traffic.Driver.
func (s *Server) Withdraw(_ context.Context, service string) error {
	s.table.Forget(func(name string) bool { return name == service })
	s.metrics.routes(s.table)
	return nil
}

// Retain implements traffic.Driver. From then on the table answers, and not the member's disk.
func (s *Server) Retain(_ context.Context, services []string) error {
	kept := make(map[string]bool, len(services))
	for _, service := range services {
		kept[service] = true
	}
	s.table.Forget(func(name string) bool { return !kept[name] })
	s.metrics.routes(s.table)
	s.table.Ready()
	return nil
}

// off is the driver of a member that serves no DNS. Other members may.
type off struct{}

func (off) Check(route traffic.Route) []string     { return malformed(route) }
func (off) Withdraw(context.Context, string) error { return nil }
func (off) Retain(context.Context, []string) error { return nil }

func (off) Switch(context.Context, traffic.Route) error {
	return fmt.Errorf("%w: set dns.listen and dns.zones in every member's hub.yaml", traffic.ErrOff)
}

package dns

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/traffic"
)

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
	return fmt.Errorf("%w. To enable it, set dns.listen and dns.zones in every hub member's hub.yaml", traffic.ErrOff)
}

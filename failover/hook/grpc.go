package hook

import (
	"context"
	"fmt"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"tripod.dev/tripod/failover"
)

// grpc asks a service for its health.
func (r *Runner) grpc(ctx context.Context, c failover.HookCall) (string, error) {
	h := c.Hook.GRPC
	security := insecure.NewCredentials()
	if h.Security != "Plaintext" {
		config, err := Trust(h.CABundle)
		if err != nil {
			return "", err
		}
		security = credentials.NewTLS(config)
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(security)}
	if c.Judged { // gRPC's own dialer knows Unix sockets, too
		options = append(options, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return r.cfg.Dialer.DialContext(ctx, "tcp", address)
		}))
	}
	conn, err := grpc.NewClient("passthrough:///"+h.Address, options...)
	if err != nil {
		return "", fmt.Errorf("cannot connect to the gRPC server at %s: %w", h.Address, err)
	}
	defer func() { _ = conn.Close() }()
	ctx = metadata.AppendToOutgoingContext(ctx, "idempotency-key", c.Key, "tripod-run", c.Run.Name, "tripod-hook", c.Hook.Name,
		"tripod-at", string(c.Hook.At), "tripod-application", c.Application.Namespace+"/"+c.Application.Name)
	answer, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{Service: h.Service})
	if err != nil {
		return "", fmt.Errorf("the gRPC health check at address %s for service %q failed: %w", h.Address, h.Service, err)
	}
	if answer.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		return "", fmt.Errorf("the gRPC server at %s reports the status %s for service %q, expected SERVING", h.Address, answer.GetStatus(), h.Service)
	}
	return "SERVING", nil
}

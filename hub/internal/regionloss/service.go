// Package regionloss lets two operators declare a region lost (docs/safety.md#a-lost-region). It collects their signatures
// in a local file, because the hub may have no quorum. It then recovers the hub, and creates the run that does the rest.
package regionloss

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/encryption"
	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/rpc"
	hubstore "tripod.dev/tripod/hub/store"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Config connects the service to its hub member.
type Config struct {
	DataDir      string
	Store        *hubstore.Store
	Box          *encryption.Box
	Observations *fleetstate.Observations
	// Tick is the interval of heartbeats, and TTL the duration of a lease.
	Tick, TTL time.Duration
	// Losses asks the failover engine what each dataset may lose.
	Losses func(*Objects, Outage) []v1alpha1.DatasetLoss
	// Dialer probes the addresses of agents and databases.
	Dialer     net.Dialer
	Authorizer rpc.Authorizer

	// Client works once Served is closed.
	Client client.Client
	Served <-chan struct{}
	Log    *slog.Logger
}

// Service implements hubv1.RegionsServer.
type Service struct {
	hubv1.UnimplementedRegionsServer
	config  Config
	started time.Time

	// mu serializes the changes of the declaration's file, and protects the next two fields.
	mu sync.Mutex
	// drafts holds each operator's last unsigned statement.
	drafts map[string]*v1alpha1.RegionLoss
	// failure says why the hub's recovery failed when this member started. A signature or a restart retries it.
	failure error
	// confirmed wakes Run.
	confirmed chan struct{}
}

// New starts nothing. recovery is the result of RecoverHub.
func New(config Config, recovery error) *Service {
	return &Service{config: config, started: time.Now(), failure: recovery, drafts: map[string]*v1alpha1.RegionLoss{}, confirmed: make(chan struct{}, 1)}
}

// Register adds the service to a gRPC server.
func (s *Service) Register(server grpc.ServiceRegistrar) { hubv1.RegisterRegionsServer(server, s) }

// authorize returns the caller, who must have a registered key, or else the RBAC verb on members.
func (s *Service) authorize(ctx context.Context, verb string) (string, error) {
	proof := metadata.ValueFromIncomingContext(ctx, statement.ProofHeader)
	if len(proof) == 0 {
		name, _, err := rpc.Caller(ctx)
		return name, cmp.Or(err, s.config.Authorizer.Authorize(ctx, verb))
	}
	name, registered := s.connectedOperator(ctx, proof[0])
	// This read also fails if the store has closed, and could not list the keys.
	denied, err := s.denied(ctx, name)
	switch {
	case err != nil:
		return "", status.Errorf(codes.Unavailable, "this hub member cannot check the operator key, and may be restarting: %v", err)
	case registered && !denied:
		return name, nil
	}
	return "", status.Error(codes.Unauthenticated, "this operator key is not registered in the hub, or its user is denied access. "+
		"Without two registered keys, restore a backup of the surviving member as docs/hub-runbook.md describes")
}

func (s *Service) connectedOperator(ctx context.Context, proof string) (string, bool) {
	if remote, ok := peer.FromContext(ctx); ok {
		if connection, ok := remote.AuthInfo.(credentials.TLSInfo); ok {
			return statement.ConnectedOperator(&connection.State, proof, s.config.Store.Incarnations().Keys())
		}
	}
	return "", false
}

// authorizeUser refuses an operator key, which grants nothing but the declaration.
func (s *Service) authorizeUser(ctx context.Context, verb string) error {
	if len(metadata.ValueFromIncomingContext(ctx, statement.ProofHeader)) > 0 {
		return status.Error(codes.PermissionDenied, "an operator key does not authorize this request. Use your kubeconfig's credentials")
	}
	return s.config.Authorizer.Authorize(ctx, verb)
}

// RemoveOperatorKey implements hubv1.RegionsServer.
func (s *Service) RemoveOperatorKey(ctx context.Context, request *hubv1.RemoveOperatorKeyRequest) (*hubv1.RemoveOperatorKeyResponse, error) {
	if err := s.authorizeUser(ctx, "delete"); err != nil {
		return nil, err
	}
	keys, operator := s.config.Store.Incarnations(), request.GetOperator()
	if !slices.Contains(keys.Operators(), operator) {
		return nil, status.Errorf(codes.NotFound, "user %q has no operator key. These users have one: %s", operator, strings.Join(keys.Operators(), ", "))
	}
	if err := keys.Unregister(ctx, operator); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	by, _, _ := rpc.Caller(ctx) // authorized above
	s.config.Log.Info("an operator's key was removed", "operator", operator, "user", by)
	return &hubv1.RemoveOperatorKeyResponse{Operators: keys.Operators()}, nil
}

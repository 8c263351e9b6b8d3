// Package entrance serves Fleet, Recovery, Audit and Releases in a hub member, over gRPC and over HTTP. It hands each
// request of the services to the member's API server with the credentials that the caller has shown.
package entrance

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/retry"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// groupAgents is in the certificate of every cluster's agent.
const groupAgents = "tripod:agents"

// Config of an Entrance.
type Config struct {
	// Authenticate is the API server's authenticator.
	Authenticate authenticator.RequestFunc
	// Led is true while this member knows a leader.
	Led        func() bool
	Registerer prometheus.Registerer
	// APIs are served beside the built-in services.
	APIs []component.API
}

// Entrance is safe for concurrent use. It answers UNAVAILABLE until Run is called.
type Entrance struct {
	cfg      Config
	services service.Config
	gateway  http.Handler
	health   *health.Server
	quotas   quotas
	calls    *prometheus.CounterVec
	// api is the API server's whole chain of handlers, which Front learns.
	api atomic.Pointer[http.Handler]
	// opening is nil while the API server does not serve.
	opening atomic.Pointer[opening]
}

// opening has a context that ends when the member loses its leader.
type opening struct {
	led context.Context //nolint:containedctx // calls end with it
}

var errNoLeader = service.Failure(codes.Unavailable, hubv1.ReasonNoLeader,
	"the request cannot be served, because this hub member cannot reach a hub leader. Run `tripodctl hub status` to see which members are unreachable")

// New makes an Entrance.
func New(ctx context.Context, cfg Config) (e *Entrance, err error) {
	e = &Entrance{cfg: cfg, health: health.NewServer(), quotas: quotas{of: map[string]*quota{}},
		calls: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tripod_api_calls_total", Help: "Number of completed calls to the hub's automation " +
			"API, by method and status code."},
			[]string{"method", "code"})}
	if e.services, err = service.Connect(&rest.Config{Host: "http://hub", Transport: relay{&e.api}}); err != nil {
		return nil, err
	}
	e.services.Enter, e.services.Caller = e.enter, func(ctx context.Context) string { return callerOf(ctx).name }
	for _, api := range cfg.APIs {
		e.services.Extensions = append(e.services.Extensions, service.Extension{Service: api.Service, Server: api.NewServer(e.services.Objects)})
	}
	for _, name := range e.Services() {
		e.health.SetServingStatus(name, healthv1.HealthCheckResponse_NOT_SERVING)
	}
	e.health.Shutdown()
	if e.gateway, err = newGateway(ctx, e.services.Local(), cfg.APIs); err != nil {
		return nil, err
	}
	return e, cfg.Registerer.Register(e.calls)
}

// Services returns the names of the gRPC services whose callers the Entrance authenticates itself.
func (e *Entrance) Services() []string {
	names := []string{
		hubv1.Fleet_ServiceDesc.ServiceName, hubv1.Recovery_ServiceDesc.ServiceName, hubv1.Audit_ServiceDesc.ServiceName, hubv1.Releases_ServiceDesc.ServiceName,
	}
	for _, api := range e.cfg.APIs {
		names = append(names, api.Service.ServiceName)
	}
	return names
}

// Register adds the services, health and reflection to a *grpc.Server.
func (e *Entrance) Register(server grpc.ServiceRegistrar) {
	e.services.Register(server)
	healthv1.RegisterHealthServer(server, e.health)
	reflection.Register(server.(reflection.GRPCServer))
}

// Run is called when the API server serves. It keeps the health true until ctx ends.
func (e *Entrance) Run(ctx context.Context) error {
	defer e.opening.Store(nil)
	while := func(led bool) {
		for ctx.Err() == nil && e.cfg.Led() == led {
			select {
			case <-ctx.Done():
			case <-retry.NextTick(250 * time.Millisecond):
			}
		}
	}
	for ctx.Err() == nil {
		led, lost := context.WithCancel(ctx)
		e.opening.Store(&opening{led})
		e.health.Resume()
		while(true)
		lost()
		e.health.Shutdown()
		while(false)
	}
	return ctx.Err()
}

// enter admits a call. It decides nothing about rights: the API server judges each request.
func (e *Entrance) enter(ctx context.Context, method string, watch bool) (_ context.Context, _ func(error), err error) {
	count := func(err error) { e.calls.WithLabelValues(method, status.Code(err).String()).Inc() }
	defer func() {
		if err != nil {
			count(err)
		}
	}()
	now := e.opening.Load()
	if now == nil {
		return nil, nil, service.Failure(codes.Unavailable, "", "this hub member is starting or stopping: try another member. "+
			"If the hub has no quorum, tripodctl region status shows what is down")
	}
	who := cmp.Or(callerOf(ctx), grpcCaller(ctx))
	who.header.Set("User-Agent", strings.TrimSpace(method+" "+who.header.Get("User-Agent")))
	ctx = context.WithValue(ctx, callerKey{}, who)
	if who.name, err = e.authenticate(ctx, who); err != nil {
		return nil, nil, err
	}
	// The view needs no majority. Every other call would hang, or watch a state that stands still.
	led := now.led
	if strings.HasSuffix(method, "Objects") {
		led = context.Background()
	}
	if led.Err() != nil {
		return nil, nil, errNoLeader
	}
	release, err := e.quotas.take(who.name, watch)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(led, func() { cancel(errNoLeader) })
	return ctx, func(err error) { stop(); cancel(nil); release(); count(err) }, nil
}

func (e *Entrance) authenticate(ctx context.Context, who *caller) (string, error) {
	answer, ok, err := e.cfg.Authenticate((&http.Request{Header: who.header.Clone(), TLS: who.tls}).WithContext(ctx))
	if err == nil && ok && slices.Contains(answer.User.GetGroups(), groupAgents) {
		e.services.Routes.Get().AbsPath(prefix).Do(ctx) // for the audit log
		return "", service.Failure(codes.PermissionDenied, "", "an agent certificate cannot be used for this API: use the credentials of a user or a pipeline")
	}
	if err == nil && ok && answer.User.GetName() != user.Anonymous {
		return answer.User.GetName(), nil
	}
	e.services.Routes.Get().AbsPath(prefix).Do(ctx) // the API server audits the refusal
	return "", service.Failure(codes.Unauthenticated, "",
		"the hub does not accept these credentials: use a bearer token, or a client certificate such as the one in a hub member's admin.kubeconfig")
}

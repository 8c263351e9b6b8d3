// Package service implements Fleet, Recovery, Audit and Releases as a client of the hub's Kubernetes API. It has no
// rights and no state of its own: the client's requests are judged and audited like kubectl's.
package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/controller/kinds"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// Limits of a call.
const (
	// Deadline ends a call that is no watch, unless the caller's own deadline is earlier.
	Deadline = 30 * time.Second
	// MaxRequestBytes bounds a request.
	MaxRequestBytes = 64 << 10
)

// Config of the services.
type Config struct {
	// Objects and Routes reach the hub's Kubernetes API with the caller's credentials; see Connect.
	Objects client.WithWatch
	Routes  rest.Interface
	// Enter admits a call, and returns its context and what ends it. Inside a hub it is required.
	// Without it the services run in a client, and judge words themselves, as an older hub does not.
	Enter func(ctx context.Context, method string, watch bool) (_ context.Context, leave func(error), _ error)
	// Caller is the name of the person whom Enter has admitted.
	Caller func(context.Context) string
	// Extensions are further services, which get the same limits and errors.
	Extensions []Extension
}

// Extension is a gRPC service with its implementation.
type Extension struct {
	Service *grpc.ServiceDesc
	Server  any
}

// Connect makes the clients of a Config. It sends no request.
func Connect(config *rest.Config) (Config, error) {
	config = rest.CopyConfig(config)
	config.QPS, config.Timeout, config.WarningHandler, config.ContentType = -1, 0, rest.NoWarnings{}, runtime.ContentTypeJSON
	mapper := kinds.NewRESTMapper()
	mapper.Add(corev1.SchemeGroupVersion.WithKind("ConfigMap"), meta.RESTScopeNamespace)
	objects, err1 := client.NewWithWatch(config, client.Options{Scheme: kinds.Scheme(), Mapper: mapper})
	routes, err2 := rest.UnversionedRESTClientFor(dynamic.ConfigFor(config))
	return Config{Objects: objects, Routes: routes}, errors.Join(err1, err2)
}

type fleet struct {
	hubv1.UnimplementedFleetServer
	Config
}

type recovery struct {
	hubv1.UnimplementedRecoveryServer
	Config
}

// Register adds the services to a server.
func (c Config) Register(server grpc.ServiceRegistrar) {
	server.RegisterService(c.guarded(hubv1.Fleet_ServiceDesc), &fleet{Config: c})
	server.RegisterService(c.guarded(hubv1.Recovery_ServiceDesc), &recovery{Config: c})
	server.RegisterService(c.guarded(hubv1.Audit_ServiceDesc), &audit{Config: c})
	server.RegisterService(c.guarded(hubv1.Releases_ServiceDesc), &releases{Config: c})
	for _, e := range c.Extensions {
		server.RegisterService(c.guarded(*e.Service), e.Server)
	}
}

// guarded puts admission, limits and the causes of errors around every method, so that they hold
// whichever server calls the method.
func (c Config) guarded(service grpc.ServiceDesc) *grpc.ServiceDesc {
	service.Methods, service.Streams = slices.Clone(service.Methods), slices.Clone(service.Streams)
	for i, m := range service.Methods {
		service.Methods[i].Handler = func(server any, ctx context.Context, receive func(any) error, next grpc.UnaryServerInterceptor) (answer any, err error) {
			ctx, cancel := context.WithTimeout(ctx, Deadline)
			defer cancel()
			err = c.serve(ctx, service.ServiceName+"/"+m.MethodName, false, func(ctx context.Context) (err error) {
				answer, err = m.Handler(server, ctx, func(request any) error { return receiveSmall(receive, request) }, next)
				return err
			})
			return answer, err
		}
	}
	for i, s := range service.Streams {
		service.Streams[i].Handler = func(server any, stream grpc.ServerStream) error {
			return c.serve(stream.Context(), service.ServiceName+"/"+s.StreamName, true, func(ctx context.Context) error {
				return s.Handler(server, admitted{stream, ctx})
			})
		}
	}
	return &service
}

func (c Config) serve(ctx context.Context, method string, watch bool, handle func(context.Context) error) (err error) {
	if c.Enter != nil {
		var leave func(error)
		if ctx, leave, err = c.Enter(ctx, method, watch); err != nil {
			return err
		}
		defer func() { leave(err) }()
	}
	defer func() { // gRPC would end the process, and with it a member of the hub
		if fault := recover(); fault != nil {
			err = Failure(codes.Internal, "", "method %s failed because of a bug in Tripod. Please report this internal error: %v", method, fault)
		}
	}()
	var ended *failure
	if err = handle(ctx); err != nil && errors.As(context.Cause(ctx), &ended) {
		return ended
	}
	return withCause(err)
}

func receiveSmall(receive func(any) error, request any) error {
	if err := receive(request); err != nil {
		return invalid("", "the request cannot be read: %v", err)
	}
	if size := proto.Size(request.(proto.Message)); size > MaxRequestBytes {
		return invalid("", "the request is %d bytes long, and the maximum is %d", size, MaxRequestBytes)
	}
	return nil
}

// admitted is a stream with the context that Enter has returned.
type admitted struct {
	grpc.ServerStream
	ctx context.Context //nolint:containedctx // gRPC asks a stream for its context
}

func (a admitted) Context() context.Context  { return a.ctx }
func (a admitted) RecvMsg(request any) error { return receiveSmall(a.ServerStream.RecvMsg, request) }

package toy

import (
	"context"
	"net/http"

	gateway "github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/controller/component"
)

// CountMethod takes a namespace as a StringValue, and returns the number of its Greetings as an Int64Value.
const CountMethod = "/tripod.toy.Greetings/Count"

var api = component.API{
	Service: &service, RegisterRoutes: registerRoutes,
	NewServer: func(objects client.WithWatch) any { return server{objects} },
}

type server struct{ objects client.Client }

func (s server) count(ctx context.Context, namespace *wrapperspb.StringValue) (*wrapperspb.Int64Value, error) {
	var list GreetingList
	err := s.objects.List(ctx, &list, client.InNamespace(namespace.GetValue()))
	return wrapperspb.Int64(int64(len(list.Items))), err
}

// The rest of this file is what protoc would generate.

var service = grpc.ServiceDesc{ServiceName: "tripod.toy.Greetings", HandlerType: (*any)(nil), Methods: []grpc.MethodDesc{{
	MethodName: "Count",
	Handler: func(s any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := &wrapperspb.StringValue{}
		handle := func(ctx context.Context, _ any) (any, error) { return s.(server).count(ctx, request) }
		if err := decode(request); err != nil {
			return nil, err
		}
		if intercept == nil {
			return handle(ctx, request)
		}
		return intercept(ctx, request, &grpc.UnaryServerInfo{Server: s, FullMethod: CountMethod}, handle)
	},
}}}

func registerRoutes(_ context.Context, mux *gateway.ServeMux, conn grpc.ClientConnInterface) error {
	return mux.HandlePath(http.MethodGet, "/v1/namespaces/{namespace}/greetings:count", func(w http.ResponseWriter, r *http.Request, path map[string]string) {
		_, marshaler := gateway.MarshalerForRequest(mux, r)
		var count wrapperspb.Int64Value
		if err := conn.Invoke(r.Context(), CountMethod, wrapperspb.String(path["namespace"]), &count); err != nil {
			gateway.HTTPError(r.Context(), mux, marshaler, w, r, err)
			return
		}
		gateway.ForwardResponseMessage(r.Context(), mux, marshaler, w, r, &count)
	})
}

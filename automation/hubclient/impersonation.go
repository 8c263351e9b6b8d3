package hubclient

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"k8s.io/client-go/rest"
)

// impersonation sends the kubeconfig's "as" with each call: without it the call would have the
// rights of the kubeconfig's own user.
type impersonation rest.ImpersonationConfig

func (as impersonation) into(ctx context.Context) context.Context {
	add := func(name string, values ...string) {
		for _, value := range values {
			if value != "" {
				ctx = metadata.AppendToOutgoingContext(ctx, "impersonate-"+name, value)
			}
		}
	}
	add("user", as.UserName)
	add("uid", as.UID)
	add("group", as.Groups...)
	for name, values := range as.Extra {
		add("extra-"+name, values...)
	}
	return ctx
}

func (as impersonation) unary(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	return call(as.into(ctx), method, request, answer, conn, options...)
}

func (as impersonation) stream(ctx context.Context, kind *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return open(as.into(ctx), kind, conn, method, options...)
}

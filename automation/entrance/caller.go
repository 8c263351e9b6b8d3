package entrance

import (
	"context"
	"crypto/tls"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// caller is what the sender of a call has shown.
type caller struct {
	header  http.Header
	tls     *tls.ConnectionState
	address string
	// name is set once the caller is authenticated.
	name string
}

type callerKey struct{}

// callerOf is nil outside a call.
func callerOf(ctx context.Context) *caller {
	who, _ := ctx.Value(callerKey{}).(*caller)
	return who
}

func newCaller(shown map[string][]string, state *tls.ConnectionState, address string) *caller {
	who := &caller{header: http.Header{}, address: address}
	for name, values := range shown {
		if name = http.CanonicalHeaderKey(name); name == "Authorization" || name == "User-Agent" || strings.HasPrefix(name, "Impersonate-") {
			who.header[name] = slices.Clone(values)
		}
	}
	if state != nil {
		who.tls = new(*state)
		who.tls.ServerName = "" // the gateway would lead the requests to the cluster of that name
	}
	return who
}

func grpcCaller(ctx context.Context) *caller {
	shown, _ := metadata.FromIncomingContext(ctx)
	sender, ok := peer.FromContext(ctx)
	if !ok {
		return newCaller(nil, nil, "")
	}
	secured, _ := sender.AuthInfo.(credentials.TLSInfo)
	return newCaller(shown, &secured.State, sender.Addr.String())
}

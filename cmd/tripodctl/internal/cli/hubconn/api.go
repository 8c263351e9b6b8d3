package hubconn

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/hub/api/endpoint"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const (
	// ProbeTimeout is how long the gRPC port may take to answer.
	ProbeTimeout = 2 * time.Second
	// callTimeout limits one call, including its retries at other members.
	callTimeout = 15 * time.Second
)

// API combines the Fleet, Recovery, Audit and Releases services. Its errors are plain sentences that keep their
// code and cause.
type API struct {
	*hubclient.Client
	// remote is false if the services run in this process.
	remote bool
}

// openAPI opens the hub's gRPC API until ctx ends. If the hub is older, or only its Kubernetes API is
// reachable, the same services run in this process as a client of the Kubernetes API.
func (c *Connection) openAPI(ctx context.Context) (API, error) {
	services := service.Config{Objects: c.Fake}
	if c.Fake == nil {
		config, err := c.RESTConfig()
		if err != nil {
			return API{}, err
		}
		if conn := probe(ctx, config, c.Members(config)); conn != nil {
			return API{hubclient.New(withDeadline{conn}), true}, nil
		}
		if services, err = service.Connect(config); err != nil {
			return API{}, err
		}
	}
	return API{Client: hubclient.New(withDeadline{services.Local()})}, nil
}

// probe returns nil unless a member serves the API. An address with a nonstandard port is taken for a
// proxy.
func probe(ctx context.Context, config *rest.Config, members []string) *grpc.ClientConn {
	if config.Proxy != nil || slices.ContainsFunc(members, func(m string) bool { return !strings.HasSuffix(m, ":"+endpoint.APIPort) }) {
		return nil
	}
	conn, err := hubclient.Connect(config, members)
	if err != nil {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	if _, err := healthv1.NewHealthClient(conn).Check(asking, &healthv1.HealthCheckRequest{Service: hubv1.Recovery_ServiceDesc.ServiceName}); err != nil {
		_ = conn.Close()
		return nil
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return conn
}

// WithAPI adapts a function that uses the API to a command's RunE.
func (c *Connection) WithAPI(run func(cmd *cobra.Command, api API, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		api, err := c.openAPI(cmd.Context())
		if err != nil {
			return err
		}
		return run(cmd, api, args)
	}
}

// withDeadline gives each call a deadline.
type withDeadline struct{ grpc.ClientConnInterface }

func (b withDeadline) Invoke(ctx context.Context, method string, request, answer any, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := b.ClientConnInterface.Invoke(ctx, method, request, answer, options...); err != nil {
		return APIError{Err: err}
	}
	return nil
}

// APIError is an error of the API without gRPC's wrapping.
type APIError struct{ Err error }

func (e APIError) Unwrap() error { return e.Err }

func (e APIError) Error() string {
	if hubclient.Cause(e.Err) != nil {
		return status.Convert(e.Err).Message()
	}
	return PlainError(e.Err).Error()
}

// MayHaveCommitted reports whether a failed write may have been committed.
func (api API) MayHaveCommitted(err error) bool {
	c := status.Code(err)
	return c == codes.Canceled || hubclient.Cause(err).GetReason() == hubv1.ReasonOutcomeUnknown ||
		api.remote && (c == codes.Unavailable || c == codes.DeadlineExceeded)
}

// fullResource is a resource in the FULL view.
type fullResource interface{ GetObject() *structpb.Struct }

func ObjectOf[Object any](shown fullResource) (*Object, error) {
	object := new(Object)
	text, err := json.Marshal(shown.GetObject().AsMap())
	return object, cmp.Or(err, json.Unmarshal(text, object))
}

// AllPages returns the objects of every page that read returns.
func AllPages[Object any, Shown fullResource](read func(token string) (page []Shown, next string, _ error)) ([]Object, error) {
	all := []Object{}
	for token := ""; ; {
		page, next, err := read(token)
		if err != nil {
			return nil, err
		}
		for _, shown := range page {
			object, err := ObjectOf[Object](shown)
			if err != nil {
				return nil, err
			}
			all = append(all, *object)
		}
		if token = next; token == "" {
			return all, nil
		}
	}
}

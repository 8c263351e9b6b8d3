package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/hub/api/endpoint"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const (
	// probeWithin is how long the gRPC port may take to answer.
	probeWithin = 2 * time.Second
	// answerWithin bounds one call, with its repetitions at other members.
	answerWithin = 15 * time.Second
)

// hubAPI is Fleet, Recovery and Audit. Its errors are plain sentences that keep their code and cause.
type hubAPI struct {
	*hubclient.Client
	// remote is false where the services run in this process.
	remote bool
}

// automation opens the hub's gRPC API, until ctx ends. Where the hub is older, or only its
// Kubernetes API can be reached, the same services run here as a client of that.
func (c *connection) automation(ctx context.Context) (hubAPI, error) {
	services := service.Config{Objects: c.api}
	if c.api == nil {
		config, err := c.restConfig()
		if err != nil {
			return hubAPI{}, err
		}
		if conn := probe(ctx, config, c.members(config)); conn != nil {
			return hubAPI{hubclient.New(bounded{conn}), true}, nil
		}
		if services, err = service.Connect(config); err != nil {
			return hubAPI{}, err
		}
	}
	return hubAPI{Client: hubclient.New(bounded{services.Local()})}, nil
}

// probe returns nil unless a member has the services. Behind another port than a member's own is a proxy.
func probe(ctx context.Context, config *rest.Config, members []string) *grpc.ClientConn {
	if config.Proxy != nil || slices.ContainsFunc(members, func(m string) bool { return !strings.HasSuffix(m, ":"+endpoint.APIPort) }) {
		return nil
	}
	conn, err := hubclient.Connect(config, members)
	if err != nil {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	if _, err := healthv1.NewHealthClient(conn).Check(asking, &healthv1.HealthCheckRequest{Service: hubv1.Recovery_ServiceDesc.ServiceName}); err != nil {
		_ = conn.Close()
		return nil
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return conn
}

// withAPI is the RunE of a command that uses the API.
func (c *connection) withAPI(run func(cmd *cobra.Command, api hubAPI, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		api, err := c.automation(cmd.Context())
		if err != nil {
			return err
		}
		return run(cmd, api, args)
	}
}

// bounded gives each call a deadline.
type bounded struct{ grpc.ClientConnInterface }

func (b bounded) Invoke(ctx context.Context, method string, request, answer any, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	if err := b.ClientConnInterface.Invoke(ctx, method, request, answer, options...); err != nil {
		return apiError{err}
	}
	return nil
}

// apiError is an error of the API without gRPC's wrapping.
type apiError struct{ error }

func (e apiError) Unwrap() error { return e.error }

func (e apiError) Error() string {
	if hubclient.Cause(e.error) != nil {
		return status.Convert(e.error).Message()
	}
	return plain(e.error).Error()
}

// uncertain is true when a write may have been made although it has failed.
func (api hubAPI) uncertain(err error) bool {
	c := status.Code(err)
	return c == codes.Canceled || hubclient.Cause(err).GetReason() == hubv1.ReasonOutcomeUnknown || api.remote && (c == codes.Unavailable || c == codes.DeadlineExceeded)
}

// shownInFull is a resource in the view FULL.
type shownInFull interface{ GetObject() *structpb.Struct }

func objectOf[Object any](shown shownInFull) (*Object, error) {
	object := new(Object)
	text, err := json.Marshal(shown.GetObject().AsMap())
	return object, cmp.Or(err, json.Unmarshal(text, object))
}

// allPages returns the objects of every page that read returns.
func allPages[Object any, Shown shownInFull](read func(token string) (page []Shown, next string, _ error)) ([]Object, error) {
	all := []Object{}
	for token := ""; ; {
		page, next, err := read(token)
		if err != nil {
			return nil, err
		}
		for _, shown := range page {
			object, err := objectOf[Object](shown)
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

func printMessage(w io.Writer, m proto.Message) error {
	text, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return err
	}
	return printJSON(w, json.RawMessage(text))
}

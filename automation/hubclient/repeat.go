package hubclient

import (
	"context"
	"crypto/rand"
	"io"
	"iter"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"tripod.dev/tripod/internal/retry"
	"tripod.dev/tripod/internal/retry/backoff"
)

// patience is the deadline of a call that has none.
const patience = time.Minute

// repeat makes a call of the hub's own services until a member answers it.
func repeat(ctx context.Context, method string, request, answer any, conn *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	request = keyed(request.(proto.Message))
	for failures := 0; ; failures++ {
		err := call(ctx, method, request, answer, conn, options...)
		if !strings.HasPrefix(method, "/tripod.") || !again(ctx, err, failures) {
			return err
		}
	}
}

// keyed is the request, or a copy with a key if it could have one and has none.
func keyed(request proto.Message) proto.Message {
	if key := request.ProtoReflect().Descriptor().Fields().ByName("request_id"); key != nil && !request.ProtoReflect().Has(key) {
		request = proto.Clone(request)
		request.ProtoReflect().Set(key, protoreflect.ValueOfString(rand.Text()))
	}
	return request
}

// again is true, after a pause, for an error that another member or a later moment may not have.
func again(ctx context.Context, err error, failures int) bool {
	pause := backoff.Exponential{Initial: 30 * time.Millisecond, Max: 960 * time.Millisecond}.After(failures + 1)
	switch c := status.Code(err); {
	case c == codes.ResourceExhausted && Cause(err) != nil:
		pause = time.Second
	case (c == codes.Unimplemented || c == codes.Unauthenticated) && Cause(err) == nil && failures < 5: // a member that is not upgraded yet
	case c != codes.Unavailable && c != codes.DeadlineExceeded:
		return false
	}
	return retry.Sleep(ctx, pause) == nil
}

// Watch yields the events of a method such as Client.WatchRun, and begins the watch anew on another
// member when its member is lost. It ends with the stream, or with one error: a refusal, or the end of ctx.
func Watch[Request, Event any](ctx context.Context, method func(context.Context, *Request, ...grpc.CallOption) (grpc.ServerStreamingClient[Event], error),
	request *Request) iter.Seq2[*Event, error] {
	return func(yield func(*Event, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		for failures := 0; ; failures++ {
			stream, err := method(ctx, request)
			for err == nil {
				var event *Event
				if event, err = stream.Recv(); err != nil {
					break
				}
				if failures = 0; !yield(event, nil) {
					return
				}
			}
			if err == io.EOF { //nolint:errorlint // a wrapped EOF is a connection that broke
				return
			}
			if !again(ctx, err, failures) {
				yield(nil, err)
				return
			}
		}
	}
}

package service

import (
	"cmp"
	"context"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// Local is a connection to the services within this process. The values of a call's context reach
// the services, which no connection of gRPC's own allows.
func (c Config) Local() grpc.ClientConnInterface {
	conn := local{}
	c.Register(conn)
	return conn
}

// local has the handler of each method. A unary method is a stream with one answer.
type local map[string]func(grpc.ServerStream) error

func (l local) RegisterService(service *grpc.ServiceDesc, server any) {
	for _, m := range service.Methods {
		l["/"+service.ServiceName+"/"+m.MethodName] = func(stream grpc.ServerStream) error {
			answer, err := m.Handler(server, stream.Context(), stream.RecvMsg, nil)
			if err != nil {
				return err
			}
			return stream.SendMsg(answer)
		}
	}
	for _, s := range service.Streams {
		l["/"+service.ServiceName+"/"+s.StreamName] = func(stream grpc.ServerStream) error { return s.Handler(server, stream) }
	}
}

func (l local) Invoke(ctx context.Context, method string, request, answer any, _ ...grpc.CallOption) error {
	stream, err := l.NewStream(ctx, nil, method)
	if err != nil {
		return err
	}
	return cmp.Or(stream.SendMsg(request), stream.RecvMsg(answer))
}

func (l local) NewStream(ctx context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	if l[method] == nil {
		return nil, Failure(codes.Unimplemented, "", "this version of the hub's API has no method %s", method)
	}
	return &localCall{ctx: ctx, handle: l[method], answers: make(chan proto.Message)}, nil
}

// localCall is the client's end. Its handler ends with the call's context at the latest.
type localCall struct {
	ctx     context.Context //nolint:containedctx // gRPC asks a stream for its context
	handle  func(grpc.ServerStream) error
	answers chan proto.Message
	// end is written before answers is closed.
	end error
}

func (c *localCall) Context() context.Context   { return c.ctx }
func (*localCall) Header() (metadata.MD, error) { return nil, nil }
func (*localCall) Trailer() metadata.MD         { return nil }
func (*localCall) CloseSend() error             { return nil }

func (c *localCall) SendMsg(request any) error {
	go func() {
		c.end = cmp.Or(c.handle(localServing{call: c, request: request.(proto.Message)}), io.EOF)
		close(c.answers)
	}()
	return nil
}

func (c *localCall) RecvMsg(into any) error {
	answer, more := <-c.answers
	if !more {
		return c.end
	}
	proto.Merge(into.(proto.Message), answer)
	return nil
}

// localServing is the server's end. The services set no metadata.
type localServing struct {
	grpc.ServerStream
	call    *localCall
	request proto.Message
}

func (s localServing) Context() context.Context { return s.call.ctx }

func (s localServing) RecvMsg(into any) error {
	proto.Merge(into.(proto.Message), s.request)
	return nil
}

func (s localServing) SendMsg(answer any) error {
	select {
	case s.call.answers <- answer.(proto.Message):
		return nil
	case <-s.call.ctx.Done():
		return status.FromContextError(s.call.ctx.Err()).Err()
	}
}

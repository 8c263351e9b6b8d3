package entrance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	gateway "github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"github.com/grpc-ecosystem/grpc-gateway/v2/utilities"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/internal/controller/component"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
	"tripod.dev/tripod/proto/hub/v1/hubhttp"
)

const (
	prefix = "/v1/"
	// bodyWithin is how long a client may take to send its request.
	bodyWithin = 10 * time.Second
)

// Front serves the routes below /v1/, and leaves all others to api, the API server's whole chain.
func (e *Entrance) Front(api http.Handler) http.Handler {
	e.api.Store(&api)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, prefix) {
			api.ServeHTTP(w, r)
			return
		}
		e.gateway.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, newCaller(r.Header, r.TLS, r.RemoteAddr))))
	})
}

func newGateway(ctx context.Context, conn grpc.ClientConnInterface, apis []component.API) (http.Handler, error) {
	// Unlike the library's default, this refuses a misspelt field.
	strict := requestJSON{&gateway.JSONPb{MarshalOptions: protojson.MarshalOptions{EmitDefaultValues: true}}}
	mux := gateway.NewServeMux(gateway.WithMarshalerOption(gateway.MIMEWildcard, strict), gateway.WithDisablePathLengthFallback(),
		gateway.SetQueryParameterParser(strictQuery{}), gateway.WithErrorHandler(withErrorInfo))
	err := errors.Join(
		hubhttp.RegisterFleetHandlerClient(ctx, mux, hubv1.NewFleetClient(conn)),
		hubhttp.RegisterRecoveryHandlerClient(ctx, mux, hubv1.NewRecoveryClient(conn)),
		hubhttp.RegisterAuditHandlerClient(ctx, mux, hubv1.NewAuditClient(conn)),
		hubhttp.RegisterReleasesHandlerClient(ctx, mux, hubv1.NewReleasesClient(conn)),
		mux.HandlePath(http.MethodGet, prefix+"openapi.json", func(w http.ResponseWriter, _ *http.Request, _ map[string]string) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(hubhttp.OpenAPI) // the client is gone if this fails
		}))
	for _, api := range apis {
		err = errors.Join(err, api.RegisterRoutes(ctx, mux, conn))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := readBody(w, r); err != nil {
			gateway.HTTPError(r.Context(), mux, strict, w, r, service.Failure(codes.InvalidArgument, "", "%w", err))
			return
		}
		mux.ServeHTTP(w, r)
	}), err
}

// readBody takes the body in, within the limits of size and time.
func readBody(w http.ResponseWriter, r *http.Request) error {
	connection := http.NewResponseController(w)
	_ = connection.SetReadDeadline(time.Now().Add(bodyWithin))
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, service.MaxRequestBytes))
	if err != nil {
		return fmt.Errorf("the request body could not be read: send at most %d bytes, within %v: %w", service.MaxRequestBytes, bodyWithin, err)
	}
	_ = connection.SetReadDeadline(time.Time{})
	r.Body = io.NopCloser(bytes.NewReader(bytes.TrimPrefix(body, []byte("\uFEFF"))))
	switch {
	case r.Method != http.MethodPost:
	case !strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "application/json"): // no page can have a browser send that with its certificate
		return errors.New("the request has an unsupported content type: send JSON, with the header Content-Type: application/json")
	case r.URL.RawQuery != "":
		return errors.New("a POST request must have its fields in the body: remove them from the URL")
	case bytes.IndexByte(body, 0) >= 0:
		return errors.New("the body is not UTF-8: it may be UTF-16, so convert it to UTF-8 and send it again")
	}
	return nil
}

// strictQuery refuses a misspelt parameter, which the library would pass over.
type strictQuery struct{}

func (strictQuery) Parse(request proto.Message, values url.Values, bound *utilities.DoubleArray) error {
	for parameter := range values {
		message := request.ProtoReflect().Descriptor()
		for name := range strings.SplitSeq(parameter, ".") {
			var found protoreflect.FieldDescriptor
			if message != nil {
				found = fieldNamed(message, name)
			}
			if found == nil {
				return fmt.Errorf("there is no parameter %q for this API method. The valid query parameters are listed at %sopenapi.json", parameter, prefix)
			}
			for i := 0; found.Enum() != nil && i < len(values[parameter]); i++ {
				var err error
				if values[parameter][i], err = enumValue(found, values[parameter][i]); err != nil {
					return err
				}
			}
			message = found.Message()
		}
	}
	return (&gateway.DefaultQueryParser{}).Parse(request, values, bound)
}

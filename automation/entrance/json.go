package entrance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	gateway "github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"tripod.dev/tripod/automation/service"
)

// requestJSON accepts enum values in any letter case, and says what a wrong value should be.
type requestJSON struct{ *gateway.JSONPb }

// NewDecoder implements gateway.Marshaler.
func (m requestJSON) NewDecoder(body io.Reader) gateway.Decoder {
	return gateway.DecoderFunc(func(into any) error {
		var text json.RawMessage
		if err := json.NewDecoder(body).Decode(&text); err != nil {
			return err
		}
		var fields map[string]json.RawMessage
		request, isMessage := into.(proto.Message)
		if !isMessage || json.Unmarshal(text, &fields) != nil {
			return m.Unmarshal(text, into)
		}
		original := m.Unmarshal(text, into)
		if original == nil {
			return nil
		}
		changed := false
		for name, value := range fields {
			normal, err := normalize(fieldNamed(request.ProtoReflect().Descriptor(), name), name, value)
			if err != nil {
				return err
			}
			fields[name], changed = normal, changed || string(normal) != string(value)
		}
		if !changed {
			return original
		}
		text, err := json.Marshal(fields)
		return errors.Join(err, m.Unmarshal(text, into))
	})
}

func fieldNamed(message protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if field := message.Fields().ByTextName(name); field != nil {
		return field
	}
	return message.Fields().ByJSONName(name)
}

func normalize(field protoreflect.FieldDescriptor, name string, value json.RawMessage) (json.RawMessage, error) {
	var text string
	isText := json.Unmarshal(value, &text) == nil
	switch {
	case field == nil:
		return nil, fmt.Errorf("the request is invalid, because there is no field %q. The valid fields are listed at %sopenapi.json", name, prefix)
	case field.Enum() != nil && isText && text != "":
		canonical, err := enumValue(field, text)
		return json.RawMessage(`"` + canonical + `"`), err
	case field.Message() != nil && field.Message().FullName() == "google.protobuf.Duration" && string(value) != "null" && !strings.HasSuffix(text, "s"):
		return nil, fmt.Errorf(`%s is %.40s: give seconds as a string that ends with s, such as "30s"`, name, value)
	}
	return value, nil
}

// enumValue returns the name of the value that text means. A number stays as it is.
func enumValue(field protoreflect.FieldDescriptor, text string) (string, error) {
	var names []string
	for values, i := field.Enum().Values(), 0; i < values.Len(); i++ {
		value := values.Get(i)
		if strings.EqualFold(string(value.Name()), text) || fmt.Sprint(value.Number()) == text {
			return string(value.Name()), nil
		}
		if value.Number() != 0 {
			names = append(names, string(value.Name()))
		}
	}
	return "", fmt.Errorf("field %s has the invalid value %.40q: use one of %s", field.JSONName(), text, strings.Join(names, ", "))
}

// withErrorInfo adds the ErrorInfo that every error of the API has to those of the HTTP gateway itself.
func withErrorInfo(ctx context.Context, mux *gateway.ServeMux, m gateway.Marshaler, w http.ResponseWriter, r *http.Request, err error) {
	if s, isStatus := status.FromError(err); isStatus && len(s.Details()) == 0 {
		err = service.Failure(s.Code(), "", "%s", s.Message())
	}
	gateway.DefaultHTTPErrorHandler(ctx, mux, m, w, r, err)
}

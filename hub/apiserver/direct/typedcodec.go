package direct

import (
	"encoding/json/v2"
	"fmt"
	"io"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/lru"

	"tripod.dev/tripod/syncer/rawjson"
)

// These limits bound the memory of a typedCodec's recent objects to about ten megabytes. A finished run with its evidence has some 13 KB.
const (
	recentObjects  = 256
	maxRecentBytes = 16 << 10
)

// typedCodec decodes a stored custom resource into its type. It encodes nothing.
type typedCodec struct {
	fresh func() runtime.Object
	// recent maps stored bytes to their objects, or is nil. Several controllers of the leader watch the same kind, and
	// copying an object is much faster than decoding it again.
	recent *lru.Cache
}

var _ runtime.Codec = typedCodec{}

func newTypedCodec(fresh func() runtime.Object) typedCodec {
	return typedCodec{fresh: fresh, recent: lru.New(recentObjects)}
}

// Identifier implements runtime.Encoder.
func (typedCodec) Identifier() runtime.Identifier { return "tripod-typed" }

// Encode implements runtime.Encoder.
func (typedCodec) Encode(obj runtime.Object, _ io.Writer) error {
	return fmt.Errorf("internal error: the hub tried to write an object to read-only storage. Report this as a bug (Go type %T)", obj)
}

// Decode implements runtime.Decoder. The result shares no memory with another result.
func (c typedCodec) Decode(data []byte, _ *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	decoded, err := c.decode(data)
	if err != nil {
		return nil, nil, err
	}
	if into != nil {
		reflect.ValueOf(into).Elem().Set(reflect.ValueOf(decoded).Elem())
		decoded = into
	}
	return decoded, new(decoded.GetObjectKind().GroupVersionKind()), nil
}

func (c typedCodec) decode(data []byte) (runtime.Object, error) {
	cacheable := c.recent != nil && len(data) <= maxRecentBytes
	if cacheable {
		if known, ok := c.recent.Get(string(data)); ok {
			return known.(runtime.Object).DeepCopyObject(), nil
		}
	}
	decoded := c.fresh()
	if err := json.Unmarshal(data, decoded, rawjson.Lenient); err != nil {
		return nil, fmt.Errorf("cannot decode a stored %T: %w", decoded, err)
	}
	if cacheable {
		c.recent.Add(string(data), decoded.DeepCopyObject())
	}
	return decoded, nil
}

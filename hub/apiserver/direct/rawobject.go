package direct

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/syncer/rawjson"
)

// record is a custom resource as it is stored, of which nothing is understood but where
// each field begins and ends. It goes back as it came: what a newer member has put into it
// is kept.
type record struct {
	// ObjectMeta has the resource version alone, which is not stored.
	metav1.ObjectMeta
	fields map[string]json.RawMessage
}

var _ runtime.Object = (*record)(nil)

// GetObjectKind implements runtime.Object.
func (*record) GetObjectKind() schema.ObjectKind { return schema.EmptyObjectKind }

// DeepCopyObject implements runtime.Object. The fields are never changed in place.
func (r *record) DeepCopyObject() runtime.Object {
	return &record{ObjectMeta: *r.ObjectMeta.DeepCopy(), fields: maps.Clone(r.fields)}
}

// recordCodec is JSON, as custom resources are stored.
type recordCodec struct{}

var _ runtime.Codec = recordCodec{}

// Identifier implements runtime.Encoder.
func (recordCodec) Identifier() runtime.Identifier { return "tripod-record" }

// Encode implements runtime.Encoder.
func (recordCodec) Encode(obj runtime.Object, w io.Writer) error {
	r, ok := obj.(*record)
	if !ok {
		return fmt.Errorf("internal error: the hub cannot encode an object for its database. Report this as a bug (unexpected Go type %T)", obj)
	}
	// The fields are valid JSON already, which encoding/json would scan and compact again.
	text := []byte{'{'}
	for i, name := range slices.Sorted(maps.Keys(r.fields)) {
		if i > 0 {
			text = append(text, ',')
		}
		quoted, _ := json.Marshal(name) // a string always encodes
		text = append(append(append(text, quoted...), ':'), r.fields[name]...)
	}
	if _, err := w.Write(append(text, "}\n"...)); err != nil {
		return fmt.Errorf("cannot encode a stored object: %w", err)
	}
	return nil
}

// Decode implements runtime.Decoder.
func (recordCodec) Decode(data []byte, _ *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	r, ok := into.(*record)
	if !ok {
		return nil, nil, fmt.Errorf("internal error: the hub cannot decode an object from its database. Report this as a bug (unexpected Go type %T)",
			into)
	}
	fields, err := rawjson.Parse(bytes.Clone(data))
	if err != nil {
		return nil, nil, fmt.Errorf("cannot decode a stored object that begins with %.20q: %w", data, err)
	}
	r.fields = make(map[string]json.RawMessage, len(fields))
	for _, field := range fields {
		r.fields[field.Name] = field.Value
	}
	return r, &schema.GroupVersionKind{}, nil
}

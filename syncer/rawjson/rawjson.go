// Package rawjson reads and edits one level of a JSON object and leaves the values
// encoded. Agent and view change a few fields of each object that they pass on; decoding
// the others would be most of their work.
package rawjson

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"slices"
	"sync"
)

// Lenient accepts the same texts as encoding/json: API servers pass embedded JSON on
// as it was written.
var Lenient = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// Field is one member of an object.
type Field struct {
	Name  string
	Value []byte
}

// Object is the fields of a JSON object in their order. Of two fields with one name the
// last counts.
type Object []Field

var errNoObject = errors.New("expected one JSON object")

var decoders = sync.Pool{New: func() any { return new(jsontext.Decoder) }}

// Parse checks all of text and splits its top level. The values share text's memory.
func Parse(text []byte) (Object, error) {
	decoder := decoders.Get().(*jsontext.Decoder)
	defer decoders.Put(decoder)
	decoder.Reset(bytes.NewBuffer(text), Lenient) // a Buffer is read in place
	object := make(Object, 0, 8)
	err := EachField(decoder, func(name string) error {
		value, err := decoder.ReadValue()
		end := int(decoder.InputOffset())
		object = append(object, Field{name, text[end-len(value) : end : end]})
		return err
	})
	if err != nil {
		return nil, err
	}
	if _, err := decoder.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, errNoObject
	}
	return object, nil
}

// EachField reads the next object of a stream. read must consume the value of the field
// that it is called for.
func EachField(decoder *jsontext.Decoder, read func(name string) error) error {
	token, err := decoder.ReadToken()
	if err != nil {
		return err
	}
	if token.Kind() != '{' {
		return errNoObject
	}
	for {
		if token, err = decoder.ReadToken(); err != nil || token.Kind() == '}' {
			return err
		}
		if err := read(token.String()); err != nil {
			return err
		}
	}
}

// Get returns a field's encoded value; nil if there is no such field.
func (o Object) Get(name string) []byte {
	for _, field := range slices.Backward(o) {
		if field.Name == name {
			return field.Value
		}
	}
	return nil
}

// Text returns a field's string; "" if the field is absent or no string.
func (o Object) Text(name string) string { return Unquote(o.Get(name)) }

// Child returns a field's object; nil if the field is absent or no object.
func (o Object) Child(name string) Object {
	child, _ := Parse(o.Get(name)) // nil says it
	return child
}

// Delete removes every field with one of the names.
func (o *Object) Delete(names ...string) {
	*o = slices.DeleteFunc(*o, func(field Field) bool { return slices.Contains(names, field.Name) })
}

// Set makes value, which must be JSON, the only field of that name, and the last field.
func (o *Object) Set(name string, value []byte) {
	o.Delete(name)
	*o = append(*o, Field{name, value})
}

// Encode returns the object as JSON, in memory of its own.
func (o Object) Encode() []byte {
	size := len("{}")
	for _, field := range o {
		size += len(`"":,`) + len(field.Name) + len(field.Value)
	}
	text := append(make([]byte, 0, size), '{')
	for i, field := range o {
		if i > 0 {
			text = append(text, ',')
		}
		text, _ = jsontext.AppendQuote(text, field.Name) // invalid UTF-8 is replaced
		text = append(append(text, ':'), field.Value...)
	}
	return append(text, '}')
}

// Quote encodes a string.
func Quote(text string) []byte {
	quoted, _ := jsontext.AppendQuote(nil, text) // invalid UTF-8 is replaced
	return quoted
}

// Unquote decodes a string; any other value is "".
func Unquote(value []byte) string {
	if len(value) == 0 || value[0] != '"' {
		return ""
	}
	text, _ := jsontext.AppendUnquote(nil, value) // invalid UTF-8 is replaced
	return string(text)
}

package reporter

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/watch"

	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/rawjson"
)

// pageSize is how many objects the API server encodes for one request.
const pageSize = 500

// listWatch reads one resource for a reflector, object by object: neither a list nor a
// page is ever in memory uncut.
type listWatch struct{ *intake }

// IsWatchListSemanticsUnSupported has the reflector list in pages instead of by a watch.
// Some aggregated API servers ignore sendInitialEvents, and a reflector then waits for
// ever (kubernetes issue 140890).
func (listWatch) IsWatchListSemanticsUnSupported() bool { return true }

func (l listWatch) open(ctx context.Context, options metav1.ListOptions) (io.ReadCloser, error) {
	root := "/apis"
	if l.resource.Group == "" {
		root = "/api"
	}
	return l.reporter.client.Get().AbsPath(root, l.resource.Group, l.resource.Version).Resource(l.resource.Resource).
		SpecificallyVersionedParams(&options, metav1.ParameterCodec, metav1.SchemeGroupVersion).
		SetHeader("Accept", runtime.ContentTypeJSON).Stream(ctx)
}

// list returns one page, with its items counted and packed.
func (l listWatch) list(ctx context.Context, options metav1.ListOptions) (_ runtime.Object, err error) {
	defer func() {
		if err != nil { // the picture is fresh again when the watch after the last page begins
			l.reporter.ledger.heard(l.resource, err)
		}
	}()
	// At version 0 an API server ignores the limit, and a large list outlasts its time-out.
	options.ResourceVersion = ""
	body, err := l.open(ctx, options)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	page := &internalversion.List{}
	decoder := jsontext.NewDecoder(body, rawjson.Lenient)
	err = rawjson.EachField(decoder, func(name string) error {
		switch {
		case name == "metadata":
			return json.UnmarshalDecode(decoder, &page.ListMeta)
		case name == "items" && decoder.PeekKind() == '[':
			return l.readItems(decoder, page)
		}
		return decoder.SkipValue()
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read a list of %s: %w", l.resource.Resource, err)
	}
	return page, nil
}

func (l listWatch) readItems(decoder *jsontext.Decoder, page *internalversion.List) error {
	if _, err := decoder.ReadToken(); err != nil {
		return err
	}
	for decoder.PeekKind() != ']' {
		text, err := decoder.ReadValue()
		if err != nil {
			return err
		}
		one, err := cut(l.resource, text)
		if err != nil {
			return err
		}
		if one.Key.Name != "" {
			one.Object = l.reporter.ledger.held(l.resource, l.countAndPack(one.Object))
			page.Items = append(page.Items, one)
		}
	}
	_, err := decoder.ReadToken()
	return err
}

// watch returns events whose items are cut, and not yet counted or packed.
func (l listWatch) watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	options.Watch = true
	body, err := l.open(ctx, options)
	l.reporter.ledger.heard(l.resource, err)
	if err != nil {
		return nil, err
	}
	events := &eventDecoder{resource: l.resource, body: body, decoder: jsontext.NewDecoder(body, rawjson.Lenient)}
	return watch.NewStreamWatcher(events, apierrors.NewClientErrorReporter(http.StatusInternalServerError, http.MethodGet, "ClientWatchDecoding")), nil
}

// eventDecoder implements watch.Decoder.
type eventDecoder struct {
	resource syncer.Resource
	body     io.Closer
	decoder  *jsontext.Decoder
}

func (d *eventDecoder) Close() { _ = d.body.Close() }

func (d *eventDecoder) Decode() (watch.EventType, runtime.Object, error) {
	var event struct {
		Type   watch.EventType `json:"type"`
		Object jsontext.Value  `json:"object"`
	}
	text, err := d.decoder.ReadValue()
	if errors.Is(err, io.ErrUnexpectedEOF) {
		// Only after the bare error does the reflector resume the watch instead of listing anew.
		return "", nil, io.ErrUnexpectedEOF
	}
	if err == nil {
		err = json.Unmarshal(text, &event, rawjson.Lenient)
	}
	if err != nil {
		return "", nil, err
	}
	if event.Type == watch.Error {
		status := &metav1.Status{}
		return event.Type, status, utiljson.Unmarshal(event.Object, status)
	}
	one, err := cut(d.resource, event.Object)
	return event.Type, one, err
}

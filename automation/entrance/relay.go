package entrance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
)

// relay is a transport into the API server's handlers. The request arrives in front of
// authentication, as if its caller had sent it to the API server's port.
type relay struct{ api *atomic.Pointer[http.Handler] }

// RoundTrip implements http.RoundTripper.
func (t relay) RoundTrip(out *http.Request) (*http.Response, error) {
	who, api := callerOf(out.Context()), t.api.Load()
	if api == nil {
		return nil, errors.New("the hub's API server has not started yet. Try again shortly")
	}
	if who == nil {
		return nil, errors.New("the request has no authenticated caller. This is a bug in Tripod; please report it")
	}
	ctx, cancel := context.WithCancel(out.Context())
	in := out.Clone(ctx)
	maps.Copy(in.Header, who.header.Clone())
	in.TLS, in.RemoteAddr, in.RequestURI, in.URL.Scheme, in.URL.Host = who.tls, who.address, in.URL.RequestURI(), "", ""
	if in.Body == nil {
		in.Body = http.NoBody
	}
	reader, writer := io.Pipe()
	w := &pipedResponse{header: http.Header{}, body: writer, begun: make(chan *http.Response, 1)}
	context.AfterFunc(ctx, func() { _ = writer.CloseWithError(ctx.Err()) })
	go w.serve(*api, in)
	select {
	case response := <-w.begun:
		response.Request, response.Body = out, responseBody{reader, cancel}
		return response, nil
	case <-ctx.Done():
		cancel()
		return nil, ctx.Err()
	}
}

// responseBody ends its handler when it is closed.
type responseBody struct {
	io.Reader
	cancel context.CancelFunc
}

func (b responseBody) Close() error { b.cancel(); return nil }

// pipedResponse is a ResponseWriter whose reader is in this process.
type pipedResponse struct {
	header http.Header
	body   *io.PipeWriter
	begun  chan *http.Response
	once   sync.Once
}

func (w *pipedResponse) serve(api http.Handler, r *http.Request) {
	defer func() {
		if fault := recover(); fault != nil { // handlers break a response off by a panic
			w.WriteHeader(http.StatusInternalServerError)
			_ = w.body.CloseWithError(&url.Error{Op: r.Method, URL: r.RequestURI, Err: fmt.Errorf("the hub's response was interrupted (%v)", fault)})
		}
		w.Flush()
		_ = w.body.Close()
	}()
	api.ServeHTTP(w, r)
}

func (w *pipedResponse) Header() http.Header { return w.header }
func (w *pipedResponse) Flush()              { w.WriteHeader(http.StatusOK) }

// CloseNotify is never told; the API server's filters pass Flush on only beside it.
func (*pipedResponse) CloseNotify() <-chan bool { return nil }

func (w *pipedResponse) WriteHeader(code int) {
	w.once.Do(func() { w.begun <- &http.Response{StatusCode: code, Header: w.header.Clone(), ContentLength: -1} })
}

func (w *pipedResponse) Write(p []byte) (int, error) {
	w.Flush()
	return w.body.Write(p)
}

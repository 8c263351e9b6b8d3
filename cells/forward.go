package cells

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"time"
)

// HTTP headers of forwarded requests.
const (
	// HeaderCell makes a gateway send a request to the named cell. In a 421 response, it names the key's owner.
	HeaderCell = "Tripod-Cell"
	// HeaderForwarded marks a request that its receiver must not forward again.
	HeaderForwarded = "Tripod-Forwarded"
	// HeaderSlotEpoch is the epoch of the refusal that named the cell in HeaderCell.
	HeaderSlotEpoch = "Tripod-Slot-Epoch"
)

const (
	defaultMaxWait      = 5 * time.Second
	defaultMaxBodyBytes = 1 << 20
	// maxOwners limits the number of cells that are tried for one request.
	maxOwners = 3
	// codeReadOnly is the SQLSTATE of a write on a standby.
	codeReadOnly = "25006"
)

var (
	errNewerOwner = errors.New("the cell has named a newer owner of the key")

	// defaultTransport ignores the proxy variables, and keeps enough idle connections for a single busy host.
	defaultTransport = &http.Transport{
		MaxIdleConnsPerHost: 100, IdleConnTimeout: 30 * time.Second, TLSHandshakeTimeout: 10 * time.Second, DisableCompression: true,
	}
)

// Forwarder sends the requests that this cell's database refuses to the cell that owns their key.
// It is safe for concurrent use if its fields do not change.
type Forwarder struct {
	// Gateway is the URL of this cluster's gateway. If it is nil, requests for other cells receive the status 421.
	Gateway *url.URL
	// Host is the host that all cells share. The default is the request's host, which the client has chosen.
	Host string
	// Cell is the name of this cell. Set it if the service can be connected to a standby. A request that tries to write
	// there, or runs RequirePrimary, is then forwarded to the cell's active cluster.
	Cell string
	// Transport connects to the gateway. It is optional.
	Transport http.RoundTripper
	// MaxWait is how long a request waits in this cell for a closed slot. The default is 5 s.
	MaxWait time.Duration
	// MaxBodyBytes limits the request body, which is kept in memory. The default is 1 MiB.
	MaxBodyBytes int64
	// ErrorHandler responds to a handler's errors other than refusals. The default logs them, and responds with 500.
	ErrorHandler func(http.ResponseWriter, *http.Request, error)
}

// Handler calls serve again while the key's slot is closed, and forwards the request if another cell owns the slot.
// serve may return a refusal only if it has not written a response, committed a transaction or caused another effect.
//
// The statuses 413, 421 and 503 from this handler mean that the request has not run. After 502 the request may have run.
func (f *Forwarder) Handler(serve func(http.ResponseWriter, *http.Request) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, ok := f.readBody(w, r)
		if !ok {
			return
		}
		senderEpoch := slotEpoch(r.Header)
		err := retry(r.Context(), cmp.Or(f.MaxWait, defaultMaxWait), senderEpoch, func() error { return serve(w, withBody(r, body)) })
		switch refusal, refused := f.refusal(r, err); {
		case err == nil:
		case !refused && f.ErrorHandler != nil:
			f.ErrorHandler(w, r, err)
		case !refused:
			slog.ErrorContext(r.Context(), "a request has failed", "error", err)
			http.Error(w, http.StatusText(http.StatusInternalServerError), http.StatusInternalServerError)
		case refusal.temporary(senderEpoch) || refusal.Cell == "":
			w.Header().Set("Retry-After", "1")
			http.Error(w, "The data for this request is temporarily unavailable. The request has not run. Try again.", http.StatusServiceUnavailable)
		case r.Header.Get(HeaderForwarded) != "" || f.Gateway == nil:
			setOwner(w.Header(), refusal)
			http.Error(w, fmt.Sprintf("The request has not run, because its key belongs to cell %s.", refusal.Cell), http.StatusMisdirectedRequest)
		default:
			f.forward(w, r, body, refusal, maxOwners)
		}
	})
}

// refusal also recognizes a write on a standby. If a forwarded request meets one, the cell's primary is moving.
func (f *Forwarder) refusal(r *http.Request, err error) (Refusal, bool) {
	switch cause, ok := errors.AsType[sqlError](err); {
	case !ok || cause.SQLState() != codeReadOnly || f.Cell == "":
		return AsRefusal(err)
	case r.Header.Get(HeaderForwarded) != "":
		return Refusal{Code: CodeSlotClosed}, true
	}
	return Refusal{Code: CodeWrongCell, Cell: f.Cell}, true
}

// readBody responds to the client if it returns false.
func (f *Forwarder) readBody(w http.ResponseWriter, r *http.Request) ([]byte, bool) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, cmp.Or(f.MaxBodyBytes, defaultMaxBodyBytes)))
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		http.Error(w, fmt.Sprintf("The request body is larger than %d bytes.", tooLarge.Limit), http.StatusRequestEntityTooLarge)
	} else if err != nil {
		http.Error(w, "The request body could not be read.", http.StatusBadRequest)
	}
	return body, err == nil
}

// forward tries another cell only after a refusal with a higher epoch, which shows that the request has not run.
func (f *Forwarder) forward(w http.ResponseWriter, r *http.Request, body []byte, owner Refusal, attempts int) {
	proxy := httputil.ReverseProxy{
		Transport: f.Transport,
		Rewrite:   func(p *httputil.ProxyRequest) { f.rewrite(p, owner) },
		ModifyResponse: func(response *http.Response) error {
			named := Refusal{Cell: response.Header.Get(HeaderCell), Epoch: slotEpoch(response.Header)}
			if response.StatusCode != http.StatusMisdirectedRequest || named.Epoch <= owner.Epoch || attempts == 1 {
				return nil
			}
			owner = named
			return errNewerOwner
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			if errors.Is(err, errNewerOwner) {
				f.forward(w, r, body, owner, attempts-1)
				return
			}
			slog.WarnContext(r.Context(), "a forwarded request has received no response", "cell", owner.Cell, "error", err)
			http.Error(w, fmt.Sprintf("Cell %s did not respond to the forwarded request. The request may have run.", owner.Cell), http.StatusBadGateway)
		},
	}
	if proxy.Transport == nil {
		proxy.Transport = defaultTransport
	}
	proxy.ServeHTTP(w, withBody(r, body))
}

func (f *Forwarder) rewrite(p *httputil.ProxyRequest, owner Refusal) {
	p.SetURL(f.Gateway)
	p.Out.Host = cmp.Or(f.Host, p.In.Host)
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		p.Out.Header[name] = p.In.Header[name]
	}
	p.Out.Header.Set(HeaderForwarded, "1")
	setOwner(p.Out.Header, owner)
	if p.Out.Body == nil && p.Out.Method != http.MethodGet && p.Out.Method != http.MethodHead {
		// After a connection failure, net/http would repeat a request that has an Idempotency-Key header and no body.
		p.Out.Body = p.In.Body
	}
}

func withBody(r *http.Request, body []byte) *http.Request {
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	return r
}

func setOwner(header http.Header, owner Refusal) {
	header.Set(HeaderCell, owner.Cell)
	header.Set(HeaderSlotEpoch, strconv.FormatInt(owner.Epoch, 10))
}

// slotEpoch returns 0 if the header is missing or malformed.
func slotEpoch(header http.Header) int64 {
	epoch, _ := strconv.ParseInt(header.Get(HeaderSlotEpoch), 10, 64)
	return epoch
}
